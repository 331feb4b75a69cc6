"""Writes device allocations and reservations to ResourceClaims before a pod is bound.

A write with an unknown outcome is re-read and retried until the outcome is known, because its
devices must not be allocated to another claim meanwhile. Each write is conditional on the claim as
it was read.
"""

from collections.abc import Callable
from contextlib import suppress

import anyio

from kube_actors.actor import ActorError
from kube_actors.api import DEVICE_FINALIZER, Object, StatusError
from kube_actors.client import Client
from kube_actors.scheduler.devices.inventory import Inventory
from kube_actors.scheduler.devices.records import DeviceClaim, project_claim
from kube_actors.scheduler.plugins.dynamic_resources import DeviceChoice
from kube_actors.scheduler.pods.pod import PodInfo

_RETRY_S = 0.5
_CONFLICT, _BUSY, _UNKNOWN = 409, 429, 500


class DeviceWriter:
    """Writes the devices chosen for a pod to the status of its ResourceClaims.

    The devices count as taken in ``inventory`` until the write ends. Then the callback ``changed``
    gets the claim's (namespace, name), and True if the write failed and the devices are free again.
    """

    def __init__(
        self, client: Client, inventory: Inventory, changed: Callable[[tuple[str, str], bool], None]
    ) -> None:
        self._client = client
        self._inventory = inventory
        self._changed = changed

    def assume_allocation(self, chosen: DeviceChoice) -> None:
        """Mark the chosen devices as taken in the cache, until ``reserve`` has written them."""
        for claim, allocation in chosen:
            if claim.allocation is None:
                self._inventory.assume_allocation(claim.key, allocation)

    def withdraw(self, chosen: DeviceChoice) -> None:
        """Undo ``assume_allocation`` for a pod that was rejected before ``reserve``."""
        for claim, _ in chosen:
            if claim.allocation is None:
                self._inventory.withdraw(claim.key)
                self._changed(claim.key, True)

    async def reserve(self, pod: PodInfo, chosen: DeviceChoice) -> bool:
        """Allocate every claim and reserve it for the pod; return whether all succeeded."""
        done = True
        for claim, allocation in chosen:
            written = await self._write_with_retries(pod, claim, allocation) if done else None
            done = written is not None
            if written is not None and claim.key in self._inventory.claims:
                self._inventory.set_claim(claim.key, project_claim(written))
            if claim.allocation is None:
                self._inventory.withdraw(claim.key)
                self._changed(claim.key, not done)
        return done

    async def _write_with_retries(
        self, pod: PodInfo, claim: DeviceClaim, allocation: Object
    ) -> Object | None:
        while True:
            try:
                return await self._write(pod, claim, allocation)
            except StatusError as error:
                if error.code < _UNKNOWN and error.code not in (_CONFLICT, _BUSY):
                    return None
            except ActorError:
                pass
            await anyio.sleep(_RETRY_S * self._client.actor.random.random())

    async def _write(self, pod: PodInfo, claim: DeviceClaim, allocation: Object) -> Object | None:
        found = await self._client.get("resourceclaims", claim.key[1], pod.namespace)
        meta, status = found["metadata"], found["status"]
        if meta["uid"] != claim.uid or status.get("allocation") not in (
            claim.allocation,
            allocation,
        ):
            return None
        consumers, finalizers = status.get("reservedFor", []), meta.get("finalizers", [])
        if any(each["uid"] == pod.uid for each in consumers):
            return found
        if claim.allocation is None and DEVICE_FINALIZER not in finalizers:
            meta["finalizers"] = [*finalizers, DEVICE_FINALIZER]
            found = await self._client.update(found)
        consumers.append({"resource": "pods", "name": pod.name, "uid": pod.uid})
        status |= {"allocation": allocation, "reservedFor": consumers}
        return await self._client.update_status({**found, "status": status})

    async def release(self, pod: PodInfo) -> None:
        """Deallocate claims reserved only for an unschedulable pod, so it can try other nodes."""
        for name, _ in pod.devices:
            claim = self._inventory.claims.get((pod.namespace, name))
            if claim is None or claim.terms is None or claim.consumers != (pod.uid,):
                continue
            patch = {"metadata": {"resourceVersion": str(claim.revision)}, "status": None}
            with suppress(StatusError, ActorError):
                # The pod cache may not yet show a binding made by the previous leader.
                if (
                    "nodeName"
                    not in (await self._client.get("pods", pod.name, pod.namespace))["spec"]
                ):
                    await self._client.patch(
                        "resourceclaims", name, patch, pod.namespace, subresource="status"
                    )
