"""The search of plain models: counts, properties, symmetry and limits."""

import sys
from collections.abc import Iterator
from itertools import permutations
from typing import Any

import pytest

from kube_actors.lab import Bounds, LabError, Limits, Model, Progress, Stepper, explore
from kube_actors.lab.exhaustive import visited
from kube_actors.lab.models import MODELS


class Grid(Model):
    """Counts two numbers down through -1 and -2, which have the same hash in Python."""

    def initial(self) -> Any:
        return 0, 0

    def steps(self, state: Any) -> Iterator[tuple[str, Any]]:
        x, y = state
        if x > -self.nodes:
            yield "left", (x - 1, y)
        if y > -self.nodes:
            yield "down", (x, y - 1)


class Endless(Model):
    def initial(self) -> Any:
        return ()

    def steps(self, state: Any) -> Iterator[tuple[str, Any]]:
        return (("add", (*state, bytes([n]) * 10_000)) for n in range(4))


def reachable(model: Model) -> set[Any]:
    seen = {model.initial()}
    stack = [model.initial()]
    while stack:
        new = {state for _, state in model.steps(stack.pop())} - seen
        seen |= new
        stack += new
    return seen


@pytest.mark.parametrize(("nodes", "states"), [(3, 288), (5, 8_832)])
def test_two_phase_commit_has_its_published_number_of_states(nodes: int, states: int) -> None:
    result = explore("two-phase-commit", nodes)
    assert (result.states, result.complete, result.exact) == (states, True, True)
    example = result.examples["all_commit"]
    assert example is not None
    assert len(example.steps) == 3 * nodes + 1
    assert Stepper.replay(example).state[0] == ("committed",) * nodes


def test_search_with_fingerprints_finds_the_same_states_and_paths_as_an_exact_search(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(visited, "EXACT_STATES_MAX", 10)
    hashed, whole = explore("two-phase-commit", 4), explore("two-phase-commit", 4, exact=True)
    assert (hashed.exact, whole.exact) == (False, True)
    assert (hashed.states, hashed.examples) == (whole.states, whole.examples)


def test_search_falls_back_to_whole_states_if_hashes_collide(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    class Multiples(Grid):
        """A model whose states all have the same hash."""

        def steps(self, state: Any) -> Iterator[tuple[str, Any]]:
            if state[0] < 399 * sys.hash_info.modulus:
                yield "up", (state[0] + sys.hash_info.modulus, 0)

    monkeypatch.setattr(visited, "EXACT_STATES_MAX", 20)
    assert explore(Grid, 19).states == 400
    result = explore(Multiples)
    assert (result.states, result.exact) == (400, True)


def test_symmetry_reduction_keeps_one_state_per_equivalence_class() -> None:
    classes = {
        frozenset(
            (decision, *renamed) for renamed in permutations(zip(managers, votes, strict=True))
        )
        for managers, decision, votes in reachable(MODELS["two-phase-commit"](4, {}))
    }
    assert explore("two-phase-commit", 4, symmetry=True).states == len(classes)


@pytest.mark.parametrize("symmetry", [False, True])
def test_a_counterexample_is_shortest_and_replays(symmetry: bool) -> None:
    name = "two-phase-commit/commits-on-majority"
    result = explore(name, symmetry=symmetry)
    assert result.counterexample is not None
    assert not result.complete
    assert len(result.counterexample.steps) == 7
    assert explore(name, limits=Limits(depth=6)).violation is None
    assert explore(name, limits=Limits(depth=7), symmetry=symmetry).violation == result.violation
    assert Stepper.replay(result.counterexample).violation == result.violation


def test_only_a_complete_search_reports_a_sometimes_property_as_unreachable() -> None:
    def leaves_the_grid(state: Any) -> bool:
        return bool(state[0] > 0)

    class Hopeful(Grid):
        sometimes = (leaves_the_grid,)

    assert explore(Hopeful).unreachable == ["leaves_the_grid"]
    assert explore(Hopeful, limits=Limits(states=3)).unreachable == []


@pytest.mark.parametrize(
    ("limits", "reason"),
    [
        (Limits(states=50), "the limit of 50 states"),
        (Limits(depth=3), "the limit of 3 steps"),
        (Limits(memory_mb=1, states=50_000), "the memory limit of 1 MiB"),
    ],
)
def test_reaching_a_resource_limit_marks_the_search_as_incomplete(
    limits: Limits, reason: str
) -> None:
    result = explore(Endless, limits=limits)
    assert result.incomplete.startswith(reason)
    assert not result.complete


def test_limits_that_just_suffice_leave_the_search_complete() -> None:
    assert explore(Grid, 3, limits=Limits(states=16, depth=6)).complete
    assert not explore(Grid, 3, limits=Limits(states=15)).complete


def test_an_interrupted_search_returns_its_partial_result() -> None:
    def poll(progress: Progress) -> None:
        if progress.states > 300:
            raise KeyboardInterrupt

    result = explore("two-phase-commit", 5, poll=poll)
    assert result.incomplete == "it was interrupted"
    assert 300 < result.states < 8_832


@pytest.mark.parametrize(
    ("members", "arguments", "message"),
    [
        ({"initial": lambda self: [0, 0]}, {}, "not hashable"),
        ({"steps": lambda self, state: 1 // 0}, {}, r"test_models.py:\d+: ZeroDivisionError"),
        ({"invariants": (lambda state: True,)}, {}, r"test_models.py:\d+.* returned True"),
        ({}, {"symmetry": True}, "needs a method representative"),
        ({}, {"bounds": Bounds()}, "takes no bounds"),
        ({}, {"options": {"size": 1}}, "unknown option 'size'"),
        ({}, {"nodes": 0}, "nodes must be from 1"),
    ],
)
def test_invalid_model_or_argument_raises_a_descriptive_error(
    members: Any, arguments: Any, message: str
) -> None:
    with pytest.raises(LabError, match=message):
        explore(type("Faulty", (Grid,), members), **arguments)


def test_states_with_the_colliding_hashes_of_minus_one_and_minus_two_stay_distinct(monkeypatch):
    class Balance(Model):
        def initial(self):
            return 0, 0

        def steps(self, state):
            if state[0] < 30:
                yield "tick", (state[0] + 1, 0)
            if state[0] > 20 or state == (1, 0):
                yield from ((taken, (state[0], -taken)) for taken in (1, 2)[: state[0]])

    monkeypatch.setattr("kube_actors.lab.exhaustive.visited.EXACT_STATES_MAX", 10)
    result = explore(Balance)
    assert (result.exact, result.states) == (False, explore(Balance, exact=True).states)
