"""Tracks why a pod's readiness endpoint may fail: the pod is stopping, or a backend is down."""

from collections.abc import Collection
from typing import Final

from kube_actors.chaos.plan import READY, ROLLOUTS, Objects, state_of
from kube_actors.cluster.faults import FaultHandle

_GRACEFUL: Final = (*ROLLOUTS, "pod-kill", "drain", "shutdown", "scale-down")
"""The faults that only stop pods. Their whole effect is visible in the pods' states."""


class Disturbances:
    """Tracks a run's faults and unready workloads, to explain a failing readiness endpoint."""

    def __init__(self) -> None:
        self._has_other_fault = False
        self._workloads: set[str] = set()
        self._shutdowns: list[FaultHandle] = []

    def fault_changed(self, handle: FaultHandle) -> None:
        """Update which kinds of fault the run has had, when a fault begins or ends."""
        self._has_other_fault |= handle.fault.name not in _GRACEFUL
        if handle.fault.name == "shutdown" and handle not in self._shutdowns:
            self._shutdowns.append(handle)

    def pods_changed(self, by_workload: Objects) -> None:
        """Note the workloads that have a pod which is not ready."""
        for name in by_workload.keys() - self._workloads:
            if any(state_of(pod).state != READY for pod in by_workload[name]):
                self._workloads.add(name)

    def is_shutting_down(self, node: str) -> bool:
        """Check whether a node is shutting down, which stops its pods without deleting them."""
        return any(handle.active and node in handle.targets for handle in self._shutdowns)

    def may_lack_dependency(self, workloads: Collection[str]) -> bool:
        """Check whether a dependency of ``workloads`` may be down.

        That is so if another workload has had an unready pod, or if any fault did more than stop
        pods gracefully.
        """
        return self._has_other_fault or not self._workloads.issubset(workloads)
