"""Each exemption prevents a false alarm, and the nearest true bug still fails."""

from collections import Counter

import pytest
from attrs import evolve

from kube_actors import faults
from kube_actors.campaign import Ending
from kube_actors.chaos.judge import exemptions
from kube_actors.chaos.judge.findings import Lack
from kube_actors.chaos.judge.writes import reads_left_s
from kube_actors.chaos.plan import READY, UNSCHEDULABLE, DiskActivity, Page, PodState, Visit
from kube_actors.chaos.plan.plan import Limits
from kube_actors.chaos.record.events import (
    FailingTest,
    HookFails,
    LeftOutTest,
    NotReady,
    RequestsFail,
    Silence,
    Stop,
    Unloaded,
    Withheld,
)
from kube_actors.chaos.report import Outcome, verdict_of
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
from tests.chaos.test_broken_applications import run_with

LIMITED = evolve(PLAN, limits=Limits(outage_s=5))
NO_ERRORS = evolve(PLAN, limits=Limits(errors=0))
GENERATED, REAL = evolve(PLAN, schedule=None), evolve(PLAN, real_time=True)
STUCK = Stop(NotReady(0, 1, None), POD, "recovery", 99, 60)
UNSTARTED = after_first_start(NotReady(0, 1, None))
_REFUSAL = HookFails("execution error at (shop/a.yaml:1): give the password", (), "helm upgrade")
REFUSED_UPGRADE = Stop(_REFUSAL, "release/shop", "faults", 4, 1)
ENQUEUES = [("enqueue", number, None) for number in range(15)]
DEQUEUES = [("dequeue", None, number) for number in range(15)]


def queue(*dequeues):
    return record(operations=operations("queue", [*ENQUEUES, *dequeues, ("dequeue", None, None)]))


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
        "damaged-member",
        (REAL, corrupted(1, ["!"] * 5)),
        (REAL, corrupted(1, ["a"] * 5)),
        "lost-writes",
    ),
    (
        "damaged-member",
        (REAL, corrupted(1, ["!"] * 5, stop=ERRORS, writes=None)),
        (REAL, corrupted(3, ["!"] * 5, stop=ERRORS, writes=None)),
        "recovery",
    ),
    ("missed-fault", (REAL, evolve(NO_FILE, group="corrupted file")), (REAL, NO_FILE), "error"),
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
        (REAL, evolve(refused(1, ["!"] * 5), injections=corrupted(1, RIGHT).injections)),
        (REAL, refused(1, ["!"] * 5)),
        "recovery",
    ),
    (
        "within-limit",
        (evolve(PLAN, limits=Limits(outage_s=9)), OUTAGE),
        (LIMITED, OUTAGE),
        "max-outage",
    ),
    (
        "within-limit",
        (NO_ERRORS, record(traffic=down((), changes=Counter(["got status 429 for /"])))),
        (
            NO_ERRORS,
            record(traffic=down((), changes=Counter(["got status 404 for /"]), lost_pages=1)),
        ),
        "max-errors",
    ),
    (
        "standby",
        (PLAN, evolve(run_with({"clusterIP": "None"}), silences=silent(1))),
        (PLAN, evolve(run_with(), silences=silent(1))),
        "reachable",
    ),
    (
        "recovered-crash",
        (PLAN, record(exits=(ended(-5),))),
        (PLAN, record(exits=(ended(0.5),))),
        "crash",
    ),
    (
        "within-limit",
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
    (
        "no-spare",
        (LIMITED, RESTARTED),
        (PLAN, evolve(stuck_rollout("", "CrashLoopBackOff"), is_preparation=True)),
        "recovery",
    ),
    ("no-spare", (LIMITED, RESTARTED), (LIMITED, evolve(RESTARTED, stop=STUCK)), "recovery"),
    (
        "left-out",
        (LIMITED, record(notes=(Unloaded(WEB, "deployment/default/web"),))),
        (LIMITED, record(silences=silent(0), excluded=("service/default/other",))),
        "reachable",
    ),
    (
        "no-spare",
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
        "stale-read",
        (PLAN, record(writes=reads("ab a", "ab a", "ab ab", "ab ab"))),
        (PLAN, record(writes=reads(*["ab a"] * 5))),
        "lost-writes",
    ),
    (
        "stale-read",
        (PLAN, record(writes=reads("ab a", "ab ab", "ab", "ab"))),
        (PLAN, record(writes=reads("ab a", "ab a", "ab", "ab", "ab"))),
        "lost-writes",
    ),
    (
        "stale-read",
        (evolve(PLAN, limits=Limits(stale_s=20)), record(writes=reads("a", "a", *RIGHT))),
        (evolve(PLAN, limits=Limits(stale_s=2)), record(writes=reads("a", "a", *RIGHT))),
        "stale-reads",
    ),
    (
        "within-limit",
        (PLAN, record(writes=reads(*RIGHT, during="ab !"))),
        (PLAN, record(writes=reads(*["!"] * 3, during="ab !"))),
        "unchecked-writes",
    ),
    (
        "standby",
        (PLAN, record(writes=reads(*STANDBY, before="! a"))),
        (PLAN, record(writes=reads(*STANDBY, before="a a"))),
        "unchecked-writes",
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
        "unknown-outcome",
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
        "unknown-outcome",
        (PLAN, queue(("dequeue", None), *DEQUEUES[1:])),
        (PLAN, queue(("dequeue", None), *DEQUEUES[2:])),
        "consistency",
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
        "damaged-member",
        (PLAN, after_first_start(NotReady(2, 3, None))),
        (PLAN, after_first_start(NotReady(1, 2, None))),
        "start",
    ),
    (
        "refused-upgrade",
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
    assert (result.violation, result.verdict.untested) == (None, ())
    assert {each.exemption.name for each in exemptions_of([result])} == {name}
    assert outcome(*bug) == [failure]


HOOK_POD = {"metadata": {"name": "a"}, "spec": {"containers": []}, "status": {}}
BROKEN_HOOK = record(stop=evolve(REFUSED_UPGRADE, problem=HookFails("hooks failed", (HOOK_POD,))))
REFUSAL = (injected(faults.Pause(POD)), injected(faults.PodKill(POD), refusal="no"))
WAS_FULL = DiskActivity(was_full=True)
FAILING_TEST = FailingTest("test_checkout", "500")
# What the run lacks, a run that lacks it, the nearest run that must fail, and how that fails.
LACKS = [
    (
        Lack.SPACE,
        (REAL, record(stop=ERRORS, disk_activity=WAS_FULL)),
        (REAL, record(stop=ERRORS, disk_activity=DiskActivity())),
        "recovery",
    ),
    (
        Lack.SPACE,
        (REAL, record(writes=reads(*["!"] * 5), disk_activity=WAS_FULL)),
        (REAL, record(writes=reads(*["a"] * 5), disk_activity=WAS_FULL)),
        "lost-writes",
    ),
    (
        Lack.ROOM,
        (PLAN, stuck_rollout("0/3 nodes are available: 3 Insufficient cpu")),
        (PLAN, stuck_rollout("", "CrashLoopBackOff")),
        "recovery",
    ),
    (
        Lack.ROOM,
        (PLAN, stuck_rollout(FULL)),
        (PLAN, stuck_rollout(f"{FULL}, 2 node(s) had volume node affinity conflict")),
        "recovery",
    ),
    (
        Lack.ROOM,
        (PLAN, stuck_rollout(NO_PORT)),
        (PLAN, stuck_rollout(NO_PORT, name="daemonset/default/web")),
        "recovery",
    ),
    (
        Lack.START_ON_FUSE,
        (PLAN, evolve(UNSTARTED, group="disk-point", disk_activity=DiskActivity())),
        (PLAN, evolve(UNSTARTED, group="disk-point")),
        "start",
    ),
    (Lack.WHOLE_READ, (PLAN, aged("a a", "a")), (PLAN, aged("ab ab", "a")), "lost-writes"),
    (
        Lack.PROGRAM,
        (evolve(PLAN, cluster={"images": {"db": SCRIPTED_IMAGE}}), BROKEN_HOOK),
        (PLAN, BROKEN_HOOK),
        "upgrade",
    ),
    (
        Lack.FAULT,
        (PLAN, record(injections=REFUSAL)),
        (PLAN, record(injections=REFUSAL[1:])),
        "error",
    ),
    (
        Lack.REPEATABLE_TEST,
        (PLAN, record(notes=(LeftOutTest(FAILING_TEST, has_passed=True),))),
        (PLAN, record(notes=(LeftOutTest(FAILING_TEST, has_passed=False),))),
        "suite",
    ),
    (
        Lack.PAGE,
        (PLAN, record(visits={WEB: Visit((Page("/", usual_statuses=frozenset({404})),))})),
        (PLAN, record(visits={WEB: Visit(failure="got status 500 for /")})),
        "reachable",
    ),
    (
        Lack.WORKING_PAGE,
        (PLAN, record(visits={WEB: Visit(error_path="/api")})),
        (PLAN, record(visits={WEB: Visit(failure="got status 500 for /", error_path="/")})),
        "reachable",
    ),
    (
        Lack.ROLLBACK,
        (LIMITED, record(rollback=record(stalls=((20, 39),)))),
        (LIMITED, record(rollback=record(stop=STUCK))),
        "rollback",
    ),
]


@pytest.mark.parametrize(("lack", "untested", "bug", "failure"), LACKS)
def test_a_run_that_tested_too_little_exits_with_2_but_a_similar_real_bug_with_1(
    lack, untested, bug, failure
):
    result = conclude(*untested)
    assert [each.lack for each in result.verdict.untested] == [lack]
    assert verdict_of(Outcome([result], ending=Ending.COMPLETE), {}).exit_code == 2
    assert outcome(*bug) == [failure]


@pytest.mark.parametrize(
    "writes",
    [reads(*RIGHT, during="aab"), reads("aab", *RIGHT), reads(*["abxx"] * 3)],
    ids=["during the faults", "after the faults", "not acknowledged"],
)
def test_a_value_that_any_read_has_twice_is_a_finding(writes):
    assert outcome(PLAN, record(writes=writes)) == ["duplicate-writes"]


def test_writes_that_a_rollback_loses_fail_the_run_of_its_upgrade():
    run = record(writes=reads(*RIGHT), rollback=record(writes=reads(*["a"] * 5)))
    violation = conclude(PLAN, run).violation
    assert (violation.invariant, violation.text[:18]) == ("lost-writes", "in the rollback, 1")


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
