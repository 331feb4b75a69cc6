"""``sim replay`` and ``sim shrink`` reproduce what ``sim mutants`` finds, from versioned files."""

import json
import shlex
from pathlib import Path

import pytest
from click.testing import CliRunner, Result

from kube_actors.cli.command import main
from kube_actors.faults import Destroy, Entry, Pause, ResidualDelay, Schedule
from kube_actors.selftest import find_scenario, load_mutants
from kube_actors.selftest.store import StoreSimulation


def sim(*words: str) -> Result:
    return CliRunner().invoke(main, ["sim", *words])


def test_every_mutants_scenario_is_found_by_its_name() -> None:
    for mutant in load_mutants().values():
        scenario = find_scenario(mutant.scenario.name)
        # Cluster scenarios of one plan differ only in the invariants that end the run early.
        assert getattr(scenario, "plan", scenario) is getattr(
            mutant.scenario, "plan", mutant.scenario
        )


@pytest.mark.parametrize(
    "name", ["uses a fixed election timeout", "restores leases without their keys"]
)
def test_the_printed_command_replays_a_mutant_and_removes_it_again(name: str) -> None:
    (entry,) = json.loads(sim("mutants", name, "--seeds", "20", "--json").stdout)["mutants"]
    words = shlex.split(entry["replay"])[2:]
    replayed = sim(*words)
    assert replayed.exit_code == 1
    assert entry["finding"]["text"] in replayed.stdout
    assert sim(*words[:-2]).exit_code == 0


def test_a_shrunk_schedule_has_a_version_and_replays(tmp_path: Path) -> None:
    name = "uses a fixed election timeout"
    path = tmp_path / "smallest"
    finding = load_mutants("raft")[name].search().finding
    assert finding is not None
    shrunk = sim("shrink", str(finding.seed), "--mutant", name, "--out", str(path))
    assert path.read_text().splitlines()[0] == '{"format": 1, "faults": ['
    replayed = sim(*shlex.split(shrunk.stdout.splitlines()[-1])[3:])
    assert replayed.exit_code == 1
    assert finding.property in replayed.stdout


def test_a_replay_prints_the_active_faults(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("kube_actors.selftest.raft.simulator.run_liveness", lambda group: 1 / 0)
    path = tmp_path / "schedule"
    ended = Entry(0.0, Pause("store/1"), 0.01)
    lasting = Entry(0.0, ResidualDelay("store/1", 0.0, peers="store/2", direction="out"))
    path.write_text(Schedule((ended, lasting)).to_text())
    replayed = sim("replay", "0", "--scenario", "raft-3", "--schedule", str(path))
    assert replayed.stdout.endswith(
        "  active faults: residual-delay store/1 delay_s=0.0 peers=store/2 direction=out from 0 s\n"
    )


def test_a_store_violation_names_its_object_and_only_the_faults_that_are_active(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    def settle(simulation: StoreSimulation) -> None:
        simulation.violations.report("write-kept", "lost", object="store/3")

    monkeypatch.setattr(StoreSimulation, "settle", settle)
    ended = Entry(0.0, Pause("store/1"), 0.01)
    lasting = Entry(0.02, Destroy("store/2"))
    (finding,) = find_scenario("store").run(0, schedule=Schedule((ended, lasting))).findings
    assert (finding.object, finding.faults) == ("store/3", ("destroy store/2 from 0.02 s",))


def test_an_unknown_mutant_is_a_usage_error() -> None:
    result = sim("replay", "0", "--mutant", "nothing")
    assert result.exit_code == 2
    assert "forgets its vote" in result.stderr
