"""``explore``: searches a protocol or a model, and turns what it finds into traces."""

import sys
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from typing import Any, Final

from attrs import Factory, evolve, frozen

from kube_actors._base.invariants import Violation
from kube_actors.campaign import CampaignVerdict, Ending, RunSummary
from kube_actors.consensus import DRIFT_RATES, USER_ERRORS, LabError, Node, describe_error
from kube_actors.lab.exhaustive.breadth_first import Limits, Progress
from kube_actors.lab.exhaustive.deepening import STALE_READ, excluded_bounds, walk_bounds
from kube_actors.lab.exhaustive.liveness import UndecidedError
from kube_actors.lab.exhaustive.searcher import Searcher
from kube_actors.lab.exhaustive.space import Bounds, Space
from kube_actors.lab.exhaustive.timed_space import EXPIRIES_MAX
from kube_actors.lab.models import Model
from kube_actors.lab.stepper import ModelMachine, Stepper, Trace, guarded, with_time
from kube_actors.lab.untimed import RaftTimers, may_drift, mentions_clock

DEEPENING_S: Final = 60.0
_SEARCH_SHARE: Final = 2 / 3
_TIMED_SEARCH_SHARE: Final = 1 / 3
"""Clocks multiply the states, so most lease bugs lie too deep for a search, and walks find them."""
_CONCLUSIVE_WALKS: Final = 100
_CONFIRMING_WALKS: Final = 300
_STALE_READ_STATES: Final = 20_000
_INTERRUPTED: Final = "it was interrupted"
_SAMPLED: Final = "random walks visit only some of the states"


@frozen
class Exploration:
    """The result of an exhaustive search, or of random walks, by ``explore``.

    Attributes:
        states: The number of different states found.
        depth: The number of steps to the deepest state.
        incomplete: Why the search gave up; empty if it ended by itself.
        violation: The violation that ended the search.
        counterexample: A trace to the violation; from a search, a shortest trace within ``bounds``.
        counterexample_notes: A description of each of its steps.
        examples: For each reachability (``sometimes``) property, a shortest trace to it; None if
            none was found.
        bounds: The bounds of a protocol; None for a plain model. After deepening, the bounds of the
            violation or of the largest complete search, which ``states`` and ``depth`` describe.
        exact: True if whole states were compared, and False for 64-bit fingerprints.
        caveats: Behaviour of the protocol that the search did not vary.
        memory_bytes: By how much the process had grown at the end.
        completed: The widest bounds that were searched completely, with their numbers of states.
        walks: The number of random walks.
        walk_steps: The total steps of all walks.
        unanswered: The kinds of request that never got a reply; empty with fixed, explicit bounds.
        eventually: The names of the liveness (``eventually``) properties that were checked.
        has_replies: False if clients sent requests, and no request ever completed.
        found_by_walk: A random walk found the violation, so a shorter counterexample may exist.
        still_clocks: Why the clocks stayed at 0, if the protocol reads its clock and they did.
    """

    states: int
    depth: int
    incomplete: str
    violation: Violation | None
    counterexample: Trace | None
    counterexample_notes: tuple[str, ...]
    examples: Mapping[str, Trace | None]
    bounds: Bounds | None
    exact: bool
    caveats: tuple[str, ...]
    memory_bytes: int
    completed: Mapping[Bounds, int] = Factory(dict)
    walks: int = 0
    walk_steps: int = 0
    unanswered: tuple[str, ...] = ()
    eventually: tuple[str, ...] = ()
    has_replies: bool = True
    found_by_walk: bool = False
    still_clocks: str = ""

    @property
    def passed(self) -> bool:
        """True if the search or the walks ended as planned, and found nothing wrong or missing."""
        return self.verdict.passed

    @property
    def verdict(self) -> CampaignVerdict:
        """What was violated, and what was not tested. It decides the command's exit code."""
        if self.violation:
            return CampaignVerdict("", [RunSummary(self.violation.invariant, self.violation.text)])
        untested = []
        if self.incomplete not in ("", _SAMPLED):
            untested.append(f"the search is incomplete, because {self.incomplete}")
        if self.unanswered:
            untested.append(f"no {' and no '.join(self.unanswered)} ever got a reply")
        elif not self.has_replies:
            untested.append(
                "no request ever completed; allow more --timeouts, or give --requests 0"
            )
        return CampaignVerdict(
            "",
            [RunSummary(name, "never reached") for name in self.unreachable],
            ending=Ending.INTERRUPTED if self.incomplete == _INTERRUPTED else Ending.COMPLETE,
            untested=[*untested, *filter(None, [self.still_clocks])],
        )

    @property
    def complete(self) -> bool:
        """True if every state within the bounds was visited and none violates an invariant."""
        return not self.incomplete and self.violation is None

    @property
    def unreachable(self) -> list[str]:
        """The reachability (``sometimes``) properties that a complete search never satisfied."""
        missing = [name for name, example in self.examples.items() if example is None]
        return [
            name for name in missing if self.complete and name != Space.request_completes.__name__
        ]


def explore(
    source: str | type[Node] | type[Model],
    nodes: int = 3,
    options: Mapping[str, Any] | None = None,
    *,
    bounds: Bounds | None = None,
    limits: Limits | None = None,
    symmetry: bool = False,
    exact: bool = False,
    mutant: str = "",
    slow_disks: bool = False,
    poll: Callable[[Progress], str | None] = lambda progress: None,
    deepen: bool = False,
    walks: int | None = None,
    seed: int = 0,
) -> Exploration:
    """Visit every state of a protocol or a model, breadth-first, until the first violation.

    Args:
        source: A built-in name, ``file.py:Class``, or a subclass of ``Node`` or ``Model``.
        nodes: The number of nodes.
        options: Values that replace the class's ``defaults``.
        bounds: The limits on timeouts, requests and faults in a protocol's runs; not for a
            ``Model``. The default is ``Bounds()``, followed by up to 20,000 states with two
            requests, to find stale reads.
        limits: When to give up.
        symmetry: Count states that differ only by a renaming of the nodes as one state.
        exact: Compare whole states instead of fingerprints, which takes more memory.
        mutant: The name of a mutant of Raft's rules to inject.
        slow_disks: Finishing a write is a step, and a crash loses unfinished writes. Deepening and
            walks without ``bounds`` also try slow disks.
        poll: Called periodically. If it returns a reason, the search gives up.
        deepen: Widen a protocol's bounds for two thirds of ``limits.time_s``, which is then a
            minute by default, and take random walks in between for the rest. If the protocol reads
            its clock, the walks get two thirds.
        walks: Take this many random walks instead of searching; with ``deepen``, take them after
            the search.
        seed: The random seed of the walks.

    Raises:
        LabError: A setting is invalid, the protocol is not deterministic or not symmetric, or a
            model or a property raised an exception.
    """
    start = Stepper(source, nodes, options, mutant=mutant, slow_disks=slow_disks)
    _validate(start, bounds, symmetry, walks, deepen)
    limits = limits or Limits()
    deepen = deepen and start.is_protocol
    if deepen and limits.time_s is None:
        limits = evolve(limits, time_s=DEEPENING_S)
    searcher = Searcher(start, limits, poll, symmetry=symmetry, exact=exact)
    checks_replies = deepen or bounds is None
    with guarded(start.machine):
        incomplete = _run_checked(searcher, bounds, deepen, walks, seed)
        if searcher.needs_time:
            searcher = searcher.with_time()
            incomplete = _run_checked(searcher, bounds, deepen, walks, seed)
        elif searcher.violation and searcher.ignores_clock:
            # Raft's ticks are too many for a search, so random walks must confirm the violation.
            incomplete = _unconfirmed(searcher.violation, "no random walk with time confirmed that")
            searcher = searcher.with_time()
            _run_checked(searcher, None, False, _CONFIRMING_WALKS, seed)
            checks_replies = False
        found = _result(searcher, incomplete, deepen, checks_replies)
        result = _without_doubtful_failures(found, searcher)
        has_gaps = searcher.has_distant_goal or result is not found
        has_ended = not found.violation and incomplete in ("", _SAMPLED)
        if not (has_gaps and has_ended and searcher.start.subject.is_timed):
            return result
        # A search that lets timers expire in any order also reaches the distant timers.
        untimed = searcher.without_time()
        incomplete = _run_checked(untimed, bounds, deepen, walks, seed)
    if untimed.violation and result.passed:
        reason = _unconfirmed(untimed.violation, "some are too distant to reach")
        return evolve(result, incomplete=reason)
    if result.passed:
        return evolve(result, incomplete=incomplete)
    any_order = _result(untimed, incomplete, deepen, checks_replies)
    any_order = evolve(any_order, still_clocks=result.still_clocks)
    return any_order if any_order.passed else result


def _unconfirmed(violation: Violation, reason: str) -> str:
    """Say why a violation of a protocol that reads its clock is only suspected."""
    return (
        f"it is unknown whether {violation.invariant} can be violated (it is if timers expire in "
        f"any order, but {reason}; use lab run)"
    )


def _run_checked(
    searcher: Searcher, bounds: Bounds | None, deepen: bool, walks: int | None, seed: int
) -> str:
    """Run the searches and walks, and check that the nodes share no state. Raises LabError."""
    try:
        incomplete = _run(searcher.start, lambda: _search(searcher, bounds, deepen, walks, seed))
    except LabError:
        searcher.check_shared_state()  # It may be the cause, and is then reported instead.
        if searcher.needs_time:
            return ""
        raise
    searcher.check_shared_state()
    return incomplete


def _without_doubtful_failures(result: Exploration, searcher: Searcher) -> Exploration:
    """If the protocol reads its clock, report an unmet property or a lack of replies as unknown."""
    doubts = [
        *(f"any {function} gets a reply" for function in result.unanswered),
        *(f"sometimes {name} holds" for name in result.unreachable),
        *(f"eventually {name} holds" for name in sorted(searcher.undecided)),
    ]
    machine = searcher.start.machine
    if result.violation or not doubts or isinstance(machine, ModelMachine):
        return result
    driver = machine.driver
    if not (
        searcher.start.subject.is_timed or driver.read_clock or mentions_clock(driver.node_class)
    ):
        return result
    reason = f"it is unknown whether {' and whether '.join(doubts)} (only some timings were tried)"
    return evolve(result, incomplete=reason, unanswered=())


def _validate(
    start: Stepper, bounds: Bounds | None, symmetry: bool, walks: int | None, deepen: bool
) -> None:
    """Raise LabError for too few random walks, or for options that do not apply to a ``Model``."""
    least = 0 if deepen else 1
    if walks is not None and walks < least:
        raise LabError(f"walks must be at least {least}, not {walks}")
    if isinstance(start.machine, ModelMachine):
        if bounds is not None:
            raise LabError(f"{start.subject.name} is a plain model, so it takes no bounds")
        if symmetry and type(start.machine.model).representative is Model.representative:
            raise LabError(f"symmetry needs a method representative(state) in {start.subject.name}")


def _search(
    searcher: Searcher, bounds: Bounds | None, deepen: bool, walks: int | None, seed: int
) -> str:
    """Run the requested searches and random walks; return why they are incomplete, if they are."""
    machine = searcher.start.machine
    first = bounds or STALE_READ
    is_model = isinstance(machine, ModelMachine)
    fixed = (
        set() if isinstance(machine, ModelMachine) else excluded_bounds(machine.driver.node_class)
    )
    if bounds:
        fixed |= {"ordered", "clients"}
    wide = [walk_bounds(first, fixed)]
    if _declares_cas(searcher.start) and not first.functions:
        wide = [evolve(wide[0], functions=_functions(searcher.start))]
    if searcher.start.subject.slow_disks:
        fixed.add("slow_disks")
    elif wide[0].crashes:
        wide.append(evolve(wide[0], slow_disks=True))
    if deepen:
        share = _TIMED_SEARCH_SHARE if searcher.start.subject.is_timed else _SEARCH_SHARE
        searcher.search_share = 1.0 if walks == 0 else share
        if walks is None:
            limit = searcher.deepen(first, fixed, lambda: searcher.walk_a_share(wide, seed))
            walks = sys.maxsize if searcher.stopped else _CONCLUSIVE_WALKS
        else:
            limit = searcher.deepen(first, fixed)
        if not searcher.violation:
            searcher.walk(wide, walks, seed)
        return "" if searcher.served else limit
    if walks:
        searcher.walk([bounds] if bounds or is_model else wide, walks, seed)
        return _SAMPLED if searcher.walks == walks else searcher.stopped
    if bounds or is_model:
        return searcher.search(bounds)
    reason = searcher.search(Bounds())
    if not (reason or searcher.violation):
        progress = searcher.progress
        searcher.search(evolve(STALE_READ, timeouts=1), _STALE_READ_STATES)
        if not searcher.violation:
            searcher.bounds = Bounds()
            searcher.progress = progress
    return reason


def _run(start: Stepper, search: Callable[[], str]) -> str:
    """Run a search, and return why it is incomplete, or "" if it is not.

    Ctrl-C, lack of memory and a liveness property that cannot be decided are returned as such
    reasons, which keeps the results so far. Any other exception becomes a LabError.
    """
    try:
        return search()
    except KeyboardInterrupt:
        return _INTERRUPTED
    except MemoryError:
        return "the machine ran out of memory"
    except UndecidedError as error:
        return str(error)
    except LabError:
        raise
    except USER_ERRORS as error:
        if isinstance(error, TypeError) and "unhashable" in str(error):
            raise LabError(
                f"a state of {start.subject.name} is not hashable ({error}); "
                "use tuples and frozensets"
            ) from error
        raise LabError(describe_error(error)) from error


def _result(searcher: Searcher, incomplete: str, deepen: bool, checks_replies: bool) -> Exploration:
    """Build the ``Exploration`` that reports the result of a search.

    If the bounds were widened step by step and no violation was found, the result describes the
    largest complete search.

    Unanswered requests are reported only after a complete search or enough walks.
    """
    end = searcher.end
    bounds = searcher.bounds
    progress = searcher.progress
    if deepen and searcher.completed and not (end or incomplete):
        bounds, progress = max(searcher.completed.items(), key=lambda item: item[1].states)
    is_conclusive = not end and (not incomplete or searcher.walks >= _CONCLUSIVE_WALKS)
    return Exploration(
        states=progress.states,
        depth=progress.depth,
        incomplete="" if end else incomplete,
        violation=searcher.violation,
        counterexample=end.trace if end else None,
        counterexample_notes=tuple(moment.note for moment in end.moment.path()[1:]) if end else (),
        examples=searcher.examples,
        bounds=bounds,
        exact=searcher.is_exact,
        caveats=(
            *_caveats(searcher.start),
            *_time_caveat(searcher),
            *_timer_caveat(end),
            *_disk_caveat(searcher, deepen),
            *_cas_caveat(searcher),
        ),
        memory_bytes=searcher.progress.memory_bytes,
        completed={bounds: search.states for bounds, search in searcher.completed.items()},
        walks=searcher.walks,
        walk_steps=searcher.walk_steps,
        unanswered=tuple(searcher.unanswered or ()) if checks_replies and is_conclusive else (),
        eventually=tuple(searcher.eventually),
        has_replies=searcher.has_replies,
        found_by_walk=searcher.found_by_walk,
        still_clocks=_still_clocks(searcher),
    )


def _functions(start: Stepper) -> tuple[str, ...]:
    machine = start.machine
    declared = () if isinstance(machine, ModelMachine) else machine.driver.node_class.functions
    return tuple(name for name in ("read", "write", "cas") if name in declared)


def _declares_cas(start: Stepper) -> bool:
    return "cas" in _functions(start)


def _cas_caveat(searcher: Searcher) -> tuple[str, ...]:
    """Return a note for the user if the protocol has compare-and-set, but the search sent none."""
    bounds = searcher.bounds
    if searcher.violation or not (bounds and bounds.requests) or bounds.functions:
        return ()
    if searcher.has_sent_cas or not _declares_cas(searcher.start):
        return ()
    return ("no request was a cas; --function cas includes it",)


def _caveats(start: Stepper) -> tuple[str, ...]:
    """Return notes for the user if the protocol reads the clock or draws random numbers.

    The search tries only some values of either.
    """
    if isinstance(start.machine, ModelMachine):
        return ()
    driver = start.machine.driver
    caveats = []
    if start.subject.is_timed:
        drift = f"drift by up to {100 * (max(DRIFT_RATES) - 1):.0f} %"
        rates = drift if may_drift(driver.node_class) else "do not drift"
        caveats.append(
            f"the protocol reads out.now_s, so timers expire in order, on clocks that {rates}; "
            "only some timings were tried, with the shortest random durations and no clock skew"
        )
    if driver.draws.chose and not issubclass(driver.node_class, RaftTimers):
        caveats.append("the protocol draws from out.random, and only one outcome was tried")
    return tuple(caveats)


def _time_caveat(searcher: Searcher) -> tuple[str, ...]:
    """Return a note for the user if the clocks may never have advanced to a lease's expiry."""
    if searcher.violation or not searcher.has_distant_goal:
        return ()
    return (
        f"time never advanced across more than {EXPIRIES_MAX:,} timer expiries, so a long "
        "lease may not have ended; shorten it by an option, or use lab run",
    )


def _still_clocks(searcher: Searcher) -> str:
    """Say why the clocks stayed at 0 although the protocol reads them, or return ""."""
    has_waited = any(bounds and bounds.timeouts for bounds in searcher.walked_bounds)
    if searcher.violation or searcher.has_advanced:
        return ""
    if searcher.ignores_clock:
        return "the protocol reads out.now_s, which stays 0 in a search of Raft; use lab run"
    if not searcher.start.subject.is_timed or has_waited:
        return ""
    return (
        "the clocks stayed at 0, so no lease ended: time advances only to a timer or a stored "
        "expiry time, and only with --timeouts; --walks also waits for random durations"
    )


def _timer_caveat(end: Stepper | None) -> tuple[str, ...]:
    """Return a note for the user if a counterexample lets a timer expire before an earlier one."""
    if end is None or isinstance(end.machine, ModelMachine) or end.subject.is_timed:
        return ()
    if issubclass(end.machine.driver.node_class, RaftTimers):
        return ()
    timed = with_time(end)
    with suppress(LabError):  # Other random durations may change the run.
        for step in end.trace.steps:
            timed.step(step)
    if not timed.moment.state.breaks_rules:
        return ()
    return (
        "this run ignores the timers' durations; if the protocol relies on them, as a lease does, "
        "read out.now_s in any handler, and the search will respect them",
    )


def _disk_caveat(searcher: Searcher, deepen: bool) -> tuple[str, ...]:
    """Return a note for the user if the search never tested the loss of a disk write in a crash.

    There is no note for a protocol that does not write to disk, or for a search whose fixed bounds
    allow no crash.
    """
    start = searcher.start
    searched: Iterable[Bounds | None] = searcher.completed or [searcher.bounds]
    if isinstance(start.machine, ModelMachine) or not start.machine.driver.has_written:
        return ()
    crashing = [
        bounds for bounds in (*searched, *searcher.walked_bounds) if bounds and bounds.crashes
    ]
    if searcher.violation or start.subject.slow_disks:
        return ()
    if any(bounds.slow_disks for bounds in crashing) or not (crashing or deepen):
        return ()
    return ("every write was synced at once, so no crash lost one; --slow-disks includes that",)
