"""Decides by further runs whether a symptom is a bug of the operator. Pure.

Each function is a generator, which yields the plan of a run and is sent that run's record.
"""

from collections.abc import Callable, Collection, Generator, Sequence
from typing import Final, TypeVar

from attrs import evolve, frozen

from kube_actors.campaign import Exemption
from kube_actors.operators.suite import judge, patience
from kube_actors.operators.suite.judge import Symptom
from kube_actors.operators.suite.kinds import EVENT
from kube_actors.operators.suite.record import (
    CRASHES,
    ERROR,
    LIFECYCLE_FAULTS,
    PATIENCE_S,
    Call,
    Hold,
    Point,
    Run,
    SuiteRunPlan,
)

T = TypeVar("T")
Steps = Generator[SuiteRunPlan, Run, T]

_RERUNS_MAX, _RERUNS_NEEDED = 3, 2
_HOLDS_MAX: Final = 5


@frozen
class Bug:
    """A confirmed symptom, with the evidence.

    Attributes:
        run: The first run with the symptom. Its plan has the fault, if the symptom needs a fault.
        recurrence: The runs with the symptom, and all runs with the same plan.
        differences: What was written that is never written without the fault.
        given_s: The symptom stayed when the operator got this long to recover; 0 if unknown.
        is_undecided: The symptom is rare, or may have gone with more time or a restart.
    """

    symptom: Symptom
    run: Run
    recurrence: tuple[int, int]
    differences: tuple[str, ...] = ()
    given_s: float = 0.0
    is_undecided: bool = False


@frozen
class Varies:
    """The test has failed in ``run``, which had no fault."""

    run: Run


@frozen
class Unrestartable:
    """The test also fails if the operator is restarted before it has done anything."""


Conclusion = Bug | Exemption | Varies | Unrestartable


def is_tests_own(run: Run, call: Call) -> Steps[bool | None]:
    """Find out whether the test itself sends one of a run's calls; None if that is unknown."""
    if call.is_from_pod:
        return False
    probe = yield SuiteRunPlan(hold=judge.blocking_hold(run, call))
    can_hang = run.outcome.has_hung or not run.outcome.failure
    return judge.has_waited(probe, can_hang=can_hang) if probe.held else None


def examine(
    failed: Run, symptom: Symptom, baselines: Sequence[Run], without: Collection[str]
) -> Steps[Conclusion]:
    """Decide about the symptom of a run, given the test's fault-free runs."""
    if failed.plan.point and failed.plan.point.fault in LIFECYCLE_FAULTS:
        return (yield from _examine_lifecycle(failed, symptom, baselines, without))
    is_own = yield from _has_hit_test(failed, symptom)
    if is_own:
        return judge.OWN_REQUEST
    if failed.hit:
        control = yield SuiteRunPlan()
        if control.outcome.failure:
            return Varies(control)
        baselines = [*baselines, control]

    def is_same(run: Run) -> bool:
        has_fault = bool(run.hit) == bool(failed.hit)
        # With an object too many, chance decides which of the test's assertions fails first.
        has_same_damage = surplus and run.outcome.failure and judge.surplus(run, baselines)
        is_alike = symptom.invariant == "suite" and bool(has_same_damage)
        return has_fault and (is_alike or symptom in judge.symptoms_of(run, baselines, without))

    surplus = judge.surplus(failed, baselines) if failed.hit else []
    if not is_same(failed):  # The last run without the fault has the symptom too.
        return judge.NOT_CONFIRMED
    unusual = judge.unusual_values(failed, baselines) if failed.hit else []
    if symptom.invariant == "suite" and failed.hit and not surplus:
        if judge.fails_with_watch(failed):
            return judge.OWN_REQUEST
        is_damaged = unusual or judge.lacks_creation(failed, baselines[0])
        if judge.only_counts(failed) and not is_damaged:
            return judge.COUNTS
    given_s = yield from _give_time(failed, symptom, baselines, may_reorder=not surplus)
    if given_s is None or (symptom.invariant == "finalizers" and not given_s):
        return judge.IMPATIENT
    reruns, repeats = yield from _rerun(failed.plan, is_same)
    if not (repeats or any(run.outcome.failure for run in reruns)):
        return judge.NOT_CONFIRMED
    if failed.hit and repeats < len(reruns) and (varies := (yield from _varies())):
        return varies
    if (yield from _fails_at_any_restart(failed)):
        return Unrestartable()
    failure = failed.outcome.failure
    has_panicked = failure is not None and failure.message.startswith("panic: ")
    is_lasting = symptom.invariant == "quiescence" or bool(given_s or surplus) or has_panicked
    is_certain = is_lasting and repeats == _RERUNS_NEEDED and is_own is not None
    recurrence = 1 + repeats, 1 + len(reruns)
    differences = (*surplus, *unusual)
    return Bug(symptom, failed, recurrence, differences, given_s, is_undecided=not is_certain)


def _rerun(plan: SuiteRunPlan, is_same: Callable[[Run], bool]) -> Steps[tuple[list[Run], int]]:
    """Repeat a plan until its symptom has recurred often enough, or no longer can."""
    reruns: list[Run] = []
    repeats = 0
    while repeats < _RERUNS_NEEDED and len(reruns) - repeats <= _RERUNS_MAX - _RERUNS_NEEDED:
        reruns.append((yield plan))
        repeats += is_same(reruns[-1])
    return reruns, repeats


def _varies() -> Steps[Varies | None]:
    """Run a test twice without faults, and return ``Varies`` if it fails, since it is flaky."""
    for _ in range(_RERUNS_NEEDED):
        if (control := (yield SuiteRunPlan())).outcome.failure:
            return Varies(control)
    return None


def _examine_lifecycle(
    failed: Run, symptom: Symptom, baselines: Sequence[Run], without: Collection[str]
) -> Steps[Conclusion]:
    """Decide about a lifecycle fault, during which the test was meant to be blocked."""

    def has_symptom(run: Run) -> bool:
        return symptom in judge.symptoms_of(run, baselines, without)

    assert failed.plan.hold
    long_hold = evolve(failed.plan.hold, seconds=PATIENCE_S)
    # Only a test that has sent the request outlasts so long a delay of it, and then passes.
    control = yield SuiteRunPlan(hold=long_hold)
    is_blocked = control.held and control.outcome.duration_s >= control.release_s
    if not control.is_cut and (not is_blocked or judge.symptoms_of(control, baselines, without)):
        return judge.NOT_BLOCKED
    patient = yield evolve(failed.plan, hold=long_hold)
    if patient.hit and not (patient.outcome.failure or has_symptom(patient)):
        return judge.IMPATIENT
    given_s = patience.time_given_s(patient) if has_symptom(patient) else 0.0
    reruns, repeats = yield from _rerun(failed.plan, has_symptom)
    if not (repeats or any(run.outcome.failure for run in reruns)):
        return judge.NOT_CONFIRMED
    if repeats < len(reruns) and (varies := (yield from _varies())):
        return varies
    is_certain = bool(given_s) and repeats == _RERUNS_NEEDED and not control.is_cut
    recurrence = 1 + repeats, 1 + len(reruns)
    differences = tuple(judge.unusual_values(failed, baselines))
    return Bug(symptom, failed, recurrence, differences, given_s, is_undecided=not is_certain)


def _has_hit_test(failed: Run, symptom: Symptom) -> Steps[bool | None]:
    """Find out whether the test sent the request with the fault or in a hot loop; None: unknown."""
    call = failed.hit or (judge.hot_loop(failed) if symptom.invariant == "quiescence" else None)
    if not call or call.kind.verb == EVENT or call.is_from_pod:
        return False
    if judge.quotes_fault(failed):
        return True
    is_own = yield from is_tests_own(failed, call)
    point = failed.plan.point
    if not is_own and point and point.fault != ERROR:
        # The test's client may have timed out during the delay.
        return judge.quotes_fault((yield SuiteRunPlan(point._replace(fault=ERROR)))) or is_own
    return is_own


def _give_time(
    failed: Run, symptom: Symptom, baselines: Sequence[Run], *, may_reorder: bool
) -> Steps[float | None]:
    """Return for how many seconds the symptom was shown to stay; None if it went with time."""
    if symptom.invariant == "quiescence":
        return 0.0
    waited_s = judge.failed_s(failed) - failed.hit.at_s if failed.hit else 0.0
    if symptom.invariant == "suite" and waited_s >= PATIENCE_S:
        return waited_s
    holds = patience.find_holds(failed, symptom, may_reorder=may_reorder)[:_HOLDS_MAX]
    for hold in holds:
        patient = yield evolve(failed.plan, hold=hold)
        if not (patient.held and bool(patient.hit) == bool(failed.hit)):
            continue
        given_s = patience.time_given_s(patient)
        if symptom.invariant == "finalizers":
            stuck = (each for each in patient.terminating if each.resource == symptom.subject)
            if given_s:
                return given_s if any(each.since_s > given_s * 0.9 for each in stuck) else None
        elif not patient.outcome.failure:
            return None
        elif _has_resumed_cleanly(patient, failed, baselines):
            return (yield from _outlasts_retry(failed, symptom, holds))
        # A delay can itself make a test fail, and that failure says nothing about this symptom.
        elif given_s and (patient.is_cut or symptom in judge.symptoms_of(patient, (), ())):
            return given_s
    return 0.0


def _has_resumed_cleanly(patient: Run, failed: Run, baselines: Sequence[Run]) -> bool:
    is_damaged = judge.surplus(patient, baselines) or judge.unusual_values(patient, baselines)
    return patience.resumed_late(patient, failed) and not is_damaged


def _outlasts_retry(failed: Run, symptom: Symptom, holds: Sequence[Hold]) -> Steps[float | None]:
    """Return for how many seconds a symptom stays although the operator retries; None if it goes.

    A test whose poll is delayed runs into its timeout, whatever the operator does. A test that is
    blocked at an earlier write starts to poll only after the retry, and so judges the result.
    """
    if not (hold := next((each for each in holds if each.is_of_response), None)):
        return None
    patient = yield evolve(failed.plan, hold=hold)
    given_s = patience.time_given_s(patient)
    if not (given_s and symptom in judge.symptoms_of(patient, (), ())):
        return None
    control = yield SuiteRunPlan(hold=hold)
    return given_s if control.held and not control.outcome.failure else None


def _fails_at_any_restart(failed: Run) -> Steps[bool]:
    """Find out whether the test, which has started the operator, fails after any crash."""
    point, hit = failed.plan.point, failed.hit
    if not (point and hit and point.fault in CRASHES) or hit.is_from_pod:
        return False
    first = next(call for call in failed.calls if call.client == hit.client)
    control = yield SuiteRunPlan(Point("crash-before", first.kind, first.nth))
    return bool(control.hit and control.outcome.failure)
