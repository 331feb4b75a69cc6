"""Writes the chosen volume bindings before a pod is bound to its node.

An existing volume gets a ``claimRef``; a new one is requested by annotating the claim with the
node. Controllers do the binding and provisioning. Both writes are idempotent. The pod stays
assumed on its node until its claims are bound, as in kube-scheduler's PreBind.
"""

from collections.abc import Sequence

import anyio

from kube_actors.actor import ActorError
from kube_actors.api import StatusError
from kube_actors.api.storage import SELECTED_NODE, Claim
from kube_actors.client import Client
from kube_actors.scheduler.cache.snapshot import Snapshot
from kube_actors.scheduler.plugins.volumes import VolumeChoice
from kube_actors.scheduler.pods.pod import PodInfo

BOUND_BY_CONTROLLER = "pv.kubernetes.io/bound-by-controller"
BIND_TIMEOUT_S = 600.0
"""The default of kube-scheduler's ``bindTimeoutSeconds``."""
_POLL_S = 1.0
_CACHE_LAG_S = 5.0
"""A write that the cache does not show after this long is taken to have been undone."""


class VolumeWriter:
    """Writes to the API which volume the scheduler has chosen for each of a pod's claims.

    Until then the volumes are reserved in the scheduler's cache.
    """

    def __init__(self, client: Client, snapshot: Snapshot, writes_max: int) -> None:
        self._slots = anyio.Semaphore(writes_max)
        self._client = client
        self._nodes = snapshot.nodes
        self._storage = snapshot.storage
        self._changes: dict[tuple[str, str], anyio.Event] = {}

    def assume_volumes(self, pod: PodInfo, chosen: Sequence[VolumeChoice], node_name: str) -> None:
        """Reserve the chosen volumes in the cache, and pin the other claims to the node."""
        for choice in chosen:
            key = (choice.claim.namespace, choice.claim.name)
            if choice.volume:
                self._storage.assumed[choice.volume] = key
            else:
                self._storage.selected.setdefault(key, {})[pod.uid] = node_name

    def withdraw(self, pod: PodInfo, chosen: Sequence[VolumeChoice]) -> None:
        """Undo ``assume_volumes``, once the claims are bound or the pod is rejected."""
        for choice in chosen:
            key = (choice.claim.namespace, choice.claim.name)
            if self._storage.assumed.get(choice.volume) == key:
                del self._storage.assumed[choice.volume]
            pods = self._storage.selected.get(key, {})
            if pods.pop(pod.uid, None) and not pods:
                del self._storage.selected[key]

    def claim_changed(self, namespace: str, name: str) -> None:
        """Wake the pods that wait for a claim."""
        if change := self._changes.pop((namespace, name), None):
            change.set()

    async def bind(self, chosen: Sequence[VolumeChoice], node_name: str) -> str:
        """Write the choices and wait until the claims are bound; return "", or why they are not."""
        with anyio.move_on_after(BIND_TIMEOUT_S):
            try:
                for choice in chosen:
                    async with self._slots:
                        if choice.volume:
                            await self._set_claim_ref(choice.volume, choice.claim)
                        elif choice.claim.selected_node != node_name:
                            await self._request_provisioning(choice.claim, node_name)
            except (StatusError, ActorError) as error:
                return str(error) or type(error).__name__
            return await self._wait_until_bound(chosen, node_name)
        return "context deadline exceeded"

    async def _wait_until_bound(self, chosen: Sequence[VolumeChoice], node_name: str) -> str:
        lag_ends_s = anyio.current_time() + _CACHE_LAG_S
        seen: set[str] = set()
        while node := self._nodes.get(node_name):
            pending = None
            for choice in chosen:
                key = (choice.claim.namespace, choice.claim.name)
                claim = self._storage.claims.get(key)
                if claim is None or claim.uid != choice.claim.uid or claim.deleting:
                    return f'PVC "{choice.claim.name}" was deleted'
                if claim.bound and (volume := self._storage.volume_of(claim)):
                    if not volume.reaches(node.info.labels, node_name):
                        return f'the node affinity of PV "{volume.name}" excludes "{node_name}"'
                    continue
                pending = key
                if self._cache_shows_write(choice, claim, node_name):
                    seen.add(claim.name)
                elif claim.name in seen or anyio.current_time() >= lag_ends_s:
                    # A provisioner removes the annotation to ask for another node.
                    step = "binding" if choice.volume else "provisioning"
                    return f'{step} failed for PVC "{claim.name}"'
            if pending is None:
                return ""
            with anyio.move_on_after(_POLL_S):
                await self._changes.setdefault(pending, anyio.Event()).wait()
        return f'node "{node_name}" was deleted'

    def _cache_shows_write(self, choice: VolumeChoice, claim: Claim, node_name: str) -> bool:
        """Check whether the cache shows the write that was made for a choice."""
        if not choice.volume:
            return claim.selected_node == node_name
        volume = self._storage.volumes.get(choice.volume)
        return volume is not None and volume.claimed == (claim.namespace, claim.name, claim.uid)

    async def _set_claim_ref(self, name: str, claim: Claim) -> None:
        volume = self._storage.volumes.get(name)
        if volume is None or volume.claimed == (claim.namespace, claim.name, claim.uid):
            return
        reference = {
            "apiVersion": "v1",
            "kind": "PersistentVolumeClaim",
            "namespace": claim.namespace,
            "name": claim.name,
            "uid": claim.uid,
        }
        # Conditional on the cached revision: the volume may have been bound since.
        metadata = {
            "resourceVersion": volume.revision,
            "annotations": {BOUND_BY_CONTROLLER: "yes"},
        }
        patch = {"metadata": metadata, "spec": {"claimRef": reference}}
        await self._client.patch("persistentvolumes", name, patch)

    async def _request_provisioning(self, claim: Claim, node_name: str) -> None:
        metadata = {"uid": claim.uid, "annotations": {SELECTED_NODE: node_name}}
        await self._client.patch(
            "persistentvolumeclaims", claim.name, {"metadata": metadata}, claim.namespace
        )
