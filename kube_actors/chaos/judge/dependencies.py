"""Finds the Services that go down with another Service, although no fault hit their pods."""

from collections import Counter
from collections.abc import Sequence
from typing import Final, NamedTuple

from kube_actors.chaos.judge.causes.losses import victims
from kube_actors.chaos.record import Record, Traffic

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


def find_dependencies(records: Sequence[Record]) -> list[Dependency]:
    """Return each pair of Services in which one went down during an outage of the other."""
    return [pair for pair in _compare_outages(records) if pair.shared]


def untested_stores(records: Sequence[Record]) -> list[Dependency]:
    """Return each (web Service, backend) pair where the Service stayed up without the backend.

    The backend is a server without HTTP, such as a database. The pages that the load fetches may be
    static, and then prove nothing about the loss of that backend.
    """
    visits = {name: visit for record in records for name, visit in record.visits.items()}
    sites = {name for name, visit in visits.items() if visit.pages}
    talking = {
        (subject, needs)
        for record in records
        for subject in sites
        for needs in visits.keys() - sites
        for workload in record.application.services.get(subject, ())
        if {*record.links.get(workload, ())} & {*record.application.services.get(needs, ())}
    }
    pairs = _compare_outages(records)
    return [pair for pair in pairs if not pair.shared and (pair.subject, pair.needs) in talking]


def _compare_outages(records: Sequence[Record]) -> list[Dependency]:
    """Compare the outages of different Services in the runs that had a single fault.

    An outage that two Services share suggests a dependency. It counts only if the fault hit no
    other workload, since that workload could be the cause too.
    """
    shared: Counter[tuple[str, str]] = Counter()
    outages: Counter[tuple[str, str]] = Counter()
    for record in (record for record in records if len(record.hits) == 1):
        hit, hidden = _workloads_hit(record), twins(record)
        measured = {
            name: each for name, each in record.judged_traffic.items() if name not in hidden
        }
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


def _workloads_hit(record: Record) -> set[str]:
    (hit,) = record.hits
    return {
        name for name in record.pods if name in hit.targets or victims(record.pods, (name,), hit)
    }


def _overlap_s(traffic: Traffic, begin_s: float, end_s: float) -> float:
    return sum(max(0, min(end_s, end) - max(begin_s, begin)) for begin, end in traffic.outages)


def twins(record: Record) -> dict[str, str]:
    """Map each headless Service that need not be reported to the normal Service that covers it.

    The normal Service has the same pods, and its outage is at most a second shorter.
    """
    app, found = record.application, dict[str, str]()
    services = {name: each for name, each in record.judged_traffic.items() if app.spec_of(name)}
    headless = {name for name in services if app.spec_of(name).get("clusterIP") == "None"}
    for name in sorted(headless):
        one = services[name]
        for twin in sorted(services.keys() - headless):
            other = services[twin]
            is_alike = (one.workloads, one.endpoints) == (other.workloads, other.endpoints)
            if is_alike and one.outage_s <= other.outage_s + 1:
                found.setdefault(name, twin)
    return found
