"""Builds records of runs of a user's test."""

from collections import Counter

from attrs import evolve

from kube_actors.campaign.suite import Failure, Outcome
from kube_actors.operators.suite.kinds import Kind
from kube_actors.operators.suite.record import Call, Run, SuiteRunPlan

WATCH = Kind("watch", "jobs")
POLL = Kind("get", "jobs")
CREATE = Kind("create", "jobs")
STATUS = Kind("update", "jobs/status", ("status.phase:Done",))
CHILD = Kind("create", "pods", ("metadata.ownerReferences",))


def call(at_s, kind, name="default/a", code=200, **details):
    return Call(at_s, kind, 0, name, code, **details)


def run(*calls, plan=None, fails_at=None, line=1, duration_s=10.0, **details):
    """Number the calls, and mark those that the plan's fault and delay name."""
    plan, counts, numbered = plan or SuiteRunPlan(), Counter(), []
    for each in calls:
        counts[each.kind] += 1
        numbered.append(evolve(each, nth=counts[each.kind]))
    point, hold = plan.point, plan.hold
    hit = next((c for c in numbered if point and (c.kind, c.nth) == point[1:]), None)
    held = next((c for c in numbered if hold and c.kind == hold.kind), None)
    failure = Failure("timed out", fails_at, f"a_test.go:{line}") if fails_at else None
    outcome = Outcome(int(bool(failure)), fails_at or duration_s, failure)
    return Run(plan, outcome, tuple(numbered), hit, held, **details)
