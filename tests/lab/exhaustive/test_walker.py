"""Random walks of protocols: their bounds, their replay in the stepper, and their guards."""

import time
from collections import Counter
from functools import partial
from itertools import count, islice
from random import Random

import pytest
from click.testing import CliRunner

from kube_actors.cli import main
from kube_actors.lab import Bounds, LabError, Limits, Node, Stepper, explore
from kube_actors.lab.exhaustive import searcher
from kube_actors.lab.exhaustive.space import Space
from kube_actors.lab.exhaustive.transitions import Transitions
from kube_actors.lab.exhaustive.walker import Walk
from kube_actors.lab.untimed import freeze
from tests.lab.exhaustive.test_strategies import Announcer


@pytest.mark.parametrize("seed", range(6))
@pytest.mark.parametrize("name", ["abd", "multi-paxos"])
def test_a_random_walk_respects_its_bounds_and_reaches_the_same_state_as_the_stepper(name, seed):
    bounds = Bounds(3, 4, 2, 2, 2, ordered=seed % 2 == 0)
    stepper = Stepper(name, slow_disks=seed % 3 == 0)
    driver = stepper.machine.driver
    space = Space(Transitions(driver, keeps_disks=True), bounds)
    walk = Walk(driver, partial(driver.apply, in_place=True), bounds, ("write",), Random(seed))
    assert sum(1 for _ in islice(walk, 60)) == len(walk.steps) > 20
    for action, node, given in walk.steps:
        if bounds.ordered and given[0] == "message":
            head = next(m for m in stepper.messages if (m.source, m.target) == (given[1], node))
            assert head.body == given[2]
        searcher._take_step(stepper, space, action, space.transitions.input(node, *given))
    assert freeze(walk.nodes) == freeze([stepper.node(node) for node in driver.ids])
    assert Counter(m.input[2] for m in walk.messages) == Counter(m.body for m in stepper.messages)
    used = Counter(given[0] if action == "local" else action for action, _, given in walk.steps)
    assert used["timer"] <= 3
    assert max(used["restart"], used["drop"], used["duplicate"]) <= 2


@pytest.mark.system
@pytest.mark.parametrize("name", ["abd/no-recovery", "multi-paxos/forgets-accepted"])
def test_random_walks_find_a_bug_in_which_a_node_fails_to_persist_its_state(name):
    result = explore(name, walks=300)
    assert result.found_by_walk
    assert any(note.startswith("restart") for note in result.counterexample_notes)
    assert Stepper.replay(result.counterexample).violation == result.violation


def test_last_state_of_a_walk_is_checked_for_liveness():
    lossy = Bounds(timeouts=1, requests=0, losses=1)
    assert explore(Announcer, 2, bounds=lossy, walks=200).violation.invariant == "informed"
    assert explore(Announcer, 2, {"retries": True}, bounds=lossy, walks=200).passed


def test_walks_reject_a_handler_that_is_not_deterministic():
    numbers = count()

    class Unsteady(Node):
        def on_request(self, out, request):
            self.number = next(numbers)

    with pytest.raises(LabError, match="on_request is not deterministic"):
        explore(Unsteady, walks=1)


class FailsLate(Node):
    """Fails at its twentieth request, which a random walk reaches before any search does."""

    excluded_faults = ("process",)

    def on_request(self, out, request):
        assert request.id < 20
        out.reply(request.id, request.apply(vars(self).setdefault("values", {})))


def test_iterative_deepening_takes_random_walks_between_its_exhaustive_searches(monkeypatch):
    monkeypatch.setattr(searcher, "_SEARCHES_ALONE_S", 0)
    result = explore(FailsLate, 1, deepen=True, limits=Limits(states=5000, time_s=3600))
    assert (result.violation.invariant, result.found_by_walk) == ("exception", True)
    assert [bounds.requests for bounds in result.completed] == [2]


@pytest.mark.parametrize("cpu_share", [0.3, 1])
def test_explore_warns_if_cpu_contention_shortened_its_search(monkeypatch, cpu_share):
    clock = count()
    monkeypatch.setattr(time, "monotonic", lambda: next(clock))
    monkeypatch.setattr(time, "process_time", lambda: cpu_share * next(clock))
    arguments = "lab explore abd --nodes 1 --max-states 40 --walks 2 --deepen --time 1h"
    output = CliRunner().invoke(main, arguments).output
    assert ("the machine was busy" in output) == (cpu_share < 1)
