"""What the members' runs prove about two histories."""

import pytest

from kube_actors.store.state import Runs, Sessions, descends, have_diverged
from kube_actors.store.state.lineage import RUNS_KEPT


@pytest.mark.parametrize(
    ("one", "other", "diverged", "continues"),
    [
        ({1: (0, 10)}, {}, False, True),
        ({1: (0, 10)}, {1: (0, 10)}, False, True),
        ({1: (0, 10, 20), 2: (0, 11)}, {1: (0, 10)}, False, True),
        ({1: (0, 10)}, {1: (0, 11)}, True, False),
        ({1: (0, 10)}, {2: (0, 10)}, True, False),
        ({1: (0, 10, 21, 30)}, {1: (0, 10, 20)}, True, False),
        ({1: (20, 30)}, {1: (0, 10)}, False, False),
        ({1: (0, 10, 20)}, {1: (20,)}, False, True),
    ],
)
def test_only_remembered_runs_prove_divergence_or_descent(one, other, diverged, continues):
    one, other = (tuple(Runs(*item) for item in runs.items()) for runs in (one, other))
    assert have_diverged(one, other) == have_diverged(other, one) == diverged
    assert descends(one, other) == continues


def test_the_remembered_runs_are_bounded_and_survive_a_snapshot():
    sessions = Sessions()
    for run in range(1, 101):
        sessions.admit(1, run, 1, 0)
    assert sessions.lineage == (Runs(1, tuple(range(100 - RUNS_KEPT, 101))),)
    assert Sessions.restore(sessions.freeze()).lineage == sessions.lineage
