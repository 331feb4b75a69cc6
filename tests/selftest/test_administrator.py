"""The impatient administrator reaches every entry point, and the store survives its commands."""

import pytest

from kube_actors.campaign import Recording
from kube_actors.faults import (
    AddMember,
    Administer,
    DiskLoss,
    DiskSlow,
    Entry,
    Kill,
    MisdirectedWrite,
    RemoveMember,
    Schedule,
)
from kube_actors.selftest import ScheduleError, find_scenario
from kube_actors.selftest.cluster import ClusterSimulation, SimulationPlan
from kube_actors.selftest.cluster.faults import Shape
from kube_actors.selftest.store import StoreSimulation, SwarmConfig
from kube_actors.store.group import Incarnation, Membership
from kube_actors.store.state import Roster
from tests.selftest.runs import assert_seeds_pass

SMALL = SwarmConfig(spare=1, faults_s=5.0, users=1, holders=0, watchers=0, think_s=0.3)


def run(*entries: Entry) -> tuple[list[str], list[str]]:
    """Return the violations, and the commands' results in the order in which they ended."""
    recording = Recording()
    simulation = StoreSimulation(1, SMALL, Schedule(entries), recording=recording)
    findings = simulation.result("store").findings
    notes = [event.text for event in recording.events if event.text.startswith("administer")]
    return [f"{each.property}: {each.text}" for each in findings], [
        note.partition(": ")[2] for note in notes
    ]


@pytest.mark.parametrize("api", Administer.VERBS)
def test_every_command_succeeds_on_a_healthy_store(api: str) -> None:
    verbs = sorted(Administer.VERBS[api], key=lambda verb: verb == "remove")
    target = "store/4" if "add" in verbs else "store/2"
    violations, results = run(
        *(Entry(n / 2, Administer(target, verb, api)) for n, verb in enumerate(verbs, 1))
    )
    assert violations == []
    if api == "etcd":  # It adds a member that is promoted automatically.
        assert "votes already" in results[1]
        results[1] = "done"
    assert results == ["done"] * len(verbs)


def test_a_removed_member_that_keeps_running_is_a_violation(monkeypatch) -> None:
    never = property(lambda _: False, lambda *_: None)
    monkeypatch.setattr(Membership, "ended", never, raising=False)
    monkeypatch.setattr("kube_actors.selftest.store.liveness.TIMEOUT_S", 3)
    (violation,), _ = run(Entry(1, Administer("store/2", "remove")))
    assert "store/2 is not a member, and has neither rejoined nor exited" in violation


def test_the_leadership_cannot_move_to_a_member_that_is_being_removed() -> None:
    violations, results = run(
        Entry(0.5, DiskSlow("store/*", 0.1), 2),
        Entry(1, Administer("store/3", "remove", "etcd")),
        Entry(1, Administer("store/3", "move-leader", "etcd")),
    )
    assert violations == []
    assert "it is not a voter" in results[0]


@pytest.mark.parametrize("api", ["cli", "etcd"], ids=["name", "peer-url"])
def test_a_rebuilt_member_rejoins_although_another_has_its_name_or_url(
    api: str, monkeypatch
) -> None:
    # Earlier releases let an update take another member's name.
    monkeypatch.setattr(Roster, "check_name", lambda *_: None)
    assert run(
        Entry(0.5, Administer("store/2", "add", api)),
        Entry(1.5, Administer("store/2", "update", api)),
        Entry(2, Administer("store/2", "rebuild")),
    ) == ([], ["done"] * 3)


REMOVED_UNDER_A_FORMER_ID = (
    Entry(0.5, DiskLoss("store/3"), 0.2),
    Entry(2.5, DiskLoss("store/3"), 0.5),
    Entry(2.7, RemoveMember("store/3")),
    Entry(4, AddMember("store/3")),
)


def test_the_operator_keeps_a_member_whose_former_id_it_failed_to_remove() -> None:
    assert run(*REMOVED_UNDER_A_FORMER_ID)[0] == []


def test_a_rebuilt_member_that_is_wrongly_refused_is_a_violation(monkeypatch) -> None:
    monkeypatch.setattr(Incarnation, "conflicts_with", lambda self, _: self._member == 5)
    monkeypatch.setattr("kube_actors.selftest.store.liveness.TIMEOUT_S", 3)
    (violation,), _ = run(*REMOVED_UNDER_A_FORMER_ID)
    assert violation.startswith("store-heals")
    assert "run `kube-actors store rebuild`" in violation


@pytest.mark.system
def test_a_cluster_survives_rebuilds_of_all_members_at_once_and_a_removal() -> None:
    schedule = Schedule(
        [
            Entry(0.5, Administer("store/*", "rebuild", "python")),
            Entry(0.6, Administer("store/1", "snapshot", "python")),
            Entry(7, Administer("store/1", "remove")),
        ]
    )
    plan = SimulationPlan(shape=Shape(nodes=1, faults_s=8.0), users=0)
    simulation = ClusterSimulation(1, schedule=schedule, plan=plan)
    assert simulation.result("cluster").findings == ()
    assert simulation.administrator.removed == [1]
    assert len(simulation.administrator.backups) == 2


@pytest.mark.system
@pytest.mark.parametrize(("scenario", "count"), [("store-admin", 10), ("cluster-admin", 1)])
def test_drawn_commands_violate_nothing(scenario: str, count: int) -> None:
    assert_seeds_pass(scenario, range(count))


def test_drawn_commands_replay_from_their_file() -> None:
    scenario = find_scenario("store-admin")
    first = scenario.run(1)
    assert "snapshot-restores" in first.evidence.checked
    assert scenario.run(1, schedule=Schedule.parse(first.schedule.to_text())) == first


def test_an_impossible_command_is_rejected_before_the_run() -> None:
    with pytest.raises(ValueError, match="for etcd, not 'rebuild'"):
        Administer("store/1", "rebuild", "etcd")
    with pytest.raises(ValueError, match="one of cli, etcd, python, not 'http'"):
        Administer("store/1", api="http")
    with pytest.raises(ScheduleError, match="master/1"):
        ClusterSimulation(1, schedule=Schedule([Entry(1, Administer("master/1"))]))


@pytest.mark.system
def test_a_damaged_disk_is_healed_while_the_leader_would_refuse_a_rebuild() -> None:
    schedule = Schedule([Entry(0.5, MisdirectedWrite("store/1"), 1), Entry(1, Kill("master/2"), 2)])
    plan = SimulationPlan(shape=Shape(nodes=1, faults_s=3.0), users=0, registers=False)
    assert ClusterSimulation(1, schedule=schedule, plan=plan).result("cluster").findings == ()


@pytest.mark.system
def test_the_operator_notices_a_removal_that_commits_after_its_request_failed() -> None:
    assert_seeds_pass("store-membership", range(5003, 5004))
