"""A violation carries its time, its object and the faults that were active."""

import pickle

import pytest

from kube_actors._base.invariants import Invariant, InvariantViolation, Violation, Violations


def test_the_first_violation_of_each_invariant_is_kept_with_its_context() -> None:
    now, active = [(3, 1.5)], ["kill master/2"]
    seen: list[Violation] = []
    violations = Violations(
        [Invariant("ready"), Invariant("unique")], lambda: now[0], lambda: active, seen.append
    )
    violations.report("ready", "3 of 4", object="deployment/web")
    now[0] = (9, 2.0)
    active.clear()
    violations.report("ready", "2 of 4")
    violations.report("unique", "twice")
    assert seen == [
        Violation("ready", "3 of 4", 1.5, 3, "deployment/web", ("kill master/2",)),
        Violation("unique", "twice", 2.0, 9),
    ]
    assert list(violations.first.values()) == seen
    assert violations.counts == {"ready": 2, "unique": 1}


def test_an_unknown_invariant_is_rejected() -> None:
    with pytest.raises(ValueError, match="unknown invariant 'redy'; the invariants are ready"):
        Violations({"ready": "enough replicas are ready"}).report("redy", "")


def test_the_error_names_time_object_and_faults_and_crosses_processes() -> None:
    violation = Violation("ready", "3 of 4", 1.5, object="deployment/web", faults=("a", "b"))
    error = pickle.loads(pickle.dumps(InvariantViolation(violation)))
    assert error.violation == violation
    assert str(error) == "ready: violated at 1.500 s by deployment/web: 3 of 4\nactive faults: a; b"
