"""Simulations inject catalogue faults with their catalogue meaning, or reject them by name."""

from pathlib import Path

import pytest
from click.testing import CliRunner, Result

from kube_actors.cli.command import main
from kube_actors.simulation import Fault, FaultSchedule
from kube_actors.simulation.harness.links import link_settings


def replay(tmp_path: Path, scenario: str, *entries: str) -> Result:
    path = tmp_path / "faults.yaml"
    path.write_text("format: 1\nfaults:\n" + "".join(f"- {{{each}}}\n" for each in entries))
    words = ["sim", "replay", "1", "--scenario", scenario, "--schedule", str(path), "--faults"]
    return CliRunner().invoke(main, words)


def test_a_raft_group_gets_the_verbs_with_the_catalogues_meaning(tmp_path: Path) -> None:
    result = replay(
        tmp_path,
        "raft-5",
        "at_s: 0.25, for_s: 0.25, fault: kill, targets: store/1",
        "at_s: 0.5, for_s: 0.25, fault: partition, targets: [store/2, store/3], one_way: true",
        "at_s: 0.75, fault: crash, targets: store/4",
    )
    assert result.exit_code == 0, result.output
    assert FaultSchedule.from_json_lines(result.stdout).faults == (
        Fault(0.25, "crash", ("1",), 0.5),
        Fault(0.5, "cut", ("2>3",), 0.75),
        Fault(0.75, "crash", ("4",), 0.76, 1.0),
    )


def test_a_link_fault_changes_a_store_run(tmp_path: Path) -> None:
    entry = "at_s: 1, for_s: 2, fault: loss, targets: store/1, direction: out, probability: "
    harmless, lossy = (replay(tmp_path, "store", entry + each) for each in ("0", "1"))
    assert (harmless.exit_code, lossy.exit_code) == (0, 0), lossy.output
    assert {each.targets[0] for each in FaultSchedule.from_json_lines(lossy.stdout).faults} == {
        "store/1"
    }
    assert harmless.stderr.partition(" steps")[0] != lossy.stderr.partition(" steps")[0]


def test_faults_on_one_link_add_up() -> None:
    amounts = [("drop", 0.5), ("drop", 0.5), ("delay", 1.0), ("delay", 2.0), ("jitter", 0.5)]
    active = [Fault(0.0, f"link-{name}", ("a", "b"), 1.0, amount) for name, amount in amounts]
    settings = link_settings(active, ("a", "b"))
    assert (settings["drop"], settings["delay_s"], settings["corrupt"]) == (0.75, (3.0, 3.5), 0)
    assert link_settings(active, ("b", "a"))["drop"] == 0


@pytest.mark.parametrize(
    ("scenario", "entry", "message"),
    [
        ("store", "fault: pod-kill, targets: pod/a", "does not support the fault pod-kill"),
        ("raft-5", "fault: delay, targets: store/1, delay_s: 1, jitter_s: 1", "support jitter_s"),
        ("raft-5", "fault: kill, targets: store/9", "nothing here is called 'store/9'"),
        ("raft-5", "fault: kill, targets: leader", "'leader' is not known yet"),
        ("raft-5", "fault: kill, targets: store/1, for_s: 999", "must end by"),
        ("raft-5", "fault: pause, targets: store/1", "cannot combine"),
        ("store", "fault: partition, targets: store/*", "no link between"),
        ("store", "fault: partition, targets: [store/1, store/*]", "store/1 is in two groups"),
        ("cluster", "fault: clock-drift, targets: master/1, rate: 9", "takes 0.5 to 2, not 9"),
    ],
)
def test_an_unsupported_entry_is_rejected_by_name(
    tmp_path: Path, scenario: str, entry: str, message: str
) -> None:
    first = "at_s: 0, fault: pause, targets: store/1"
    result = replay(tmp_path, scenario, first, f"at_s: 0.5, {entry}")
    assert result.exit_code == 2
    assert message in result.stderr
