"""Resolves a pod's PersistentVolumeClaims to directories on this node.

A volume from the built-in provisioner is a directory on this node that outlives its pods. A
manually created volume is a ``hostPath`` or ``local`` path in the node's file system.
"""

from pathlib import Path
from typing import Any

from kube_actors.api import Object, parse_quantity
from kube_actors.api.storage import (
    DISK_PROVISIONERS,
    FUSE_PROVISIONER,
    NODE_PROVISIONERS,
    PROVISIONED_BY,
)
from kube_actors.node.confinement import segment
from kube_actors.node.env import Reference
from kube_actors.node.pods.entry import PodEntry
from kube_actors.node.pods.referenced_objects import ReferencedObjects
from kube_actors.node.runtimes import ProvidesDisks
from kube_actors.node.volumes import make_volume


class ClaimNotMountable(Exception):
    """A PersistentVolumeClaim has no volume that this node can mount."""


def claim_of(pod: Object, volume: dict[str, Any]) -> str:
    """Return the name of a volume's PersistentVolumeClaim, or "" if it has none."""
    if volume.get("persistentVolumeClaim") is not None:
        return str(volume["persistentVolumeClaim"]["claimName"])
    if volume.get("ephemeral") is not None:
        return f"{pod['metadata']['name']}-{volume['name']}"
    return ""


async def claimed_volume(
    entry: PodEntry, claim: str, referenced: ReferencedObjects, root: Path, runtime: object
) -> Path | Object:
    """Return a claim's directory, which is created below ``root``, or its host path's source.

    Raises Unclaimed, ReferencesUnavailable.
    """
    wanted = Reference("PersistentVolumeClaim", claim)
    found = (await referenced.objects(entry, [wanted])).get(wanted)
    if found is None:
        raise ClaimNotMountable(f'persistentvolumeclaim "{claim}" not found')
    name = found["spec"].get("volumeName") or ""
    bound = Reference("PersistentVolume", name)
    volume = (await referenced.objects(entry, [bound])).get(bound) if name else None
    if volume is None:
        raise ClaimNotMountable(f'persistentvolumeclaim "{claim}" is not bound to a volume')
    annotations = volume["metadata"].get("annotations") or {}
    if (provisioner := annotations.get(PROVISIONED_BY, "")) in NODE_PROVISIONERS:
        place = root / "claims" / segment(name)
        make_volume(place)
        if provisioner in DISK_PROVISIONERS:
            await _provide_disk(runtime, place, volume, provisioner)
        return place
    source: Object | None = volume["spec"].get("hostPath") or volume["spec"].get("local")
    if source is None:
        raise ClaimNotMountable(
            f'persistentvolume "{name}" is of a kind that this node cannot mount'
        )
    return source


async def _provide_disk(runtime: object, place: Path, volume: Object, provisioner: str) -> None:
    size_bytes = parse_quantity(volume["spec"]["capacity"]["storage"]).value()
    try:
        if not isinstance(runtime, ProvidesDisks):
            raise OSError("it needs the runtime process or oci")
        await runtime.provide_disk(place, size_bytes, wants_fuse=provisioner == FUSE_PROVISIONER)
    except OSError as error:
        raise ClaimNotMountable(
            f"this node cannot provide a volume of {provisioner}: {error}; "
            'the StorageClass "standard" works everywhere'
        ) from error
