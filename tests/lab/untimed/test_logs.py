"""Which log entry a report or a page shows first."""

from kube_actors._base.invariants import Violation
from kube_actors.lab import Status
from kube_actors.lab.untimed import first_conflict


def test_first_conflict_prefers_the_violating_index_and_then_conflicts_in_committed_entries() -> (
    None
):
    stale = Status(log="x")
    one = Status("", 0, "abc", 3)
    other = Status("", 0, "abd", 3)
    violation = Violation("agreement", "node/1 committed b at index 2, where y was committed")
    assert first_conflict([one, Status(log="ab")], None) is None
    assert first_conflict([stale, one], None) == 0
    assert first_conflict([stale, one, other], None) == 2
    assert first_conflict([stale, one, other], violation) == 1
