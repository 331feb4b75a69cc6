"""What pauses and network faults do to the probes of scripted pods, which run no code."""

from collections.abc import Callable, Iterable
from typing import Any, Final

from kube_actors.actor import Address, MemoryNetwork
from kube_actors.api import Object
from kube_actors.cluster.faults.handle import FaultHandle

_SYN_RETRY_S: Final = 1.0
_RETRANSMIT_S: Final = 0.2


class ScriptedProbes:
    """The ``ProbeFaults`` of the simulated nodes. ``pod_seen`` extends faults to new pods."""

    def __init__(self, network: MemoryNetwork, pod_seen: Callable[[Object], None]) -> None:
        self._network, self._pod_seen = network, pod_seen
        self.handles: list[FaultHandle] = []

    def follow(self, active: Iterable[FaultHandle]) -> bool:
        """Keep the faults that can fail a probe, and return whether they have changed."""
        before, self.handles = self.handles, list(filter(_can_fail_probes, active))
        return before != self.handles

    def covers(self, pod: Object) -> bool:
        """Test whether a fault may fail a pod's probes."""
        self._pod_seen(pod)
        name = _target_name(pod)
        return any(name in handle.remaining or name in handle.peers for handle in self.handles)

    def times_out(self, pod: Object, action: dict[str, Any], timeout_s: float) -> bool:
        """Send one probe through the faults, and return whether it takes too long."""
        name, node = _target_name(pod), pod["spec"]["nodeName"]
        # The kernel completes a handshake even for a paused process.
        only_connects = "tcpSocket" in action
        pauses = (handle for handle in self.handles if handle.effect.paused)
        if not only_connects and any(name in handle.remaining for handle in pauses):
            return True
        if "exec" in action:
            return False
        ends = Address(f"node/{node}"), Address(f"sandbox/{node}/-/{name.partition('/')[2]}")
        left_s = timeout_s
        for retry_s in (_SYN_RETRY_S,) if only_connects else (_SYN_RETRY_S, _RETRANSMIT_S):
            left_s -= self._round_trip_s(*ends, retry_s, left_s)
        return left_s <= 0

    def _round_trip_s(self, node: Address, pod: Address, retry_s: float, limit_s: float) -> float:
        waited_s = 0.0
        while waited_s < limit_s:
            out_s = self._network.transit_s(node, pod)
            if out_s is not None and (back_s := self._network.transit_s(pod, node)) is not None:
                return waited_s + out_s + back_s
            waited_s, retry_s = waited_s + retry_s, 2 * retry_s
        return waited_s


def _target_name(pod: Object) -> str:
    return f"pod/{pod['metadata']['namespace']}/{pod['metadata']['name']}"


def _can_fail_probes(handle: FaultHandle) -> bool:
    is_relevant = handle.effect.paused or handle.fault.spec.group == "network"
    return is_relevant and any(name.startswith("pod/") for name in handle.targets + handle.peers)
