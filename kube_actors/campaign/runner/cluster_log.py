"""The faults that a run injected or skipped, and the errors that the cluster logged meanwhile."""

from typing import Final

from attrs import Factory, define

from kube_actors.cluster.faults import FaultHandle
from kube_actors.faults import Evidence

_ERRORS_MAX: Final = 50


@define
class Injection:
    """An injected fault, with times since the end of the set-up. ``end_s`` is None while active."""

    handle: FaultHandle
    begin_s: float
    end_s: float | None = None


@define
class ClusterLog:
    """What happened to the cluster in one run. A cluster that is reused gets a new log.

    Attributes:
        injections: Every fault of the run, keyed by the id of its fault handle.
        skipped: The schedule's entries that could not be injected, with the reasons.
        errors: The first distinct errors that the cluster's components logged.
    """

    injections: dict[int, Injection] = Factory(dict)
    skipped: list[str] = Factory(list)
    errors: list[str] = Factory(list)

    def track(self, handle: FaultHandle, now_s: float) -> None:
        """Note that a fault has begun or ended."""
        injection = self.injections.setdefault(handle.id, Injection(handle, now_s))
        if not handle.active:
            injection.end_s = now_s

    def shift(self, by_s: float) -> None:
        """Add to the times of the faults so far, because the run's clock is about to restart."""
        for injection in self.injections.values():
            injection.begin_s += by_s
            if injection.end_s is not None:
                injection.end_s += by_s

    def add_error(self, line: str) -> None:
        """Keep a component's error message, unless it is known or the log is full."""
        if len(self.errors) < _ERRORS_MAX and line not in self.errors:
            self.errors.append(line)

    def evidence(self, *checked: str) -> Evidence:
        """Count the injected faults and their targets. ``checked`` names the run's checks."""
        evidence = Evidence(withheld=len(self.skipped), checked=set(checked))
        for injection in self.injections.values():
            handle = injection.handle
            evidence.count(handle.fault.name, handle.targets)
            evidence.affected[handle.unit] += handle.affected
        return evidence
