"""Decides when a cluster is so calm that its Lease renewals need not be written."""

import math
from contextlib import suppress
from typing import Final

import anyio

from kube_actors.actor import Actor, ActorError, Address
from kube_actors.api import StatusError
from kube_actors.client import Client, LazyLeases, Renewal
from kube_actors.cluster.config import ClusterConfig
from kube_actors.cluster.faults import FaultHandle, Faults

SETTLE_S: Final = 60.0
"""The time after a fault in which clients and watches may still be backing off."""
_PARTS: Final = ("store", "apiserver", "controllers", "scheduler")


class Calm:
    """Follows a cluster's faults and links, for its ``leases``. ``actor`` is the embedder's."""

    def __init__(self, config: ClusterConfig, faults: Faults, actor: Actor) -> None:
        masters = range(1, config.masters + 1)
        self._addresses = [Address(f"{part}/{number}") for part in _PARTS for number in masters]
        self._addresses += [Address(f"kubelet/{spec.name}") for spec in config.nodes]
        apiservers = [Address(f"apiserver/{number}") for number in masters]
        self._client = Client(
            actor, apiservers, user="system:apiserver", groups=("system:masters",)
        )
        self._faults, self._links = faults, actor.runtime.links
        self._is_watching = self._was_disturbed = False
        self._from_s = -math.inf
        self.leases = LazyLeases(self._is_calm, self._write)
        faults.listeners.append(self._fault_changed)

    def _fault_changed(self, handle: FaultHandle) -> None:
        # A clock may stay wrong after its fault.
        self._postpone(math.inf if handle.fault.spec.group == "clock" else SETTLE_S)

    def _link_failed(self) -> None:
        self._is_watching, self._was_disturbed = False, True

    def _postpone(self, delay_s: float) -> None:
        self._from_s = max(self._from_s, anyio.current_time() + delay_s)

    def _is_calm(self) -> bool:
        if self._faults.active:
            return False
        if not self._is_watching:
            self._is_watching = self._links.watch(self._addresses, self._link_failed)
            self._postpone(SETTLE_S if self._was_disturbed else 0)
        return self._is_watching and anyio.current_time() >= self._from_s

    async def _write(self, key: tuple[str, str], renewal: Renewal) -> None:
        patch = {
            "metadata": {"resourceVersion": renewal.version},
            "spec": {"renewTime": renewal.timestamp},
        }
        # After a conflict, the stored Lease is newer.
        with suppress(StatusError, ActorError):
            await self._client.patch("leases", key[1], patch, key[0])
