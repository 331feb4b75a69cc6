"""Writes scheduling results to pods: bindings, evictions and the PodScheduled condition.

After a binding with an unknown outcome, the pod is read until the outcome is known, because its
capacity must not go to another pod meanwhile. Other failed writes are repeated by the pod's next
scheduling attempt.
"""

from collections.abc import Sequence
from enum import Enum
from typing import Any

import anyio

from kube_actors.actor import Actor, ActorError
from kube_actors.api import StatusError
from kube_actors.client import Client, EventRecorder
from kube_actors.scheduler.pods.pod import PodInfo

UNKNOWN_RETRY_S = 0.5
UNSCHEDULABLE, FAILED = "Unschedulable", "SchedulerError"
"""PodScheduled reasons: no node fits (which makes autoscalers add one), or an error occurred."""


class Binding(Enum):
    """Outcome of a binding; ``GONE`` means the pod no longer exists and needs no retry."""

    DONE = "done"
    REFUSED = "refused"
    GONE = "gone"


class PodWriter:
    """Binds pods, evicts preemption victims and reports why pods cannot be scheduled.

    A new one is created each time the scheduler becomes the leader. ``name`` is the scheduler's
    name in the messages of pod conditions.
    """

    def __init__(self, actor: Actor, client: Client, events: EventRecorder, name: str) -> None:
        self._actor = actor
        self._client = client
        self._events = events
        self._name = name
        self._reported: dict[str, tuple[str, str]] = {}

    def forget(self, uid: str) -> None:
        """Forget the last condition written for a pod that no longer needs a node."""
        self._reported.pop(uid, None)

    def record_event(self, pod: PodInfo, type: str, reason: str, message: str) -> None:
        """Record an event about a pod; never waits."""
        reference = {
            "apiVersion": "v1",
            "kind": "Pod",
            "namespace": pod.namespace,
            "name": pod.name,
            "uid": pod.uid,
        }
        self._events.record(reference, type, reason, message)

    async def bind(self, pod: PodInfo, node_name: str) -> Binding:
        """Bind a pod and return the definite outcome; a rejection is reported on the pod."""
        try:
            await self._client.bind(pod.name, node_name, namespace=pod.namespace, uid=pod.uid)
        except StatusError as error:
            if error.code == 404:
                return Binding.GONE
            if error.code < 500:
                # A conflict means the pod is already bound or was replaced.
                if error.code != 409:
                    text = f'running Bind plugin "DefaultBinder": {error.message}'
                    await self.report_failure(pod, text, pod.nominated_node, FAILED)
                return Binding.REFUSED
        except ActorError:
            pass
        else:
            return Binding.DONE
        return await self.outcome(pod, node_name)

    async def outcome(self, pod: PodInfo, node_name: str) -> Binding:
        """Determine the outcome of a binding that got no response or that an extender made."""
        return Binding.DONE if await self._is_bound_to(pod, node_name) else Binding.REFUSED

    async def _is_bound_to(self, pod: PodInfo, node_name: str) -> bool:
        """Check whether the pod is bound to the node, retrying until the API server responds."""
        while True:
            try:
                found = await self._client.get("pods", pod.name, pod.namespace)
            except StatusError as error:
                if error.code == 404:
                    return False
            except ActorError:
                pass
            else:
                same = bool(found["metadata"]["uid"] == pod.uid)
                return same and bool(found["spec"].get("nodeName") == node_name)
            await anyio.sleep(UNKNOWN_RETRY_S * (0.5 + self._actor.random.random()))

    async def evict(self, pod: PodInfo, victims: Sequence[PodInfo]) -> None:
        """Delete the preemption victims of ``pod``, setting DisruptionTarget on each first."""
        for victim in victims:
            condition = {
                "type": "DisruptionTarget",
                "status": "True",
                "observedGeneration": victim.generation,
                "reason": "PreemptionByScheduler",
                "message": f"{self._name}: preempting to accommodate a higher priority pod",
                "lastTransitionTime": self._actor.clock.timestamp(),
            }
            try:
                await self._patch_status(victim, {"conditions": [condition]})
                await self._client.delete("pods", victim.name, victim.namespace, uid=victim.uid)
            except StatusError, ActorError:
                # It went away, or the API is busy: the next try sees what is left.
                continue
            text = f"Preempted by pod {pod.uid} on node {victim.node_name}"
            self.record_event(victim, "Normal", "Preempted", text)

    async def report_failure(
        self, pod: PodInfo, message: str, nominated: str, reason: str = UNSCHEDULABLE
    ) -> bool:
        """Record a FailedScheduling event, and set the PodScheduled condition if it changed.

        ``nominated`` is the nominated node, or "". Returns False if the write failed.
        """
        self.record_event(pod, "Warning", "FailedScheduling", message)
        known = self._reported.get(pod.uid)
        if known == (message, nominated):
            return True
        condition = {
            "type": "PodScheduled",
            "status": "False",
            "observedGeneration": pod.generation,
            "reason": reason,
            "message": message,
        }
        if known is None:
            condition["lastTransitionTime"] = self._actor.clock.timestamp()
        status: dict[str, Any] = {"conditions": [condition]}
        if nominated or pod.nominated_node:
            status["nominatedNodeName"] = nominated or None
        self._reported[pod.uid] = (message, nominated)
        try:
            await self._patch_status(pod, status)
        except StatusError, ActorError:
            # The pod went away, or the API is busy.
            self.forget(pod.uid)
            return False
        return True

    async def _patch_status(self, pod: PodInfo, status: dict[str, Any]) -> None:
        await self._client.patch(
            "pods",
            pod.name,
            {"metadata": {"uid": pod.uid}, "status": status},
            pod.namespace,
            type="strategic",
            subresource="status",
        )
