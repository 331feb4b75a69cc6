"""Runs the exhaustive searches and random walks of one ``explore`` call, and collects results."""

import time
from collections.abc import Callable, Collection, Iterable, Sequence
from functools import cached_property, partial
from itertools import chain, islice
from random import Random
from typing import Any, Final

from attrs import evolve

from kube_actors._base.invariants import Violation
from kube_actors.consensus import LabError, Node
from kube_actors.lab.exhaustive.breadth_first import BreadthFirst, Limits, Progress, resident_bytes
from kube_actors.lab.exhaustive.deepening import Deepening, covers
from kube_actors.lab.exhaustive.liveness import Liveness, Stall
from kube_actors.lab.exhaustive.space import Bounds, Label, Space
from kube_actors.lab.exhaustive.symmetry import Symmetry
from kube_actors.lab.exhaustive.timed_space import EXPIRIES_MAX, TimedSpace
from kube_actors.lab.exhaustive.transitions import Transitions
from kube_actors.lab.exhaustive.visited import Visited
from kube_actors.lab.exhaustive.walker import Walk
from kube_actors.lab.exhaustive.walks import successors, walk
from kube_actors.lab.guards import SharedState
from kube_actors.lab.models import Model
from kube_actors.lab.stepper import (
    ModelMachine,
    Step,
    Stepper,
    Trace,
    step_of,
    with_slow_disks,
    with_time,
    without_time,
)
from kube_actors.lab.untimed import (
    Advance,
    RaftTimers,
    check_invariants,
    check_property,
    first_advance,
    freeze,
    mentions_clock,
)

WALK_STEPS: Final = 400
_AUDITED_WALKS: Final = 2
"""The walks whose handlers are checked for determinism and for shared state."""
_SEARCHES_ALONE_S: Final = 2.0
_WALKS_PER_CACHE: Final = 100


class Searcher:
    """Runs the searches and random walks of one ``explore`` call, and accumulates their results.

    They share the time limit and the cache of handler results.

    Attributes:
        search_share: The part of the time limit that searches may use; the rest is for walks.
        progress: The progress of the latest search.
        completed: The progress of each complete search, except those that a wider search includes.
        unanswered: The kinds of request that have got no reply in any state.
        served: A complete search has seen a reply to every kind of request.
        has_replies: Some state has a reply, or the runs have no requests to answer.
        stopped: Why the time limit or the caller ended the current phase.
        end: A ``Stepper`` that has replayed the counterexample to its last step.
        undecided: The names of the ``eventually`` properties that could not be decided.
        has_advanced: A search with time has advanced the clocks.
        has_distant_goal: A search with time has left out a timer or expiry time as too distant.
    """

    def __init__(
        self,
        start: Stepper,
        limits: Limits,
        poll: Callable[[Progress], str | None],
        *,
        symmetry: bool,
        exact: bool,
    ) -> None:
        self.start = start
        self.limits = limits
        self._caller_poll = poll
        self._symmetry = symmetry
        self._exact = exact
        self._began_s = time.monotonic()
        self._memory_before = resident_bytes()
        self._transitions: dict[tuple[bool, bool], Transitions] = {}
        self.search_share = 1.0
        self.walked_bounds: set[Bounds | None] = set()
        self._walked_s = 0.0
        self._walked: dict[Bounds | None, tuple[Model, Liveness]] = {}
        self.undecided: set[str] = set()
        self._may_start_time = True
        self.has_advanced = self.has_distant_goal = False
        self.stopped = ""
        self.progress = Progress(0, 0, 0, 0)
        self.bounds: Bounds | None = None
        self.completed: dict[Bounds, Progress] = {}
        self.examples: dict[str, Trace | None] = {}
        self.eventually: list[str] = []
        self.unanswered: list[str] | None = None
        self.served = self.has_replies = self.found_by_walk = self.has_sent_cas = False
        self.is_exact = True
        self.walks = self.walk_steps = self._earlier_states = 0
        self.violation: Violation | None = None
        self.end: Stepper | None = None
        machine = start.machine
        self._shared = SharedState(
            Node if isinstance(machine, ModelMachine) else machine.driver.node_class
        )

    @property
    def ignores_clock(self) -> bool:
        """True if time stands still, although the protocol reads its clock.

        A violation may come before the first such read, so the protocol's code then counts too.
        """
        machine = self.start.machine
        if isinstance(machine, ModelMachine) or self.start.subject.is_timed:
            return False
        driver = machine.driver
        return driver.read_clock or bool(self.violation and mentions_clock(driver.node_class))

    @property
    def needs_time(self) -> bool:
        """True if the search must restart with advancing clocks, which Raft's timers rule out."""
        machine: Any = self.start.machine
        if not (self._may_start_time and self.ignores_clock):
            return False
        return not issubclass(machine.driver.node_class, RaftTimers)

    def with_time(self) -> "Searcher":
        """Return a new searcher that advances the nodes' clocks, and keeps the same deadline."""
        settings = {"symmetry": self._symmetry, "exact": self._exact}
        searcher = Searcher(with_time(self.start), self.limits, self._caller_poll, **settings)
        searcher._began_s = self._began_s
        return searcher

    def without_time(self) -> "Searcher":
        """Return a new searcher whose clocks stay at 0, with a quarter of the time limit."""
        limits = evolve(self.limits, time_s=self.limits.time_s and self.limits.time_s / 4)
        settings = {"symmetry": self._symmetry, "exact": self._exact}
        searcher = Searcher(without_time(self.start), limits, self._caller_poll, **settings)
        searcher._may_start_time = False
        return searcher

    def search(self, bounds: Bounds | None, budget: int | None = None) -> str:
        """Search breadth-first within ``bounds``, and return why the search gave up, if it did.

        ``budget`` is an extra limit on the number of states.
        """
        model = self._model(bounds)
        key: Callable[[Any], Any] | None = None
        if self._symmetry:
            reducer = Symmetry(model) if isinstance(model, Space) else model
            key = reducer.representative
        visited = Visited(self._exact, key, may_be_negative=not isinstance(model, Space))
        search = BreadthFirst(model, visited, self._memory_before)
        states = min(filter(None, (budget, self.limits.states)), default=None)
        try:
            reason = search.run(evolve(self.limits, states=states), self._poll, self.undecided)
        finally:
            self.progress = search.progress
            if isinstance(model, TimedSpace):
                self.has_advanced |= model.has_advanced
                self.has_distant_goal |= model.has_distant_goal
            self._earlier_states += self.progress.states
            self.is_exact &= visited.is_exact
            for holds, number in search.examples.items():
                self._add_example(model, holds, _steps_at(model, search.path(number)))
            served = self._record_replies(model)
        if search.violation:
            steps = _steps_at(model, search.path(search.violation[0]))
            self._record_violation(model, steps, search.stall)
        elif bounds and not reason:
            self.served |= served
            self.completed = {
                other: progress
                for other, progress in self.completed.items()
                if not covers(bounds, other)
            }
            self.completed[bounds] = self.progress
        return reason

    def deepen(
        self, first: Bounds, fixed: Collection[str], between: Callable[[], None] = lambda: None
    ) -> str:
        """Search repeatedly, allowing more timeouts, requests and faults each time.

        Returns the limit, such as time or memory, that ended the searches, if any.
        """
        deepening = Deepening(first, fixed)
        limit = ""
        while not (self.violation or self.stopped) and (attempt := deepening.next()):
            bounds, budget = attempt
            reason = self.search(bounds, budget)
            states = self.progress.states
            if not reason:
                deepening.complete(bounds, states, served=self.served)
            elif budget and budget < states <= (self.limits.states or states):
                deepening.postpone(bounds)
            else:
                deepening.abandon(bounds)
                limit = reason
            if not (self.violation or self.stopped):
                between()
        return self.stopped or limit

    def walk_a_share(self, bounds: Sequence[Bounds], seed: int) -> None:
        """Take random walks between two searches, until walks have used their share of the time.

        The searches' share is ``self.search_share``. No walks precede the first searches, since
        those searches find the shortest counterexamples.
        """
        searched_s = time.monotonic() - self._began_s - self._walked_s
        due_s = (searched_s - _SEARCHES_ALONE_S) * (1 - self.search_share) / self.search_share
        while self._walked_s < due_s and self._walk(bounds, seed):
            pass

    def walk(self, bounds: Sequence[Bounds | None], walks: int, seed: int) -> None:
        """Take random walks, cycling through ``bounds``, and shrink the first failing walk."""
        self.search_share = 1.0
        self.stopped = ""
        while self.walks < walks and self._walk(bounds, seed):
            pass

    def _walk(self, bounds: Sequence[Bounds | None], seed: int) -> bool:
        """Take one random walk. Return False instead if a violation or limit has been reached."""
        memory = max(0, resident_bytes() - self._memory_before)
        if self.violation or self._poll(Progress(self.walk_steps, 0, 0, memory)):
            return False
        began_s, random = time.monotonic(), Random(f"{seed} {self.walks}")
        if self.eventually and self.walks % _WALKS_PER_CACHE == 0:
            self._transitions.clear()
            self._walked.clear()
        searched, chosen = self.bounds, bounds[self.walks % len(bounds)]
        if chosen not in self._walked:
            self._walked[chosen] = (model := self._model(chosen)), Liveness(model, self.undecided)
        model, liveness = self._walked[chosen]
        self.walks += 1
        self.walked_bounds.add(chosen)
        if isinstance(model, Space):
            self._walk_protocol(model, liveness, random)
        else:
            self._walk_model(model, liveness, random)
        self._record_replies(model)
        self.found_by_walk = self.violation is not None
        self.bounds = chosen if self.violation or not self.progress.states else searched
        self._walked_s += time.monotonic() - began_s
        return True

    def check_shared_state(self) -> None:
        """Raise LabError if the handlers depend on a global or class variable that they change."""
        with self._shared.isolated() as problem:
            caches = self._transitions.values() if problem else ()
            if not all(transitions.repeat(self._shared.reset) for transitions in caches):
                raise LabError(problem)

    def _walk_protocol(self, space: Space, liveness: Liveness, random: Random) -> None:
        """Take a random walk of a protocol; check safety in each state and liveness at the end."""
        transitions = space.transitions
        driver = transitions.driver
        is_audited = self.walks <= _AUDITED_WALKS
        apply = transitions.audited if is_audited else partial(driver.apply, in_place=True)
        path = Walk(driver, apply, space.bounds, space.functions, random, transitions.is_timed)

        def labels() -> list[Label]:
            return [(action, transitions.input(to, *given)) for action, to, given in path.steps]

        for _ in chain([None], path):
            for holds in driver.node_class.sometimes:
                if not self.examples[holds.__name__] and check_property(holds, path.nodes):
                    self._add_example(space, holds, labels())
            if not self.examples.get(space.request_completes.__name__, True) and path.answered:
                self._add_example(space, space.request_completes, labels())
            if len(path.steps) >= (self.limits.depth or WALK_STEPS + path.extra_steps):
                break
        self.walk_steps += len(path.steps)
        space.answered |= path.answered
        self.has_sent_cas |= "cas" in space.functions
        if path.has_violation:
            self._record_shrunk(space, labels())
        elif space.eventually:
            inputs = [(message.target, message.input) for message in path.messages]
            if stall := liveness.check(space.encode(path.processes, inputs, path.remaining)):
                self._record_violation(space, labels(), stall)

    def _walk_model(self, model: Model, liveness: Liveness, random: Random) -> None:
        """Take one random walk, checking invariants in each state and liveness at the end."""
        initial = model.initial()
        steps: list[Any] = []
        path = islice(walk(model, initial, random), self.limits.depth or WALK_STEPS)
        for step, state in chain([(None, initial)], path):
            if step is not None:
                steps.append(step)
                self.walk_steps += 1
            for holds in model.sometimes:
                if not self.examples[holds.__name__] and check_property(holds, state):
                    self._add_example(model, holds, steps)
            if check_invariants(model.invariants, state):
                self._record_shrunk(model, steps)
                return
        if stall := liveness.check(state):
            self._record_violation(model, steps, stall)

    def _model(self, bounds: Bounds | None) -> Model:
        """Return the ``Model`` to search within ``bounds``, and register its properties.

        This also sets ``self.bounds``. Searches with and without crashes have
        separate caches of transitions, since only a search with crashes stores the nodes' disks.
        """
        machine = self._start(bounds).machine
        self.bounds = bounds
        if isinstance(machine, ModelMachine):
            model = machine.model
        else:
            assert bounds is not None
            key = bounds.crashes > 0, bounds.slow_disks
            is_timed = self.start.subject.is_timed
            self._transitions.setdefault(key, Transitions(machine.driver, key[0], is_timed))
            model = (TimedSpace if is_timed else Space)(self._transitions[key], bounds)
        for holds in model.sometimes:
            self.examples.setdefault(holds.__name__, None)
        self.eventually = [holds.__name__ for holds in model.eventually]
        return model

    def _start(self, bounds: Bounds | None) -> Stepper:
        return self._slow_start if bounds and bounds.slow_disks else self.start

    @cached_property
    def _slow_start(self) -> Stepper:
        return with_slow_disks(self.start)

    def _poll(self, progress: Progress) -> str | None:
        total = evolve(progress, states=self._earlier_states + progress.states)
        self.stopped = self._caller_poll(total) or ""
        if self.needs_time:
            self.stopped = "the protocol reads its clock"
        time_s = self.limits.time_s
        elapsed_s = time.monotonic() - self._began_s
        if time_s is not None and elapsed_s >= min(
            time_s, time_s * self.search_share + self._walked_s
        ):
            self.stopped = f"the limit of {time_s:g} seconds was reached"
        return self.stopped

    def _record_replies(self, model: Model) -> bool:
        """Record which kinds of request, such as ``read``, have had no reply in any search so far.

        Returns True if every kind of request got a reply in ``model``.
        """
        if (
            not isinstance(model, Space)
            or not model.bounds.requests
            or model.transitions.driver.node_class.on_request is Node.on_request
        ):
            self.has_replies = True
            return True
        self.has_replies |= bool(model.answered)
        waiting = model.functions if self.unanswered is None else self.unanswered
        self.unanswered = [function for function in waiting if function not in model.answered]
        return model.answered.issuperset(model.functions)

    def _add_example(self, model: Model, holds: Any, steps: Iterable[Any]) -> None:
        if not self.examples[holds.__name__]:
            self.examples[holds.__name__] = self._replay(model, steps).trace

    def _record_shrunk(self, model: Model, steps: Iterable[Any]) -> None:
        self.end = self._record_violation(model, steps, None).shrink()
        self.violation = self.end.violation

    def _record_violation(self, model: Model, steps: Iterable[Any], stall: Stall | None) -> Stepper:
        """Replay a failing path in a ``Stepper``, and store and return it as the counterexample.

        Raises LabError if the replay shows no violation.
        """
        path = [*steps, *(stall.steps if stall else ())]
        # What other paths left outside the nodes must not be the cause of the violation.
        with self._shared.isolated(from_start=True) as problem:
            end = self._replay(model, path)
        stalled = evolve(stall.violation, step=end.moment.depth) if stall else None
        self.end = end
        self.violation = end.violation or stalled
        if self.violation is None:
            raise LabError(problem) if problem else self._replay_error()
        return end

    def _replay(self, model: Model, steps: Iterable[Any]) -> Stepper:
        """Take the steps of a path in a stepper, which runs the handlers and the checkers anew."""
        stepper = self._start(model.bounds if isinstance(model, Space) else None).branch()
        try:
            for step in steps:
                if isinstance(model, Space):
                    _take_step(stepper, model, *step)
                else:
                    stepper.step(stepper.enabled()[step])
        except (ValueError, LookupError) as error:
            raise self._replay_error() from error
        return stepper

    def _replay_error(self) -> LabError:
        return LabError(
            f"{self.start.subject.name} is not deterministic: a path that the search found does "
            "not replay. Does it keep state outside its nodes, or depend on the order of a dict "
            "or a set?"
        )


def _steps_at(model: Model, positions: Iterable[int]) -> Iterable[Any]:
    state = model.initial()
    for position in positions:
        step, state = list(successors(model, state))[position]
        yield step


def _take_step(stepper: Stepper, space: Space, action: str, number: int) -> None:
    """Repeat one step of the exhaustive search in a ``Stepper``.

    ``number`` is the index of the step's input (a message, request, timer or restart) in the
    search's table of inputs.
    """
    node, (kind, *arguments) = space.transitions.inputs.values[number]
    if kind == "message":
        source, body = arguments
        link = [
            message.body
            for message in stepper.messages
            if (message.source, message.target) == (source, node)
        ]
        position = [freeze(sent) for sent in link].index(freeze(body)) + 1
        stepper.step(str(Step(action, (source, node, position))))
        if action == "duplicate":
            stepper.deliver(source, node, len(link) + 1)
    elif kind == "advance":
        goal = Advance(*arguments)
        for _ in range(EXPIRIES_MAX):
            advance = first_advance(stepper.moment.state.processes, goal)
            stepper.step(str(step_of(advance)))
            if advance == goal or advance.timer is None:
                break
    elif kind == "request":
        request = arguments[0]
        values = {"read": (), "write": (request.value,), "cas": (request.expected, request.value)}
        stepper.step(str(Step(request.function, (node, *values[request.function]))))
    elif kind == "restart":
        if any(arguments):
            stepper.step(str(Step("power-loss", (node, *arguments))))
        stepper.restart(node)
    else:
        stepper.step(str(Step("timeout" if kind == "timer" else kind, (node, *arguments))))
