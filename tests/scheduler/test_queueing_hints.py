"""Whom a change of the cluster can help."""

from typing import Any

from kube_actors.scheduler import SchedulingFailure, Unschedulable
from kube_actors.scheduler.queueing_hints import QueueingHints
from tests.scheduler.test_cycle import cluster, decide, node, pod
from tests.scheduler.test_volumes import add_claim, add_volume, mounting

WEB = {"app": "web"}


def refused(wanted: Any, snapshot: Any) -> SchedulingFailure:
    decision = decide(wanted, snapshot)
    assert isinstance(decision, Unschedulable)
    return SchedulingFailure(wanted, decision.equivalence_key, decision.plugins)


def told(hints: QueueingHints, rejection: SchedulingFailure) -> bool:
    return hints.affects_plugins(rejection.plugins) and hints.may_make_schedulable(rejection)


def test_room_helps_who_fits_into_it_and_nobody_else() -> None:
    there = [pod(f"p{n}", cpu="1", on="n") for n in range(4)]
    snapshot = cluster(node("n", cpu="4"), pods=tuple(there))
    small = refused(pod("small", cpu="1"), snapshot)
    large = refused(pod("large", cpu="3"), snapshot)
    elsewhere = refused(pod("elsewhere", nodeSelector={"disk": "ssd"}), snapshot)
    snapshot.remove_pod(there[0].uid)
    hints = QueueingHints(snapshot)
    hints.pod_removed(there[0], "n")
    assert [told(hints, each) for each in (small, large, elsewhere)] == [True, False, False]


def test_a_pod_that_leaves_helps_who_avoided_it() -> None:
    term = {"labelSelector": {"matchLabels": WEB}, "topologyKey": "kubernetes.io/hostname"}
    required = {"requiredDuringSchedulingIgnoredDuringExecution": [term]}
    web, other = pod("web", labels=WEB, on="n"), pod("other", labels={"app": "db"}, on="n")
    snapshot = cluster(node("n"), pods=(web, other))
    loner = refused(pod("loner", affinity={"podAntiAffinity": required}), snapshot)
    for leaving, helps in ((other, False), (web, True)):
        hints = QueueingHints(snapshot)
        hints.pod_removed(leaving, "n")
        assert told(hints, loner) is helps


def test_a_pod_that_arrives_helps_who_wants_to_be_near_it() -> None:
    term = {"labelSelector": {"matchLabels": WEB}, "topologyKey": "kubernetes.io/hostname"}
    required = {"requiredDuringSchedulingIgnoredDuringExecution": [term]}
    snapshot = cluster(node("n"))
    friend = refused(pod("friend", affinity={"podAffinity": required}), snapshot)
    hints = QueueingHints(snapshot)
    hints.pod_placed(pod("db", labels={"app": "db"}))
    assert not told(hints, friend)
    hints.pod_placed(pod("web", labels=WEB))
    assert told(hints, friend)


def test_a_claim_helps_its_own_pod() -> None:
    mounted = [{"name": "v", "persistentVolumeClaim": {"claimName": "mine"}}]
    snapshot = cluster(node("n"))
    waiting = refused(pod("p", volumes=mounted), snapshot)
    for name, helps in (("theirs", False), ("mine", True)):
        hints = QueueingHints(snapshot)
        hints.claim("default", name)
        assert told(hints, waiting) is helps


def test_a_claim_that_one_pod_may_have_is_free_on_every_node_once_that_one_has_left() -> None:
    snapshot = cluster(node("n1", cpu="1"), node("n2"))
    add_volume(snapshot, "v")
    add_claim(snapshot, "data", "v", accessModes=["ReadWriteOncePod"])
    holder = mounting("holder", "data", on="n1")
    snapshot.set_pod(holder)
    heir = refused(mounting("heir", "data", cpu="3"), snapshot)
    snapshot.remove_pod(holder.uid)
    hints = QueueingHints(snapshot)
    hints.pod_removed(holder, "n1")
    assert told(hints, heir)


def test_a_new_node_helps_whom_it_takes() -> None:
    snapshot = cluster(node("n", cpu="1"))
    large = refused(pod("large", cpu="3"), snapshot)
    for name, cpu, helps in (("small", "2", False), ("big", "8", True)):
        snapshot.set_node(node(name, cpu=cpu))
        hints = QueueingHints(snapshot)
        hints.node(name)
        assert told(hints, large) is helps
