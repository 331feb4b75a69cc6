"""The names and module paths that the simulations had in earlier releases still resolve."""

import pickle
from pkgutil import resolve_name

import pytest
from attrs import evolve

from kube_actors import selftest
from kube_actors._compat import MUTANT_NAMES
from kube_actors.lab import Stepper
from kube_actors.simulation import Mutant, find_mutants, load_mutants


@pytest.mark.parametrize(
    ("old", "new"),
    [
        ("raft:RaftWorld", "raft:RaftSimulation"),
        ("raft:Weather", "raft:SwarmConfig"),
        ("store:PROMISES", "store:INVARIANTS"),
        ("cluster:ClusterWorld", "cluster:ClusterSimulation"),
        ("raft.judges:Ledger", "raft.checkers:Ledger"),
        ("surroundings.disk:SimulatedDisk", "harness:SimulatedDisk"),
    ],
)
def test_old_name_resolves_to_the_renamed_object(old: str, new: str) -> None:
    package = "kube_actors.simulation"
    assert resolve_name(f"{package}.{old}") is resolve_name(f"{package}.{new}")


def test_mutant_accepts_its_old_keywords_and_attributes() -> None:
    known = load_mutants(world="raft")["votes for any log"]
    mutant = Mutant("mine", plant=known.plant, source="", scenario=known.scenario, seeds_max=1)
    assert evolve(mutant, promises=("liveness",)).promises == ("liveness",)
    with mutant.planted() as patch:
        assert tuple(patch.changed) == known.where
    assert mutant.hunt(0).seeds == 0


def test_catalogue_faults_are_still_translated_for_a_scenario_with_its_own_verbs() -> None:
    from kube_actors.faults import Entry, Kill, Schedule
    from kube_actors.simulation import Fault, FaultSupport, VerbRule, translate_schedule

    rules = {"stop": VerbRule("stop a host", (1, 1))}
    support = FaultSupport("mine", {"kill": "stop"}, rules, 9.0, ("host/1",), prefix="host/")
    translated = translate_schedule(Schedule([Entry(1, Kill("host/*"))]), support, 0)
    assert translated.faults == (Fault(1.0, "stop", ("1",), 9.0),)


@pytest.mark.parametrize(
    "name", ["waits for its heir for ever", "reads at home", "lets dependents lie"]
)
def test_released_mutant_name_is_still_its_key_and_its_name(name: str) -> None:
    (mutant,) = find_mutants([name])
    assert mutant.name == name
    assert dict(load_mutants())[name] == selftest.load_mutants().get(name) == mutant
    assert mutant in find_mutants()
    assert len(load_mutants()) == len(selftest.load_mutants())


def test_every_old_mutant_name_finds_the_renamed_mutant_and_is_not_listed() -> None:
    mutants = selftest.load_mutants()
    for old, new in MUTANT_NAMES.items():
        assert mutants[old].apply is mutants[new].apply
    assert set(mutants).isdisjoint(MUTANT_NAMES)
    assert selftest.load_mutants("raft").get("reads at home") is None


def test_trace_with_an_old_mutant_name_replays(tmp_path) -> None:
    Stepper("raft", mutant="a quorum is one less").trace.write(tmp_path / "trace.json")
    assert Stepper.replay(tmp_path / "trace.json").subject.mutant == "a quorum is one less"


def test_fault_schedule_is_the_one_schedule_type_with_its_old_members() -> None:
    from kube_actors.faults import Entry, Kill, Schedule
    from kube_actors.simulation import CatalogueFault, Fault, FaultSchedule

    kill = Entry(0.5, Kill("store/1"), 1.0)
    given = (Fault(0.1, "stop", ("a",), 1 / 3, 2), CatalogueFault.of(kill), Fault(4, "go"))
    schedule = FaultSchedule(faults=given)
    assert FaultSchedule is Schedule
    assert (schedule.faults, schedule.entries) == (given, (kill,))
    assert schedule.verbs == ("go", "kill", "stop")
    assert schedule.until(0.2).faults == (evolve(given[0], until_s=0.2),)
    assert evolve(schedule, faults=given[1:2]) == FaultSchedule.from_catalogue(Schedule([kill]))
    assert FaultSchedule.of(given[1:]) != schedule == pickle.loads(pickle.dumps(schedule))
    assert {FaultSchedule.from_json_lines(schedule.to_text())} == {schedule}
