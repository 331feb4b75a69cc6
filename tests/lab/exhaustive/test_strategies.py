"""Deepening, random walks, eventually properties and the guards of a search."""

from collections.abc import Iterator, Sequence
from pathlib import Path
from random import Random
from typing import Any, ClassVar

import pytest
from attrs import evolve

from kube_actors.lab import (
    Bounds,
    Effects,
    LabError,
    Limits,
    Model,
    Node,
    Request,
    Status,
    Stepper,
    explore,
    guards,
)
from kube_actors.lab.exhaustive import liveness
from kube_actors.lab.exhaustive.deepening import STALE_READ, Deepening, covers
from kube_actors.lab.exhaustive.space import Space
from kube_actors.lab.exhaustive.transitions import Transitions
from kube_actors.lab.untimed import Driver, Subject

SMALL = Limits(states=60, time_s=3600)


class Unreplicated(Node):
    def on_start(self, out: Effects, records: Sequence[Any]) -> None:
        self.registers: dict[int, Any] = {}

    def on_request(self, out: Effects, request: Request) -> None:
        out.reply(request.id, request.apply(self.registers))


@pytest.mark.parametrize("deepen", [False, True])
def test_a_search_with_the_default_bounds_finds_a_stale_read(deepen: bool) -> None:
    assert explore(Unreplicated, deepen=deepen).counterexample_notes == ("write 1 1", "read 2")
    assert explore(Unreplicated, bounds=Bounds()).passed


def test_iterative_deepening_adds_crashes_unless_the_protocol_excludes_process_faults() -> None:
    result = explore(Unreplicated, 1, deepen=True, limits=SMALL, walks=0)
    assert result.counterexample_notes == ("write 1 1", "restart 1", "read 1")
    volatile = type("Volatile", (Unreplicated,), {"excluded_faults": ("process",)})
    result = explore(volatile, 1, deepen=True, limits=SMALL, walks=5)
    assert (result.passed, result.walks) == (True, 5)
    # Each request is a read or a write: 1 + 2 + 4 + 8 + 16 states.
    assert {(bounds.requests, states) for bounds, states in result.completed.items()} == {(4, 31)}


def test_agreement_is_checked_within_one_execution_and_not_across_explored_executions() -> None:
    class Logged(Node):
        log: tuple[int, ...] = ()

        def on_request(self, out: Effects, request: Request) -> None:
            if request.function == "write":
                self.log += (request.value,)
            out.reply(request.id, max(self.log, default=None))

        def status(self) -> Status:
            return Status(log=self.log, committed=len(self.log))

    assert explore(Logged, 1, bounds=Bounds(requests=3)).passed


def test_a_violation_caused_by_a_global_variable_is_reported_as_an_error_in_the_protocol(
    tmp_path: Path,
) -> None:
    (tmp_path / "mine.py").write_text(
        "from kube_actors.lab import Node\n"
        "VALUES = {}\n"
        "class Mine(Node):\n"
        "    def on_request(self, out, request): out.reply(request.id, request.apply(VALUES))\n"
    )
    with pytest.raises(LabError, match=r"mine.py:2: .* global variable VALUES"):
        explore(f"{tmp_path}/mine.py:Mine", deepen=True)


def test_iterative_deepening_postpones_bounds_whose_state_space_explodes() -> None:
    deepening = Deepening(STALE_READ, ["ordered", "clients"])
    completed = []
    for _ in range(40):
        bounds, _ = deepening.next() or pytest.fail("no bounds are left")
        if bounds.timeouts:
            deepening.postpone(bounds)
        else:
            deepening.complete(bounds, 10**bounds.requests * 3**bounds.crashes, served=True)
            completed.append(bounds)
    assert any(covers(bounds, evolve(STALE_READ, requests=3, crashes=1)) for bounds in completed)


def test_iterative_deepening_raises_the_timeout_bound_even_if_other_bounds_cost_fewer_states() -> (
    None
):
    deepening = Deepening(evolve(STALE_READ, timeouts=1), [])
    other_states = 0
    while True:
        bounds, budget = deepening.next() or pytest.fail("no bounds are left")
        events = bounds.requests + bounds.crashes + bounds.losses + bounds.duplicates
        states = 100_000 if bounds.timeouts > 1 else 100 * 2**events
        if budget and budget < states:
            deepening.postpone(bounds)
        elif bounds.timeouts > 1:
            break
        else:
            deepening.complete(bounds, states, served=True)
            other_states += states
    assert 0 < other_states < 120_000


def test_request_type_that_never_gets_a_reply_fails_the_search() -> None:
    class ReadOnly(Node):
        def on_request(self, out: Effects, request: Request) -> None:
            if request.function == "read":
                out.reply(request.id)

    result = explore(ReadOnly, 1, deepen=True, limits=SMALL, walks=2)
    assert (result.unanswered, result.passed) == (("write",), False)


def test_random_walks_and_exhaustive_search_compute_the_same_successors() -> None:
    driver = Subject("multi-paxos", 2, slow_disks=True).load()
    random = Random(0)
    assert isinstance(driver, Driver)
    space = Space(Transitions(driver, keeps_disks=True), Bounds(4, 2, 1, 2, 2))
    state = space.initial()
    while True:
        applied = {label: space.apply(state, label) for label in space.labels(state)}
        steps = dict(space.steps(state))
        assert {label: after for label, after in applied.items() if after} == steps
        if not steps:
            break
        state = random.choice(list(steps.values()))


def test_random_walks_are_reproducible_from_a_seed_and_shrink_their_counterexample() -> None:
    name = "two-phase-commit/commits-on-majority"
    first, second = (explore(name, walks=5_000, seed=1) for _ in range(2))
    assert (first.walks, first.counterexample) == (second.walks, second.counterexample)
    assert Stepper.replay(first.counterexample or "").violation == first.violation
    assert len(explore(Unreplicated, walks=10).counterexample_notes) == 2
    clean = explore("two-phase-commit", walks=10)
    assert (clean.passed, clean.complete, clean.walks) == (True, False, 10)


def done(state: str) -> bool:
    return state == "z"


class Graph(Model):
    defaults: ClassVar[dict[str, str]] = {"edges": ""}
    eventually = (done,)

    def initial(self) -> str:
        return "a"

    def steps(self, state: str) -> Iterator[tuple[str, str]]:
        return ((edge, edge[1]) for edge in self.options["edges"].split() if edge[0] == state)


@pytest.mark.parametrize("walks", [None, 20])
@pytest.mark.parametrize(
    ("edges", "ending"),
    [
        ("ab bz", None),
        ("aa ab ba bz", None),
        ("az ab", "ends"),
        ("az zb", "ends"),
        ("az ab bc cb", "loops among 2 states"),
    ],
)
def test_an_eventually_property_finds_deadlocks_and_livelocks(
    edges: str, ending: Any, walks: Any
) -> None:
    result = explore(Graph, options={"edges": edges}, walks=walks)
    assert (result.violation and result.violation.text.partition("the run ")[2]) == ending


def informed(nodes: Sequence[Any]) -> bool:
    return bool(nodes[1].knows)


class Announcer(Node):
    defaults: ClassVar[dict[str, Any]] = {"retries": False, "target": 2}
    eventually = (informed,)

    def on_start(self, out: Effects, records: Sequence[Any]) -> None:
        self.knows = False
        out.set_timer("announce", 1 if self.id == 1 else None)

    def on_timer(self, out: Effects, name: str) -> None:
        out.send(self.options["target"], "news")
        out.set_timer(name, 1 if self.options["retries"] else None)

    def on_message(self, out: Effects, source: int, message: Any) -> None:
        self.knows = True


def test_the_liveness_check_finds_a_missing_retransmission_after_a_dropped_message() -> None:
    assert explore(Announcer, 2, bounds=Bounds(timeouts=0)).passed
    lossy = Bounds(losses=1)
    assert explore(Announcer, 2, bounds=lossy).counterexample_notes[-1] == "drop 1 → 2 'news'"
    assert explore(Announcer, 2, {"retries": True}, bounds=lossy).passed
    assert explore(type("Fragile", (Announcer,), {"recovers": False}), 2, bounds=lossy).passed


def test_an_eventually_property_reports_a_run_that_never_settles(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(liveness, "WALK_STEPS", 30)
    monkeypatch.setattr(liveness, "_PROTOCOL_STATES_MAX", 30)
    result = explore(Announcer, 2, {"retries": True, "target": 1})
    assert "still false after 30 steps" in str(result.violation)


@pytest.mark.parametrize("run", [explore, lambda node: Stepper(node).write(1, 1)])
def test_a_handler_that_does_not_return_is_an_error(
    run: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    class Endless(Node):
        def on_request(self, out: Effects, request: Request) -> None:
            for _ in range(10**9):
                pass

    monkeypatch.setattr(guards, "HANDLER_LIMIT_S", 0.1)
    with pytest.raises(LabError, match=r"test_strategies.py:\d+: .*did not return"):
        run(Endless)
