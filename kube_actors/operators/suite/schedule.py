"""The order of a search: which fault comes next, at which request of which test. Pure."""

from collections import Counter
from collections.abc import Collection, Iterator
from enum import Enum
from typing import Final, NamedTuple
from zlib import crc32

from attrs import Factory, define

from kube_actors.operators.suite.kinds import Kind
from kube_actors.operators.suite.points import Candidate, Promise
from kube_actors.operators.suite.record import FAULTS, LIFECYCLE_FAULTS, WATCH_FAULTS, Point

_WEIGHTS: Final = dict(zip(Promise, (1, 2, 4, 6, 8), strict=True))
"""After its first fault, a kind gets further faults in inverse proportion to this."""
_TESTS_OWN: Final = 4
"""A kind counts as tried this much more often for each request that a test has sent itself."""
_SIMILAR_TO_FINDING: Final = 2
"""A kind whose verb and resource have a finding counts as tried this much more often."""
_LEADS_MAX: Final = 4
"""A fault whose damage no test has noticed comes early in up to this many tests."""


class Shard(NamedTuple):
    """One of ``total`` machines that share a search. ``number`` counts from 1."""

    number: int = 1
    total: int = 1

    def has(self, work: object) -> bool:
        """Check whether this shard must try a fault. All shards hash ``work`` alike."""
        return self.total == 1 or crc32(ascii(work).encode()) % self.total == self.number - 1


class Lead(Enum):
    """What a fault did without failing its test. The value is the fault's turn in other tests."""

    SURPLUS = -1.0
    """An object too many is rare, so the fault comes again at once."""
    NO_RETRY = 0.5
    """The test may merely have ended before the retry, so the fault follows the first round."""


@define
class Profile:
    """What a fault-free run has shown of a test, and what has been tried in that test.

    Attributes:
        cost_s: The real seconds of a run.
        tried: The points that need no further run. A run may have failed to reach some of them.
        own: The kinds and numbers of the requests that the test sends itself.
    """

    cost_s: float
    has_kubeconfig: bool
    candidates: list[Candidate]
    tried: set[Point] = Factory(set)
    own: set[tuple[Kind, int]] = Factory(set)


class Schedule:
    """Tries each kind of request once, in its cheapest test, before any kind twice.

    Attributes:
        profiles: By the test's name.
        senders: For each kind of request that is known, whether the operator seems to send it.
        settled: The faults and kinds that need no more runs, because of a finding.
        leads: The faults and kinds after which a test passed, although the operator left a write
            undone, or created an object too many. Another test may notice that.
    """

    def __init__(self, faults: Collection[str], shard: Shard) -> None:
        self._faults, self._shard = faults, shard
        self.profiles: dict[str, Profile] = {}
        self.senders: dict[Kind, bool | None] = {}
        self.settled: set[tuple[str, Kind]] = set()
        self.leads: dict[tuple[str, Kind], Lead] = {}

    def points(self) -> Iterator[tuple[str, Profile, Candidate]]:
        """Yield each point with its test, except those at requests that the test sends itself."""
        for name, profile in self.profiles.items():
            for candidate in profile.candidates:
                fault, kind, nth = candidate.point
                is_own = (kind, nth) in profile.own and fault not in LIFECYCLE_FAULTS
                if fault in self._faults and not is_own and self._shard.has((fault, *kind)):
                    yield name, profile, candidate

    def _promise(self, candidate: Candidate) -> Promise:
        fault, kind, _ = candidate.point
        if fault in LIFECYCLE_FAULTS or self.senders.get(kind) is None:
            return candidate.promise
        if not self.senders[kind]:
            return Promise.LOW
        return Promise.HIGH if candidate.promise is Promise.WRITE else candidate.promise

    def best(self) -> tuple[str, Point] | None:
        """Return the best point that is untried, and its test."""
        by_site, by_fault, by_test = Counter[object](), Counter[object](), Counter[object]()
        for name, profile in self.profiles.items():
            for candidate in (each for each in profile.candidates if each.point in profile.tried):
                fault, kind, _ = candidate.point
                by_site[_site(candidate)] += 1
                by_fault[kind, fault] += 1
                by_test[kind, name] += 1
            for kind, _ in profile.own:
                by_site[kind] += _TESTS_OWN
        similar = {kind[:2] for _, kind in self.settled}

        def turn(name: str, candidate: Candidate, promise: Promise) -> float:
            fault, kind, _ = candidate.point
            lead = self.leads.get((fault, kind))
            if lead and by_fault[kind, fault] < _LEADS_MAX and not by_test[kind, name]:
                return lead.value
            tries = by_site[_site(candidate)] + _SIMILAR_TO_FINDING * (kind[:2] in similar)
            if promise is Promise.LOW:
                tries += _TESTS_OWN if self.senders.get(kind) is False else 1
            return tries * _WEIGHTS[promise]

        def rank(entry: tuple[str, Profile, Candidate]) -> tuple[float, ...]:
            name, profile, candidate = entry
            fault, kind, _ = candidate.point
            promise = self._promise(candidate)
            return (
                turn(name, candidate, promise),
                promise,
                by_fault[kind, fault],
                (WATCH_FAULTS if fault in WATCH_FAULTS else FAULTS).index(fault),
                candidate.is_repaired,
                by_test[kind, name],
                profile.cost_s,
            )

        untried = (
            (name, profile, candidate)
            for name, profile, candidate in self.points()
            if candidate.point not in profile.tried and candidate.point[:2] not in self.settled
        )
        entry = min(untried, key=rank, default=None)
        return entry and (entry[0], entry[2].point)


def _site(candidate: Candidate) -> object:
    """Return the key by which tries are counted: a kind of request, or a state of dependents."""
    fault, kind, _ = candidate.point
    return (fault, kind, candidate.variant) if fault in LIFECYCLE_FAULTS else kind
