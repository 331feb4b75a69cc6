"""The order of a search: which test runs next without faults, and which point is next. Pure."""

from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from enum import Enum
from typing import Final

from attrs import Factory, define

from kube_actors.operators.suite.kinds import Kind
from kube_actors.operators.suite.points import Candidate, Promise
from kube_actors.operators.suite.record import FAULTS, WATCH_FAULTS, Point

_WEIGHTS: Final = dict(zip(Promise, (1, 2, 4, 6, 8), strict=True))
"""After its first fault, a kind gets further faults in inverse proportion to this."""
_TESTS_OWN: Final = 4
"""A kind counts as tried this much more often for each request that a test has sent itself."""
_SIMILAR_TO_FINDING: Final = 2
"""A kind whose verb and resource have a finding counts as tried this much more often."""
_LEADS_MAX: Final = 4
"""A fault whose damage no test has noticed comes early in up to this many tests."""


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
        settled: The faults and kinds that need no more runs, because of a finding.
        leads: The faults and kinds after which a test passed, although the operator left a write
            undone, or created an object too many. Another test may notice that.
    """

    def __init__(self, faults: Collection[str]) -> None:
        self._faults = faults
        self.profiles: dict[str, Profile] = {}
        self.settled: set[tuple[str, Kind]] = set()
        self.leads: dict[tuple[str, Kind], Lead] = {}
        self._barren: Counter[str] = Counter()
        self._kinds: set[Kind] = set()

    def add(self, name: str, group: str, profile: Profile) -> None:
        """Add a test that passes without faults."""
        kinds = {each.point.kind for each in profile.candidates if each.promise < Promise.READ}
        self._barren[group] += 2 if not profile.candidates else int(kinds <= self._kinds)
        self._kinds |= kinds
        self.profiles[name] = profile

    def most_novel(self, groups: Sequence[str]) -> int:
        """Choose among the ``groups`` of the tests that have not run, and return an index.

        Groups whose tests have made no new kind of request come last.
        """
        return min(range(len(groups)), key=lambda index: self._barren[groups[index]])

    def points(self) -> Iterator[tuple[str, Profile, Candidate]]:
        """Yield each point with its test, except those at requests that the test sends itself."""
        for name, profile in self.profiles.items():
            for candidate in profile.candidates:
                fault, kind, nth = candidate.point
                if fault in self._faults and (kind, nth) not in profile.own:
                    yield name, profile, candidate

    def best(self, *, only_new: bool = False) -> tuple[str, Point] | None:
        """Return the best point that is untried, and its test.

        With ``only_new``, it is of a promising kind that has had no fault.
        """
        by_kind, by_fault, by_test = Counter[Kind](), Counter[object](), Counter[object]()
        for name, profile in self.profiles.items():
            for fault, kind, _ in profile.tried:
                by_kind[kind] += 1
                by_fault[kind, fault] += 1
                by_test[kind, name] += 1
            for kind, _ in profile.own:
                by_kind[kind] += _TESTS_OWN
        similar = {kind[:2] for _, kind in self.settled}

        def turn(name: str, candidate: Candidate) -> float:
            fault, kind, _ = candidate.point
            lead = self.leads.get((fault, kind))
            if lead and by_fault[kind, fault] < _LEADS_MAX and not by_test[kind, name]:
                return lead.value
            is_low = candidate.promise is Promise.LOW
            tries = by_kind[kind] + _SIMILAR_TO_FINDING * (kind[:2] in similar) + is_low
            return tries * _WEIGHTS[candidate.promise]

        def rank(entry: tuple[str, Profile, Candidate]) -> tuple[float, ...]:
            name, profile, candidate = entry
            fault, kind, _ = candidate.point
            return (
                turn(name, candidate),
                candidate.promise,
                by_fault[kind, fault],
                (WATCH_FAULTS if fault in WATCH_FAULTS else FAULTS).index(fault),
                candidate.is_repaired,
                by_test[kind, name],
                profile.cost_s * (1 if profile.tried else 2),  # A second fault-free run is due.
            )

        untried = (
            (name, profile, candidate)
            for name, profile, candidate in self.points()
            if candidate.point not in profile.tried and candidate.point[:2] not in self.settled
        )
        if not (entry := min(untried, key=rank, default=None)):
            return None
        name, _, candidate = entry
        is_new = turn(name, candidate) <= 0 and candidate.promise < Promise.READ
        return (name, candidate.point) if is_new or not only_new else None
