"""Ends pods for the node's own sake: when memory runs out, and before the machine goes off.

Kubernetes' "Node-pressure Eviction" and "Node Shutdowns". Critical pods are never evicted, and are
the last to be shut down.
"""

import anyio

from kube_actors.api import parse_quantity
from kube_actors.node.lifecycle import CRITICAL, Eviction
from kube_actors.node.pods import NodeContext, PodEntry
from kube_actors.node.serving import UsageMeter

_LOOK_S = 10.0
_ENDED_POLL_S = 0.1
_REPORT_S = 5.0
_SHUTDOWN = "Pod was terminated in response to imminent node shutdown."


class Evictor:
    """One per kubelet; what is wrong with the node it says in the context's ``troubles``."""

    def __init__(self, context: NodeContext, usage: UsageMeter) -> None:
        self._context = context
        self._usage = usage
        self._looks_at = context.clock.now() + _LOOK_S
        self._pressed_until = 0.0

    def relieve(self) -> None:
        """Evict one pod if all together use more memory than the node has; at most every 10 s."""
        context, now = self._context, self._context.clock.now()
        if now < self._looks_at:
            return
        # Heartbeats of the same period come a little early as often as late.
        self._looks_at = now + _LOOK_S * 0.9
        used, capacity = self._usage.memory(), context.config.capacity.get("memory")
        if not used or capacity is None or sum(used.values()) <= parse_quantity(capacity).value():
            if now >= self._pressed_until:
                context.troubles.discard("MemoryPressure")
            return
        context.troubles.add("MemoryPressure")
        self._pressed_until = now + context.config.pressure_transition_s
        pods = self._living(critical=False)
        if pods:
            victim = min(pods, key=lambda entry: _rank(entry, used.get(entry.uid, 0)))
            numbers = (
                f"using {used.get(victim.uid, 0) >> 10}Ki, request is {_requested(victim) >> 10}Ki"
            )
            text = f"The node was low on resource: memory. Pod was {numbers}."
            context.events.record(victim, "Warning", "Evicted", text)
            self._evict(victim, Eviction("Evicted", text, 0.0))

    async def shut_down(self) -> None:
        """End every pod, and return when the API knows it or their time is over."""
        for critical, grace_s in zip(
            (False, True), self._context.config.shutdown_grace_s, strict=True
        ):
            pods = self._living(critical=critical)
            for entry in pods:
                self._evict(entry, Eviction("Terminated", _SHUTDOWN, grace_s))
            with anyio.move_on_after(grace_s + _REPORT_S):
                while pods := [each for each in pods if not each.over or each.wanted or each.busy]:  # noqa: ASYNC110
                    await anyio.sleep(_ENDED_POLL_S)

    def _living(self, *, critical: bool) -> list[PodEntry]:
        return [
            entry
            for entry in self._context.pods.values()
            if entry.share and not entry.over and (entry.priority() >= CRITICAL) == critical
        ]

    def _evict(self, entry: PodEntry, eviction: Eviction) -> None:
        entry.eviction = entry.eviction or eviction
        self._context.queue.look(entry.uid)


def _rank(entry: PodEntry, used: int) -> tuple[bool, int, int]:
    """Who uses more than he asked for goes first, then the least important, then the greediest."""
    excess = used - _requested(entry)
    return excess <= 0, entry.priority(), -excess


def _requested(entry: PodEntry) -> int:
    return entry.share.requests.get("memory", 0) if entry.share else 0
