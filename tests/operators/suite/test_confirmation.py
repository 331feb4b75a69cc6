"""The decision about a failed run, against records of a test that polls for a status."""

from collections.abc import Iterator
from functools import partial

import pytest
from attrs import evolve

from kube_actors.campaign.suite import Failure, Outcome
from kube_actors.operators.suite import Found, Tally, judge, verdict_of
from kube_actors.operators.suite.confirmation import Bug, Varies, examine, is_tests_own
from kube_actors.operators.suite.kinds import NO_EFFECT
from kube_actors.operators.suite.record import (
    ERROR,
    LOST_DEPENDENT,
    PATIENCE_S,
    Hold,
    Point,
    SuiteRunPlan,
)
from tests.operators.suite.runs import CHILD, CREATE, POLL, STATUS, call, run

FAULT = SuiteRunPlan(Point(ERROR, STATUS, 1))
PASSED = run(call(1, CREATE), call(2, STATUS), call(3, POLL))
CALLS = call(1, CREATE), call(2, STATUS, code=500), call(3, POLL)
FAILED = run(*CALLS, plan=FAULT, fails_at=12)


def never_retries(plan):
    return run(*CALLS, plan=plan, fails_at=340)


def decide(failed=FAILED, *, probe=None, control=PASSED, patient=never_retries, rerun=None):
    """Examine a run, and answer each further plan with one of these records.

    ``control`` and ``rerun`` may be iterators, which give another record each time.
    """
    (symptom,) = judge.symptoms_of(failed, [PASSED], ())
    steps = examine(failed, symptom, [PASSED], ())
    try:
        plan = next(steps)
        while True:
            if plan.point:
                answer = patient(plan) if plan.hold else rerun or failed
            elif plan.hold:
                answer = probe(plan) if probe else run(*CALLS, plan=plan, fails_at=12)
            else:
                answer = control
            plan = steps.send(next(answer) if isinstance(answer, Iterator) else answer)
    except StopIteration as end:
        return end.value


def test_a_write_that_is_never_repeated_is_a_finding():
    bug = decide()
    assert (bug.is_undecided, bug.given_s, bug.recurrence) == (False, PATIENCE_S, (3, 3))


@pytest.mark.parametrize("end", [{"duration_s": 999}, {"fails_at": 999}])
def test_a_request_that_the_test_waits_for_is_its_own(end):
    assert decide(probe=lambda plan: run(*CALLS, plan=plan, **end)) == judge.OWN_REQUEST


def test_a_test_that_outwaits_a_delay_has_not_sent_the_request_if_it_polls():
    steps = is_tests_own(PASSED, PASSED.calls[1])
    with pytest.raises(StopIteration) as end:
        steps.send(run(*CALLS, call(9, POLL), plan=next(steps), duration_s=999))
    assert end.value.value is False


def test_a_quoted_error_blames_the_test_unless_it_may_come_from_the_operator():
    def quoting(at_s, **details):
        failure = evolve(FAILED.outcome.failure, message=f"500: {judge.INJECTED}", at_s=at_s)
        return evolve(FAILED, outcome=evolve(FAILED.outcome, failure=failure), **details)

    assert decide(quoting(2.1)) == judge.OWN_REQUEST
    others = quoting(12), quoting(2.1, has_stored_error=True), quoting(2.1, separate_clients={""})
    assert [judge.quotes_fault(each) for each in others] == [False] * 3


def test_a_test_that_also_fails_without_the_fault_is_left_out():
    assert isinstance(decide(control=run(fails_at=5)), Varies)


def test_a_flaky_tests_failure_under_a_fault_is_not_reported_as_an_operator_bug():
    controls = iter([PASSED, PASSED, run(fails_at=5)])
    reruns = iter([FAILED, PASSED, FAILED])
    assert isinstance(decide(control=controls, rerun=reruns), Varies)


def test_a_failure_that_does_not_repeat_is_no_finding():
    assert decide(rerun=PASSED) == judge.NOT_CONFIRMED


def test_a_test_that_keeps_failing_elsewhere_is_undecided():
    bug = decide(rerun=run(*CALLS, plan=FAULT, fails_at=12, line=2))
    assert (bug.is_undecided, bug.recurrence) == (True, (1, 3))


@pytest.mark.parametrize(("message", "code"), [("unable to start", 2), ("panic: nil map", 1)])
def test_an_exit_at_a_fault_never_passes(message, code):
    failed = evolve(FAILED, outcome=Outcome(1, 2.1, Failure(message, 2.1)))
    bug = decide(failed, patient=lambda plan: evolve(failed, plan=plan))
    tally = Tally(["a"], found=[Found("a", bug)])
    assert verdict_of(tally, lambda *_: "").exit_code == code
    assert verdict_of(evolve(tally, accepted=[tally.found[0].id]), lambda *_: "").passed


def retries_late(plan, *, leaves_damage=False):
    """Only a test that was blocked before it began to poll can see the result of the retry."""
    fails = leaves_damage or not plan.hold.is_of_response
    return run(*CALLS, call(100, STATUS), plan=plan, fails_at=fails and 340, duration_s=340)


def test_a_late_retry_is_no_bug_even_if_the_test_has_given_up():
    assert decide(patient=retries_late) == judge.IMPATIENT


@pytest.mark.parametrize("survives_delay", [True, False])
def test_a_failure_that_outlasts_a_late_retry_is_a_finding(survives_delay):
    def without_fault(plan):
        passes = plan.hold.is_of_response and survives_delay
        return run(*CALLS, plan=plan, fails_at=None if passes else 12)

    conclusion = decide(patient=partial(retries_late, leaves_damage=True), probe=without_fault)
    if survives_delay:
        assert (conclusion.is_undecided, conclusion.given_s) == (False, PATIENCE_S)
    else:
        assert conclusion == judge.IMPATIENT


def test_an_operator_that_the_test_has_stopped_got_no_time():
    bug = decide(patient=lambda plan: evolve(never_retries(plan), has_operator_stopped=True))
    assert (bug.is_undecided, bug.given_s) == (True, 0)


@pytest.mark.parametrize(("fails_at", "line"), [(12, 1), (340, 2)])
def test_without_proof_that_the_operator_had_time_a_failure_is_undecided(fails_at, line):
    bug = decide(patient=lambda plan: run(*CALLS, plan=plan, fails_at=fails_at, line=line))
    assert (bug.is_undecided, bug.given_s) == (True, 0)


@pytest.mark.parametrize(
    ("source", "is_count"),
    [
        ("Expect(recordedEvents).To(HaveLen(1))", True),
        ('exists(t, "metrics")', False),
        ("assert call(GET)", False),
    ],
)
def test_only_the_code_of_an_assertion_makes_it_a_count(source, is_count):
    failed = run(*CALLS, call(4, STATUS), plan=FAULT, fails_at=12)
    outcome = evolve(failed.outcome, failure=evolve(failed.outcome.failure, source=source))
    assert judge.only_counts(evolve(failed, outcome=outcome)) == is_count


def test_a_count_is_excused_only_if_the_operator_finished_its_work():
    baseline = run(call(2, STATUS), call(2.01, CHILD), call(2.1, CREATE))
    without_child = run(call(2, STATUS), plan=FAULT, fails_at=12)
    with_child = run(call(2, STATUS), call(3, CHILD), plan=FAULT, fails_at=12)
    assert judge.lacks_creation(without_child, baseline)
    assert not judge.lacks_creation(with_child, baseline)


def test_an_object_too_many_needs_no_more_time():
    failed = run(*CALLS, call(4, CREATE), call(4, CHILD), plan=FAULT, fails_at=12)
    elsewhere = run(*CALLS, call(4, CREATE), plan=FAULT, fails_at=12, line=2)
    bug = decide(failed, patient=lambda plan: run(*CALLS, plan=plan, fails_at=12), rerun=elsewhere)
    assert (bug.is_undecided, bug.differences) == (
        False,
        ("`create jobs` succeeded 2 times, not 1",),
    )


@pytest.mark.parametrize(
    ("fields", "period_s", "is_hot"),
    [
        (STATUS.fields, 0.05, True),
        (STATUS.fields, 1, False),
        (NO_EFFECT, 0.05, False),
        (NO_EFFECT, 0.002, True),
    ],
)
def test_writes_without_effect_on_a_short_timer_are_no_hot_loop(fields, period_s, is_hot):
    calls = (call(step * period_s, STATUS._replace(fields=fields)) for step in range(200))
    assert bool(judge.hot_loop(run(*calls))) == is_hot


@pytest.mark.parametrize(
    ("control_end", "patient_end", "expected"),
    [
        ({"duration_s": 340}, {"fails_at": 345}, "finding"),
        ({"duration_s": 340}, {"duration_s": 340}, judge.IMPATIENT),
        ({"duration_s": 9}, {"fails_at": 345}, judge.NOT_BLOCKED),
        ({"fails_at": 340}, {"fails_at": 345}, judge.NOT_BLOCKED),
    ],
    ids=["lasting damage", "late recovery", "the operator's request", "the delay breaks the test"],
)
def test_a_lifecycle_fault_counts_only_if_the_test_was_blocked_and_the_damage_lasts(
    control_end, patient_end, expected
):
    calls = call(1, CREATE), call(2, CHILD), call(5, POLL)
    plan = SuiteRunPlan(Point(LOST_DEPENDENT, CHILD, 1), Hold(CREATE, 25, 1, is_of_response=True))
    failed = run(*calls, plan=plan, fails_at=40)
    conclusion = decide(
        failed,
        probe=lambda plan: run(*calls, plan=plan, **control_end),
        patient=lambda each: failed if each == plan else run(*calls, plan=each, **patient_end),
    )
    is_finding = isinstance(conclusion, Bug) and not conclusion.is_undecided
    assert ("finding" if is_finding else conclusion) == expected
