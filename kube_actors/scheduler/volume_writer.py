"""Writes the chosen volume bindings before a pod is bound to its node.

An existing volume gets a ``claimRef``; a new one is requested by annotating the claim with the
node. Controllers do the binding and provisioning. Both writes are idempotent.
"""

from collections.abc import Sequence

from kube_actors.actor import ActorError
from kube_actors.api import StatusError
from kube_actors.api.storage import SELECTED_NODE, Claim
from kube_actors.client import Client
from kube_actors.scheduler.cache import Storage
from kube_actors.scheduler.plugins import VolumeChoice

BOUND_BY_CONTROLLER = "pv.kubernetes.io/bound-by-controller"


class VolumeWriter:
    """Writes to the API which volume the scheduler has chosen for each of a pod's claims.

    Until then the volumes are reserved in the scheduler's cache, ``storage``.
    """

    def __init__(self, client: Client, storage: Storage) -> None:
        self._client = client
        self._storage = storage

    def promise(self, chosen: Sequence[VolumeChoice]) -> None:
        """Reserve the chosen volumes in the cache."""
        for choice in chosen:
            if choice.volume:
                claim = choice.claim
                self._storage.promised[choice.volume] = (claim.namespace, claim.name)

    async def write(self, chosen: Sequence[VolumeChoice], node_name: str) -> None:
        """Point each chosen volume at its claim, or ask for one to be provisioned for the node.

        If a write fails, that volume is chosen anew in the pod's next scheduling attempt.
        """
        for choice in chosen:
            try:
                if choice.volume:
                    await self._give(choice.volume, choice.claim)
                elif choice.claim.selected_node != node_name:
                    await self._ask_for_one(choice.claim, node_name)
            except (StatusError, ActorError):
                self._storage.promised.pop(choice.volume, None)

    async def _give(self, name: str, claim: Claim) -> None:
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

    async def _ask_for_one(self, claim: Claim, node_name: str) -> None:
        metadata = {"uid": claim.uid, "annotations": {SELECTED_NODE: node_name}}
        await self._client.patch(
            "persistentvolumeclaims", claim.name, {"metadata": metadata}, claim.namespace
        )
