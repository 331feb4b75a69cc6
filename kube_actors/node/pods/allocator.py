"""Allocation manager: admits pods, resizes them in place and releases their resources.

The Node is reread before a pod is rejected: the scheduler may have seen newer labels, taints or
resources.
"""

import math
from collections import Counter

from kube_actors.actor import ActorError
from kube_actors.api import (
    Object,
    StatusError,
    Taint,
    allocated_spec,
    quality_of_service,
    repelled,
    resources_by_name,
    tolerations_of,
    with_resources,
)
from kube_actors.node.lifecycle.actions import TERMINAL
from kube_actors.node.lifecycle.admission import (
    NodeAllocation,
    NodeInfo,
    PodAllocation,
    allocation_of,
    check_node_constraints,
    node_info_of,
)
from kube_actors.node.lifecycle.observation import Eviction, Rejection, Resize
from kube_actors.node.lifecycle.preemption import (
    SYSTEM_CRITICAL_PRIORITY,
    PreemptionCandidate,
    pods_to_preempt,
)
from kube_actors.node.pods.context import NodeContext
from kube_actors.node.pods.entry import PodEntry
from kube_actors.node.pods.resizer import resize_message

_PRESSURE = Taint("node.kubernetes.io/memory-pressure", "", "NoSchedule")
_PREEMPTED = "Preempted in order to admit critical pod"


class Allocator:
    """Admits pods to a node, and tracks the resources that are allocated to them.

    ``node_info`` holds the Node's labels, taints and allocatable resources; the kubelet keeps it up
    to date.
    """

    def __init__(self, context: NodeContext) -> None:
        self._context = context
        self._node_allocation = NodeAllocation()
        self._deferred: dict[str, None] = {}
        self.node_info = NodeInfo(context.config.node_name, {}, (), {})

    def accept(self, entry: PodEntry, pod: Object) -> None:
        """Allocate the node's resources to a pod that the kubelet sees for the first time.

        A new pod gets them only if it fits. One that has already started is not checked.
        """
        status = pod.get("status") or {}
        begun = status.get("containerStatuses") or self._context.runtime.sandbox(entry.uid)
        if status.get("phase") in TERMINAL:
            entry.finished = True
        elif begun or "deletionTimestamp" in pod["metadata"]:
            self._allocate(entry, allocation_of(allocated_spec(pod)))
        else:
            self._admit(entry, pod)

    async def finish_admission(self, entry: PodEntry) -> bool:
        """Admit or reject a pod that is still undecided, and return whether it is decided now.

        Returns False if the Node cannot be read, or while other pods are being evicted to make
        room.
        """
        if entry.allocation or entry.rejection or entry.finished or entry.gone:
            return True
        try:
            self.node_info = node_info_of(
                await self._context.client.get("nodes", self.node_info.name)
            )
        except StatusError, ActorError:
            return False
        refused = self._admit(entry, entry.object())
        if refused is not None and refused.reason.startswith("OutOf") and self._preempt_for(entry):
            self._deferred[entry.uid] = None
            return False
        entry.rejection = refused
        if refused is not None:
            self._context.events.record(entry, "Warning", refused.reason, refused.message)
        return True

    def _preempt_for(self, entry: PodEntry) -> bool:
        """Evict lower-priority pods to fit a critical pod; return whether it will then fit."""
        pod, priority = entry.object(), entry.priority()
        allocation, is_terminating = (
            allocation_of(pod["spec"]),
            "deletionTimestamp" in pod["metadata"],
        )
        if (
            priority < SYSTEM_CRITICAL_PRIORITY
            or is_terminating
            or self._node_allocation.has_taken_ports(allocation)
        ):
            return False
        context = self._context
        lacking, candidates = (
            Counter(self._node_allocation.shortfall(allocation, self.node_info)),
            [],
        )
        for other in context.pods.values():
            if other.allocation is None or other.finished:
                continue
            if other.eviction is not None:
                lacking.subtract(other.allocation.requests)
            elif other.priority() < priority:
                quality = quality_of_service(other.object())
                candidates.append(
                    PreemptionCandidate(other.uid, quality, other.allocation.requests)
                )
        chosen = pods_to_preempt(+lacking, candidates)
        for candidate in chosen:
            victim = context.pods[candidate.uid]
            victim.eviction = Eviction("Preempting", _PREEMPTED, math.inf)
            context.events.record(victim, "Warning", "Preempting", _PREEMPTED)
            context.queue.enqueue(victim.uid)
        return bool(chosen) or not +lacking

    def _admit(self, entry: PodEntry, pod: Object) -> Rejection | None:
        allocation = allocation_of(pod["spec"])
        refused = (
            self._check_node_conditions(pod)
            or check_node_constraints(pod, self.node_info)
            or self._node_allocation.check_fit(allocation, self.node_info)
        )
        if refused is None:
            self._allocate(entry, allocation)
        return refused

    def _check_node_conditions(self, pod: Object) -> Rejection | None:
        unhealthy_conditions = self._context.unhealthy_conditions
        if "Ready" in unhealthy_conditions:
            return Rejection("NodeShutdown", "Pod was rejected as the node is shutting down.")
        if not unhealthy_conditions or pod["spec"].get("priority", 0) >= SYSTEM_CRITICAL_PRIORITY:
            return None
        if unhealthy_conditions == {"MemoryPressure"} and not (
            quality_of_service(pod) == "BestEffort"
            and repelled(tolerations_of(pod["spec"]), (_PRESSURE,))
        ):
            return None
        return Rejection(
            "Evicted", f"The node had condition: [{' '.join(sorted(unhealthy_conditions))}]. "
        )

    def _allocate(self, entry: PodEntry, allocation: PodAllocation) -> None:
        entry.allocation = allocation
        self._node_allocation.allocate(allocation)

    def allocated(self, entry: PodEntry, pod: Object) -> Object:
        """Admit an in-place resize of a pod if it fits on the node.

        Returns the pod with the resources that are actually allocated to it, which are the old ones
        while the resize is pending.
        """
        held, before, spec = entry.allocation, entry.resize_rejection, pod["spec"]
        entry.resize_rejection = None
        if held is None or held.resources == resources_by_name(spec):
            return pod
        if not entry.finished:
            wanted, record = allocation_of(spec), self._context.events.record
            entry.resize_rejection = refused = self._node_allocation.resize(
                held, wanted, self.node_info
            )
            if refused is None:
                entry.allocation = wanted
                entry.resize = Resize(pod["metadata"].get("generation", 1))
                text = resize_message("started", pod, entry.resize)
                record(entry, "Normal", "ResizeStarted", text)
                self._retry_deferred()
                return pod
            self._deferred[entry.uid] = None
            if before is None or before.reason != refused.reason:
                record(entry, "Warning", f"Resize{refused.reason}", refused.message)
        return {**pod, "spec": with_resources(spec, held.resources)}

    def release(self, entry: PodEntry) -> None:
        """Release the resources of a finished or deleted pod, as the scheduler does."""
        if not entry.finished and entry.allocation is not None:
            self._node_allocation.release(entry.allocation)
            self._retry_deferred()
        entry.finished = True

    def _retry_deferred(self) -> None:
        for uid in self._deferred:
            self._context.queue.enqueue(uid)
        self._deferred.clear()
