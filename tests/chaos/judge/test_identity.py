"""Two runs show the same failure if their typed findings agree, however they are worded."""

import pytest

from kube_actors import faults
from kube_actors.chaos.judge.findings import LongOutage, RunFinding, RunVerdict
from kube_actors.chaos.judge.identity import crashes_behind, identity_of
from kube_actors.chaos.plan import PodState
from kube_actors.chaos.record import CheckFails, NotReady, RequestsFail, Stop
from tests.chaos.judge.records import POD, WEB, ended, record

STORE = "statefulset/default/web"


def identity(problem, *, time_s=90, log=(), invariant="recovery", subject=STORE, **fields):
    finding = RunFinding(invariant, subject, time_s, Stop(problem, subject, "recovery", time_s, 60))
    crashes = (ended(5, lines=log),) if log else ()
    return identity_of(finding, record(**fields), RunVerdict((finding,), crashes=crashes))


def not_ready(state, pod=POD, ready=0):
    return NotReady(ready, 3, PodState(pod, "node/a", state))


@pytest.mark.parametrize(
    ("first", "second"),
    [
        (identity(not_ready("starting")), identity(not_ready("starting"), time_s=7)),
        (identity(not_ready("starting")), identity(not_ready("starting", "pod/default/web-xkcdq"))),
        (identity(not_ready("starting")), identity(not_ready("starting", ready=2))),
        (identity(CheckFails("2 pods, not 3")), identity(CheckFails("1 pods, not 3"))),
        (
            identity(not_ready("starting"), log=("12:01 locked",)),
            identity(not_ready("starting"), log=("12:09 locked",)),
        ),
    ],
)
def test_times_counts_and_names_of_pods_do_not_make_a_new_failure(first, second):
    assert first == second


def test_another_state_reason_log_check_or_object_makes_a_new_failure():
    identities = [
        identity(not_ready("starting")),
        identity(not_ready("CrashLoopBackOff")),
        identity(not_ready("starting"), log=("locked",)),
        identity(not_ready("starting"), log=("no space",)),
        identity(not_ready("starting"), invariant="start"),
        identity(not_ready("starting"), subject=WEB),
        identity(RequestsFail("timed out")),
        identity(RequestsFail("got status 500")),
        identity(CheckFails("no leader")),
        identity(CheckFails("two leaders")),
    ]
    assert len(set(identities)) == len(identities)


def test_data_that_is_lost_under_different_faults_is_never_the_same_failure():
    schedules = (faults.Schedule([faults.Entry(1, faults.Kill(f"node/{n}"))]) for n in "ab")
    lost = {identity(CheckFails(""), invariant="lost-writes", schedule=each) for each in schedules}
    assert len(lost) == 2


def test_a_crash_explains_a_failed_recovery_of_its_workload_but_no_exceeded_limit():
    verdict = RunVerdict(crashes=(ended(3), ended(5)))
    stop = Stop(not_ready("starting"), STORE, "recovery", 90, 60)
    assert crashes_behind(RunFinding("recovery", STORE, 90, stop), record(), verdict) == [ended(5)]
    outage = RunFinding("max-outage", STORE, 9, LongOutage(5, 1))
    assert crashes_behind(outage, record(), verdict) == []
