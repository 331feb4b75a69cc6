"""Finds the Services that go down with another Service, although no fault hit their pods. Pure."""

from collections import Counter
from collections.abc import Sequence
from typing import Final, NamedTuple

from kube_actors.chaos.judge.causes import victims
from kube_actors.chaos.plan import short_name
from kube_actors.chaos.record import Traffic
from kube_actors.chaos.report.phrases import counted
from kube_actors.chaos.report.result import Result
from kube_actors.chaos.report.rows import twins

_OUTAGE_S_MIN: Final = 5.0
"""A shorter outage can hide behind one timeout or retry."""
_SHARE_MIN: Final = 0.5


class Dependency(NamedTuple):
    """The Service ``subject`` was down during outages of the Service ``needs``.

    ``outages`` counts the outages of ``needs``, and ``shared`` those that ``subject`` had too.
    """

    subject: str
    needs: str
    shared: int
    outages: int

    def __str__(self) -> str:
        both = self.subject, self.needs
        subject, needs = (short_name(name, both) for name in both)
        count = f"{self.shared} of {counted(self.outages, 'outage')}"
        if self.shared == self.outages:
            return f"{subject} is down whenever {needs} is ({count})"
        return f"{subject} is sometimes down when {needs} is ({count})"


def find_dependencies(results: Sequence[Result]) -> list[Dependency]:
    """Return each pair of Services in which one went down during an outage of the other."""
    return [pair for pair in _compare_outages(results) if pair.shared]


def untested_stores(results: Sequence[Result]) -> list[Dependency]:
    """Return each (web Service, backend) pair where the Service stayed up without the backend.

    The backend is a server without HTTP, such as a database. The pages that the load fetches may be
    static, and then prove nothing about the loss of that backend.
    """
    visits = {name: visit for result in results for name, visit in result.visits.items()}
    sites = {name for name, visit in visits.items() if visit.pages}
    talking = {
        (subject, needs)
        for result in results
        for subject in sites
        for needs in visits.keys() - sites
        for workload in result.application.services.get(subject, ())
        if {*result.links.get(workload, ())} & {*result.application.services.get(needs, ())}
    }
    pairs = _compare_outages(results)
    return [pair for pair in pairs if not pair.shared and (pair.subject, pair.needs) in talking]


def _compare_outages(results: Sequence[Result]) -> list[Dependency]:
    """Compare the outages of different Services in the runs that had a single fault.

    An outage that two Services share suggests a dependency. It counts only if the fault hit no
    other workload, since that workload could be the cause too.
    """
    shared: Counter[tuple[str, str]] = Counter()
    outages: Counter[tuple[str, str]] = Counter()
    for result in (result for result in results if len(result.hits) == 1):
        hit, hidden = _workloads_hit(result), twins(result)
        measured = {name: each for name, each in result.traffic.items() if name not in hidden}
        for needs, down in measured.items():
            if down.outage_s < _OUTAGE_S_MIN or hit.isdisjoint(down.workloads):
                continue
            for subject, traffic in measured.items():
                if not hit.isdisjoint(traffic.workloads):
                    continue
                if _overlap_s(traffic, *down.worst) < _SHARE_MIN * down.outage_s:
                    outages[subject, needs] += 1
                elif hit <= set(down.workloads):
                    outages[subject, needs] += 1
                    shared[subject, needs] += 1
    return [Dependency(*pair, shared[pair], count) for pair, count in sorted(outages.items())]


def _workloads_hit(result: Result) -> set[str]:
    (hit,) = result.hits
    return {
        name for name in result.pods if name in hit.targets or victims(result.pods, (name,), hit)
    }


def _overlap_s(traffic: Traffic, begin_s: float, end_s: float) -> float:
    return sum(max(0, min(end_s, end) - max(begin_s, begin)) for begin, end in traffic.outages)
