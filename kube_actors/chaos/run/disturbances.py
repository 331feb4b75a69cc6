"""Tracks what may explain a failing readiness page: a pod that stops, or a backend that is down."""

from collections.abc import Collection
from typing import Final

from kube_actors.chaos.plan import READY, Objects, state_of
from kube_actors.cluster.faults import FaultHandle

_GRACEFUL: Final = ("rollout-restart", "pod-kill", "drain", "shutdown", "scale-down")
"""The faults that only stop pods. Their whole effect is visible in the pods' states."""


class Disturbances:
    """The faults and unready workloads of a run, which may explain a failing readiness page."""

    def __init__(self) -> None:
        self._has_other_fault = False
        self._workloads: set[str] = set()
        self._shutdowns: list[FaultHandle] = []

    def fault_changed(self, handle: FaultHandle) -> None:
        """Note a fault that has begun or ended."""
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

        That is so if anything has happened besides the stopping of these workloads' own pods.
        """
        return self._has_other_fault or not self._workloads.issubset(workloads)
