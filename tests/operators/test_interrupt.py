"""A failed run whose confirmation is interrupted does not count as survived."""

from unittest.mock import Mock

import pytest

from kube_actors.operators import Diagnosis, InjectionPoint, Mask, OperatorTest, Verdict
from kube_actors.operators.plan import PlannedRun
from kube_actors.operators.search.confirmation import Outcome
from kube_actors.operators.search.exploration import _Runs
from tests.operators.never_run import never_run
from tests.operators.records import data, violate, writing


def test_a_failing_run_is_not_counted_if_the_user_interrupts_while_it_is_being_confirmed():
    test = OperatorTest(never_run(), steps="wait 1s")
    verdict = Verdict(writing(data(size="3")), Mask(), test=test)
    record, faults = writing(data(size="1")), (InjectionPoint("kill:operator", 1),)
    violate(record, "final-state", "the size differs")
    baseline = Mock(test=test, tally=verdict, excuses=Mock(side_effect=KeyboardInterrupt))
    outcome = Outcome(record, [Diagnosis("final-state", faults, record)])
    with pytest.raises(KeyboardInterrupt):
        _Runs(baseline, 1, Mock())._add(PlannedRun(0, faults, ""), outcome)
    assert (verdict.runs, verdict.covered) == (0, set())
