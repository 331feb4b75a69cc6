"""The state of each link of a cluster under the active network faults."""

from collections.abc import Iterable
from functools import lru_cache, partial
from typing import Final

from kube_actors.actor import LinkQuality, MemoryNetwork
from kube_actors.actor.loop import Timer, Timers
from kube_actors.cluster.faults.handle import FaultHandle
from kube_actors.cluster.faults.machines import machine_of, owners
from kube_actors.faults import LinkEnd, covers, link_between

_HEALTH_CHECK_S: Final = 6.0
"""When a load balancer gives up on a silent API server: after three checks, 2 s apart."""
_CAUSES: Final = {
    "cut": "cut",
    "dropped": "drop",
    "delayed": "delay_s",
    "duplicated": "duplicate",
    "reordered": "reorder",
    "corrupted": "corrupt",
}
"""The field of ``LinkQuality`` behind each thing that happens to a message."""


class Links:
    """Keeps a network's links as the active faults say, and counts what each fault affects."""

    def __init__(self, network: MemoryNetwork, timers: Timers) -> None:
        self._network, self._timers = network, timers
        self._health_checks: dict[str, Timer] = {}
        self._active: list[FaultHandle] = []
        self._powered_off: frozenset[str] = frozenset()
        self._causes: dict[tuple[str, str, str], list[FaultHandle]] = {}

    def apply(self, active: list[FaultHandle], powered_off: frozenset[str]) -> None:
        """Set the network faults, and the machines that are silent because they have no power."""
        self._active, self._powered_off, self._causes = active, powered_off, {}
        masters = (name for name in sorted(powered_off) if name.startswith("master/"))
        servers = [name.replace("master", "apiserver") for name in masters]
        for server in self._health_checks.keys() - servers:
            self._health_checks.pop(server).cancel()
        for server in servers:
            if server not in self._health_checks:
                refresh = partial(self._network.set_policy, self._state)
                self._health_checks[server] = self._timers.after(_HEALTH_CHECK_S, refresh)
        self._network.on_effect = self._count
        self._network.set_policy(self._state if active or powered_off else None)

    def _state(self, source: str, target: str) -> tuple[bool, LinkQuality]:
        cut, quality = link_state(self._active, source, target)
        if self._powered_off and not (
            cut or self._is_refusing(source) or self._is_refusing(target)
        ):
            one, other = link_end(source), link_end(target)
            # The test's own client is refused at once, so that it fails over.
            cut = not (one.is_client or other.is_client) and (
                one.names & self._powered_off != other.names & self._powered_off
            )
        return cut, quality

    def _is_refusing(self, address: str) -> bool:
        """Test whether an address is that of an API server that has failed its health checks."""
        return address in self._health_checks and not self._health_checks[address].live

    def _count(self, source: str, target: str, effect: str) -> None:
        if (causes := self._causes.get((source, target, effect))) is None:
            causes = self._causes[source, target, effect] = [
                handle
                for handle in self._active
                if getattr(handle.effect.link, _CAUSES[effect], 0) not in (0, (0, 0))
                and covers(handle, link_end(source), link_end(target))
            ]
        for handle in causes:
            handle.affected += 1


def link_state(active: Iterable[FaultHandle], source: str, target: str) -> tuple[bool, LinkQuality]:
    """Compute the effect of the active network faults on messages from ``source`` to ``target``.

    Returns whether a partition cuts the link, and the link's quality (such as loss and delay).
    """
    return link_between(active, link_end(source), link_end(target))


@lru_cache(maxsize=1024)
def link_end(address: str) -> LinkEnd:
    """Describe the actor or host at ``address`` as one end of a link."""
    return LinkEnd(owners(address), address.startswith("client/"), bool(machine_of(address)))
