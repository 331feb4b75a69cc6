"""Each exemption prevents a false alarm, and the nearest true bug still fails."""

import json
from collections import Counter

import pytest
from attrs import evolve

from kube_actors import faults
from kube_actors.chaos.judge import exemptions, reads_left_s
from kube_actors.chaos.plan import READY, UNSCHEDULABLE, DiskActivity, PodState
from kube_actors.chaos.plan.plan import Limits
from kube_actors.chaos.record.events import (
    HookFails,
    NotReady,
    RequestsFail,
    Silence,
    Stop,
    Unloaded,
    Withheld,
)
from kube_actors.chaos.report.summary import exemptions_of
from kube_actors.chaos.search.seeds import conclude
from kube_actors.node.images import SCRIPTED_IMAGE
from tests.chaos.judge.records import (
    NODE,
    PLAN,
    POD,
    WEB,
    after_first_start,
    aged,
    down,
    ended,
    injected,
    operations,
    outcome,
    reads,
    record,
    refused,
)

LIMITED = evolve(PLAN, limits=Limits(outage_s=5))
GENERATED, REAL = evolve(PLAN, schedule=None), evolve(PLAN, real_time=True)
STUCK = Stop(NotReady(0, 1, None), POD, "recovery", 99, 60)
UNSTARTED = after_first_start(NotReady(0, 1, None))
_REFUSAL = HookFails("execution error at (shop/a.yaml:1): give the password", (), "helm upgrade")
REFUSED_UPGRADE = Stop(_REFUSAL, "release/shop", "faults", 4, 1)
FAILED = {
    "apiVersion": "batch/v1",
    "kind": "Job",
    "metadata": {"name": "migrate", "namespace": "default", "uid": "1"},
    "spec": {"template": {"spec": {"containers": []}}},
    "status": {"conditions": [{"type": "Failed", "status": "True"}]},
}
ENQUEUES = [("enqueue", number, None) for number in range(15)]
DEQUEUES = [("dequeue", None, number) for number in range(15)]


def queue(*dequeues):
    return record(operations=operations("queue", [*ENQUEUES, *dequeues, ("dequeue", None, None)]))


UNANSWERED = json.dumps({"process": 0, "type": "invoke", "f": "read", "value": None})


def withheld(fault, is_unsupported=False):
    return (Withheld(faults.Entry(2, fault), is_unsupported, "it is not there"),)


def silent(answering):
    return {WEB: Silence("timed out", answering, 2, False)}


def stuck_rollout(message, state=UNSCHEDULABLE, name="deployment/default/web"):
    pods = (PodState("pod/default/old", NODE, READY), PodState(POD, "", state, message))
    return record(unfinished=(name,), pods={name: [(0, pods)]})


FULL = "0/3 nodes are available: 3 node(s) didn't match pod anti-affinity rules"
NO_PORT = "0/3 nodes are available: 3 node(s) didn't have free ports for the requested pod ports"
MISSED = withheld(faults.PodKill(POD))
OUTAGE = record(traffic=down(range(9)))
RESTARTED = evolve(OUTAGE, group="restart", is_preparation=True)
DELETED = record(group="pod-kill", lost_pods=(POD,))
STANDBY, RIGHT = ["ab !"] * 3, ["ab"] * 3
ERRORS = Stop(RequestsFail("got status 500"), WEB, "recovery", 99, 60)
NO_FILE = record(injections=(), withheld=withheld(faults.DiskCorrupt(POD, path="/data/*"), True))


def corrupted(members, rounds, **fields):
    """Return a run in which all members of a store kept running after a bit was flipped."""
    loss = faults.FileLoss(POD, "/data/log", "flipped bit", 0, 1)
    flip = injected(faults.DiskCorrupt(POD), losses=(loss,))
    return evolve(refused(members, rounds), injections=(flip,), refused_starts=(), **fields)


# The exemption, a run that needs it, the nearest run that must fail, and how that fails.
CASES = [
    (
        "corrupt-only-copy",
        (REAL, corrupted(1, ["!"] * 5)),
        (REAL, corrupted(1, ["a"] * 5)),
        "lost-writes",
    ),
    (
        "corrupt-only-copy",
        (REAL, corrupted(1, ["!"] * 5, stop=ERRORS, writes=None)),
        (REAL, corrupted(3, ["!"] * 5, stop=ERRORS, writes=None)),
        "recovery",
    ),
    (
        "full-volume",
        (REAL, record(stop=ERRORS, disk_activity=DiskActivity(was_full=True))),
        (REAL, record(stop=ERRORS, disk_activity=DiskActivity())),
        "recovery",
    ),
    (
        "full-volume",
        (REAL, record(writes=reads(*["!"] * 5), disk_activity=DiskActivity(was_full=True))),
        (REAL, record(writes=reads(*["a"] * 5), disk_activity=DiskActivity(was_full=True))),
        "lost-writes",
    ),
    ("absent-file", (REAL, evolve(NO_FILE, group="corrupted file")), (REAL, NO_FILE), "error"),
    ("damaged-member", (REAL, refused(3, RIGHT)), (REAL, refused(3, ["ab a"] * 5)), "lost-writes"),
    (
        "damaged-member",
        (REAL, refused(3, RIGHT)),
        (REAL, refused(3, RIGHT, faults.DiskSlow(POD, 1))),
        "recovery",
    ),
    (
        "damaged-member",
        (REAL, refused(3, RIGHT)),
        (REAL, refused(3, RIGHT, faults.DiskCorrupt(POD, path="/no/such/file"))),
        "recovery",
    ),
    (
        "damaged-member",
        (REAL, refused(1, ["!"] * 5)),
        (REAL, refused(3, ["!"] * 5)),
        "unchecked-writes",
    ),
    (
        "changed-response",
        (LIMITED, record(traffic=down((), changes=Counter(["got status 404 for /"])))),
        (LIMITED, OUTAGE),
        "max-outage",
    ),
    (
        "declined-probe",
        (LIMITED, record(traffic=down((), declined=9))),
        (LIMITED, OUTAGE),
        "max-outage",
    ),
    ("no-limit", (PLAN, OUTAGE), (LIMITED, OUTAGE), "max-outage"),
    (
        "no-limit",
        (PLAN, record(silences=silent(0))),
        (LIMITED, record(silences=silent(0))),
        "max-outage",
    ),
    (
        "small-cluster",
        (PLAN, stuck_rollout("0/3 nodes are available: 3 Insufficient cpu")),
        (PLAN, stuck_rollout("", "CrashLoopBackOff")),
        "recovery",
    ),
    (
        "small-cluster",
        (PLAN, stuck_rollout(FULL)),
        (PLAN, stuck_rollout(f"{FULL}, 2 node(s) had volume node affinity conflict")),
        "recovery",
    ),
    (
        "small-cluster",
        (PLAN, stuck_rollout(NO_PORT)),
        (PLAN, stuck_rollout(NO_PORT, name="daemonset/default/web")),
        "recovery",
    ),
    (
        "restart",
        (LIMITED, RESTARTED),
        (PLAN, evolve(stuck_rollout("", "CrashLoopBackOff"), is_preparation=True)),
        "recovery",
    ),
    ("restart", (LIMITED, RESTARTED), (LIMITED, evolve(RESTARTED, stop=STUCK)), "recovery"),
    (
        "left-out",
        (LIMITED, record(notes=(Unloaded(WEB, "deployment/default/web"),))),
        (LIMITED, record(silences=silent(0), excluded=("service/default/other",))),
        "max-outage",
    ),
    (
        "silent-endpoint",
        (LIMITED, record(silences=silent(1))),
        (LIMITED, evolve(OUTAGE, silences=silent(1))),
        "max-outage",
    ),
    (
        "bare-pod",
        (PLAN, DELETED),
        (LIMITED, evolve(DELETED, traffic=down(range(58, 60), is_cut_short=True))),
        "max-outage",
    ),
    (
        "recovered-crash",
        (PLAN, record(exits=(ended(5),))),
        (PLAN, record(exits=(ended(5),), stop=STUCK)),
        "recovery",
    ),
    (
        "lagging-replica",
        (PLAN, record(writes=reads("ab a", "ab a", "ab ab", "ab ab"))),
        (PLAN, record(writes=reads(*["ab a"] * 5))),
        "lost-writes",
    ),
    (
        "lagging-replica",
        (PLAN, record(writes=reads("ab a", "ab ab", "ab", "ab"))),
        (PLAN, record(writes=reads("ab a", "ab a", "ab", "ab", "ab"))),
        "lost-writes",
    ),
    (
        "lagging-replica",
        (PLAN, record(writes=reads("aab", "ab", "ab", "ab"))),
        (PLAN, record(writes=reads("ab", "aab", "ab", "ab", "aab"))),
        "duplicate-writes",
    ),
    (
        "lagging-replica",
        (evolve(PLAN, limits=Limits(stale_s=20)), record(writes=reads("a", "a", *RIGHT))),
        (evolve(PLAN, limits=Limits(stale_s=2)), record(writes=reads("a", "a", *RIGHT))),
        "stale-reads",
    ),
    (
        "failed-job",
        (PLAN, record(objects={"jobs": [FAILED]})),
        (PLAN, record(objects={"jobs": [FAILED]}, stop=STUCK)),
        "recovery",
    ),
    (
        "passing-duplicate",
        (PLAN, record(writes=reads(*RIGHT, during="aab"))),
        (PLAN, record(writes=reads(*["aab"] * 3, during="aab"))),
        "duplicate-writes",
    ),
    (
        "reads-failed",
        (PLAN, record(writes=reads(*RIGHT, during="ab !"))),
        (PLAN, record(writes=reads(*["!"] * 3, during="ab !"))),
        "unchecked-writes",
    ),
    (
        "standby-replica",
        (PLAN, record(writes=reads(*STANDBY, before="! a"))),
        (PLAN, record(writes=reads(*STANDBY, before="a a"))),
        "unchecked-writes",
    ),
    (
        "unacknowledged-write",
        (PLAN, record(writes=reads(*["abxx"] * 3))),
        (PLAN, record(writes=reads(*["abbx"] * 3))),
        "duplicate-writes",
    ),
    (
        "stale-read",
        (evolve(PLAN, limits=Limits(stale_s=2)), record(writes=reads(*RIGHT, during="a ab"))),
        (evolve(PLAN, limits=Limits(stale_s=2)), record(writes=reads(*RIGHT, during="a a"))),
        "stale-reads",
    ),
    (
        "stale-read",
        (PLAN, record(writes=reads(*RIGHT, during="ab a"))),
        (PLAN, record(writes=reads(*["a"] * 5, during="ab a"))),
        "lost-writes",
    ),
    (
        "vanished-read",
        (PLAN, record(writes=reads(*RIGHT, during="abx"))),
        (evolve(PLAN, limits=Limits(stale_s=9)), record(writes=reads(*RIGHT, during="abx"))),
        "vanished-reads",
    ),
    (
        "duplicate-delivery",
        (PLAN, queue(*DEQUEUES, ("dequeue", None, 3))),
        (PLAN, queue(*DEQUEUES, ("dequeue", None, 99))),
        "consistency",
    ),
    (
        "unanswered-dequeue",
        (PLAN, queue(("dequeue", None), *DEQUEUES[1:])),
        (PLAN, queue(("dequeue", None), *DEQUEUES[2:])),
        "consistency",
    ),
    (
        "undecided-history",
        (PLAN, record(history=UNANSWERED)),
        (evolve(PLAN, model="register"), record(history=UNANSWERED)),
        "linearizability",
    ),
    (
        "missed-fault",
        (GENERATED, record(withheld=MISSED)),
        (PLAN, record(withheld=MISSED)),
        "error",
    ),
    (
        "missed-fault",
        (
            PLAN,
            record(
                injections=(injected(faults.PodKill("1 of pod[app=web] draw 1")),),
                withheld=withheld(faults.PodKill("1 of pod[app=web] draw 2")),
            ),
        ),
        (
            PLAN,
            record(
                injections=(injected(faults.PodKill("1 of pod[app=web] draw 1")),),
                withheld=withheld(faults.PodKill("1 of pod[app=wbe] draw 2")),
            ),
        ),
        "error",
    ),
    (
        "missed-fault",
        (
            PLAN,
            record(
                injections=(
                    injected(faults.Pause(POD)),
                    injected(faults.PodKill(POD), refusal="no"),
                )
            ),
        ),
        (PLAN, record(injections=(injected(faults.PodKill(POD), refusal="no"),))),
        "error",
    ),
    (
        "unfinished-set-up",
        (PLAN, after_first_start(NotReady(2, 3, None))),
        (PLAN, after_first_start(NotReady(1, 2, None))),
        "start",
    ),
    (
        "no-start-on-fuse",
        (PLAN, evolve(UNSTARTED, group="disk-point", disk_activity=DiskActivity())),
        (PLAN, evolve(UNSTARTED, group="disk-point")),
        "start",
    ),
    ("limited-read", (PLAN, aged("a a", "a")), (PLAN, aged("ab ab", "a")), "lost-writes"),
    (
        "untested-upgrade",
        (PLAN, record(stop=REFUSED_UPGRADE)),
        (evolve(PLAN, faults=["upgrade"]), record(stop=REFUSED_UPGRADE)),
        "upgrade",
    ),
]


@pytest.mark.parametrize(("name", "harmless", "bug", "failure"), CASES, ids=[c[0] for c in CASES])
def test_an_exempted_false_alarm_passes_but_a_similar_real_bug_still_fails(
    name, harmless, bug, failure
):
    result = conclude(*harmless)
    assert result.violation is None
    assert {each.exemption.name for each in exemptions_of([result])} == {name}
    assert outcome(*bug) == [failure]


@pytest.mark.parametrize(("images", "failures"), [({"db": SCRIPTED_IMAGE}, []), ({}, ["upgrade"])])
def test_a_hook_of_the_default_upgrade_may_need_a_scripted_pod(images, failures):
    pod = {"metadata": {"name": "a"}, "spec": {"containers": []}, "status": {}}
    stop = evolve(REFUSED_UPGRADE, problem=HookFails("pre-upgrade hooks failed", (pod,)))
    assert outcome(evolve(PLAN, cluster={"images": images}), record(stop=stop)) == failures


def test_every_exemption_has_a_test_case():
    defined = [each for each in vars(exemptions).values() if isinstance(each, exemptions.Exemption)]
    assert defined == list(exemptions.EXEMPTIONS)
    assert {each.name for each in defined} == {case[0] for case in CASES}


@pytest.mark.parametrize(
    "fault", [faults.ClockSkew(POD, 1), faults.Delay(POD, 1), faults.DnsError(POD)]
)
def test_a_fault_that_cannot_be_injected_into_real_pods_is_an_error(fault):
    assert outcome(REAL, record(withheld=withheld(fault, is_unsupported=True))) == ["error"]


def test_writes_keep_being_read_back_while_every_third_read_returns_a_duplicate():
    history = reads("aab", "ab", "ab", "aab", "ab")
    assert reads_left_s(PLAN.requests, history) > 0


def test_an_unreadable_replica_does_not_hide_lost_writes_on_another_replica():
    found = record(writes=reads(*["a !"] * 5))
    assert outcome(PLAN, found) == ["lost-writes", "unchecked-writes"]
