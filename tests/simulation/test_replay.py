"""``sim replay`` and ``sim shrink`` reproduce what ``sim mutants`` finds, from versioned files."""

import json
import shlex
from pathlib import Path

import pytest
from click.testing import CliRunner, Result

from kube_actors.cli.command import main
from kube_actors.simulation import Fault, FaultSchedule, find_scenario, load_mutants
from kube_actors.simulation.store import StoreSimulation


def sim(*words: str) -> Result:
    return CliRunner().invoke(main, ["sim", *words])


def test_every_mutants_scenario_is_found_by_its_name() -> None:
    for mutant in load_mutants().values():
        found = find_scenario(mutant.scenario.name)
        # Cluster scenarios of one plan differ only in the invariants that end the run early.
        assert getattr(found, "plan", found) is getattr(mutant.scenario, "plan", mutant.scenario)


@pytest.mark.parametrize("name", ["draws its timeout once", "a lease leaves its keys"])
def test_the_printed_command_replays_a_mutant_and_removes_it_again(name: str) -> None:
    (found,) = json.loads(sim("mutants", name, "--seeds", "20", "--json").stdout)["mutants"]
    words = shlex.split(found["replay"])[2:]
    replayed = sim(*words)
    assert replayed.exit_code == 1
    assert found["finding"]["text"] in replayed.stdout
    assert sim(*words[:-2]).exit_code == 0


def test_a_shrunk_schedule_has_a_version_and_replays(tmp_path: Path) -> None:
    name, path = "draws its timeout once", tmp_path / "smallest"
    caught = load_mutants("raft")[name].search().finding
    assert caught is not None
    shrunk = sim("shrink", str(caught.seed), "--mutant", name, "--out", str(path))
    assert path.read_text().splitlines()[0] == '{"schedule": 1}'
    replayed = sim(*shlex.split(shrunk.stdout.splitlines()[-1])[3:])
    assert replayed.exit_code == 1
    assert caught.property in replayed.stdout


def test_a_replay_prints_the_active_faults(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("kube_actors.simulation.raft.simulator.run_liveness", lambda group: 1 / 0)
    path = tmp_path / "schedule"
    over, lasting = Fault(0.0, "pause", ("1",), 0.01), Fault(0.0, "slow-link", ("1>2",))
    path.write_text(FaultSchedule((over, lasting)).to_text())
    replayed = sim("replay", "0", "--scenario", "raft-3", "--schedule", str(path))
    assert replayed.stdout.endswith(
        "  active faults: residual-delay store/1 delay_s=0.0 peers=store/2 direction=out from 0 s\n"
    )


def test_a_store_violation_names_its_object_and_only_the_faults_that_are_active(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    def settle(world: StoreSimulation) -> None:
        world.violations.report("write-kept", "lost", object="store/3")

    monkeypatch.setattr(StoreSimulation, "settle", settle)
    over, lasting = Fault(0.0, "pause", ("store/1",), 0.01), Fault(0.02, "dead", ("store/2",))
    (finding,) = find_scenario("store").run(0, schedule=FaultSchedule((over, lasting))).findings
    assert (finding.object, finding.faults) == ("store/3", ("destroy store/2 from 0.02 s",))


def test_a_schedule_means_the_same_with_and_without_a_version() -> None:
    schedule = find_scenario("raft-3").run(1).schedule
    assert schedule.faults
    for text in (schedule.to_text(), schedule.to_json_lines()):
        assert FaultSchedule.from_json_lines(text) == schedule


def test_an_unknown_mutant_is_a_usage_error() -> None:
    result = sim("replay", "0", "--mutant", "nothing")
    assert result.exit_code == 2
    assert "forgets its vote" in result.stderr
