"""Decides when a cluster is so calm that its Lease renewals need not be written."""

import math
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import Final

import anyio

from kube_actors.actor import Actor, ActorError, Address
from kube_actors.api import StatusError
from kube_actors.client import Client, LazyLeases, Renewal
from kube_actors.cluster.config.cluster import ClusterConfig
from kube_actors.cluster.faults import FaultHandle, Faults

SETTLE_S: Final = 60.0
"""The time after a fault in which clients and watches may still be backing off."""
_PARTS: Final = ("store", "apiserver", "controllers", "scheduler")


class _Undisturbed:
    """Tells if some actors have had reliable links, and no fault that ``concerns`` them, lately."""

    def __init__(
        self,
        addresses: Sequence[Address],
        concerns: Callable[[FaultHandle], bool],
        faults: Faults,
        actor: Actor,
    ) -> None:
        self._addresses, self._concerns = addresses, concerns
        self._faults, self._links = faults, actor.runtime.links
        self._is_watching = self._was_disturbed = False
        self._from_s = -math.inf
        faults.listeners.append(self._fault_changed)

    def __call__(self) -> bool:
        if any(map(self._concerns, self._faults.active)):
            return False
        if not self._is_watching:
            self._is_watching = self._links.watch(self._addresses, self._link_failed)
            self._postpone(SETTLE_S if self._was_disturbed else 0)
        return self._is_watching and anyio.current_time() >= self._from_s

    def _fault_changed(self, handle: FaultHandle) -> None:
        if self._concerns(handle):  # A clock may stay wrong after its fault.
            self._postpone(math.inf if handle.fault.spec.group == "clock" else SETTLE_S)

    def _link_failed(self) -> None:
        self._is_watching, self._was_disturbed = False, True

    def _postpone(self, delay_s: float) -> None:
        self._from_s = max(self._from_s, anyio.current_time() + delay_s)


class Calm:
    """Follows a cluster's faults and links, for its ``leases``. ``actor`` is the embedder's."""

    def __init__(self, config: ClusterConfig, faults: Faults, actor: Actor) -> None:
        numbers = range(1, config.masters + 1)
        masters = [Address(f"{part}/{number}") for part in _PARTS for number in numbers]
        kubelets = [Address(f"kubelet/{spec.name}") for spec in config.nodes]
        apiservers = [Address(f"apiserver/{number}") for number in numbers]
        self._client = Client(
            actor, apiservers, user="system:apiserver", groups=("system:masters",)
        )
        self.leases = LazyLeases(
            _Undisturbed(masters + kubelets, lambda handle: True, faults, actor),
            self._write,
            _Undisturbed(masters, lambda handle: not handle.spares_masters, faults, actor),
        )

    async def _write(self, key: tuple[str, str], renewal: Renewal) -> None:
        patch = {
            "metadata": {"resourceVersion": renewal.version},
            "spec": {"renewTime": renewal.timestamp},
        }
        # After a conflict, the stored Lease is newer.
        with suppress(StatusError, ActorError):
            await self._client.patch("leases", key[1], patch, key[0])
