"""Shrinking keeps a trace's violation and removes the steps that it does not need."""

from collections.abc import Sequence
from typing import Any

import pytest

from kube_actors.lab import Effects, LabError, Node, Request, Stepper


class Relay(Node):
    """Stores each value and then sends it to node 2, which fails in two ways."""

    def on_start(self, out: Effects, records: Sequence[Any]) -> None:
        self.seen: list[int] = []

    def on_request(self, out: Effects, request: Request) -> None:
        out.write(request.value, request.value)

    def on_durable(self, out: Effects, token: Any) -> None:
        out.send(2, token)

    def on_message(self, out: Effects, source: int, message: Any) -> None:
        self.seen.append(message)
        if message == 9:
            raise KeyError if 4 in self.seen else IndexError


def relayed() -> Stepper:
    group = Stepper(Relay, 2, slow_disks=True, recorded=True)
    group.restart(1)
    group.restart(2)
    for value in range(12):
        group.write(1, value)
    group.stabilize()
    return group


def test_shrinking_keeps_only_the_steps_needed_to_raise_the_same_exception() -> None:
    trace = relayed().shrink().trace
    assert trace.steps == ("write 1 4", "write 1 9", "deliver 1 2", "deliver 1 2")
    assert (trace.subject.slow_disks, trace.subject.recorded) == (False, False)


@pytest.mark.parametrize("steps_max", [0, 40, 80])
def test_shrinking_that_runs_out_of_budget_still_returns_a_failing_trace(steps_max: int) -> None:
    group = relayed().shrink(steps_max=steps_max)
    assert "KeyError" in str(group.violation)
    assert len(group.trace.steps) > 4


def test_shrinking_replaces_raft_ticks_with_election_timeouts() -> None:
    group = Stepper("raft", mutant="wins with half of the votes", slow_disks=True, recorded=True)
    for node in (1, 2):
        group.restart(node)
        while group.status(node).role != "leader":
            group.timeout(node, "tick")
            group.stabilize(among=[node])
    assert group.shrink().trace.steps == ("timeout 1 election", "timeout 2 election")


def test_shrinking_a_trace_without_a_violation_is_an_error() -> None:
    with pytest.raises(LabError, match="nothing to shrink"):
        Stepper(Relay).shrink()
