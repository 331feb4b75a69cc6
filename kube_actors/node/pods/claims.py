"""Resolves a pod's PersistentVolumeClaims to directories on this node.

A volume of our own provisioner is a directory of this node's, which outlives the pods that use it;
one that an administrator made is the path that it names.
"""

from pathlib import Path
from typing import Any

from kube_actors.api import Object
from kube_actors.api.storage import LOCAL_PROVISIONER, PROVISIONED_BY
from kube_actors.node.confinement import segment
from kube_actors.node.env import Reference
from kube_actors.node.pods.entry import PodEntry
from kube_actors.node.pods.referenced_objects import ReferencedObjects
from kube_actors.node.volumes import make_volume


class Unclaimed(Exception):
    """A claim has no volume that this node can mount; the text says why."""


def claim_of(pod: Object, volume: dict[str, Any]) -> str:
    """Name the claim behind a volume, "" if there is none."""
    if volume.get("persistentVolumeClaim") is not None:
        return str(volume["persistentVolumeClaim"]["claimName"])
    if volume.get("ephemeral") is not None:
        return f"{pod['metadata']['name']}-{volume['name']}"
    return ""


async def claimed_place(
    entry: PodEntry, claim: str, referenced: ReferencedObjects, root: Path
) -> Path:
    """Find the directory behind a claim; volumes of our own are made below ``root``.

    Raises Unclaimed, ReferencesUnavailable.
    """
    wanted = Reference("PersistentVolumeClaim", claim)
    found = (await referenced.objects(entry, [wanted])).get(wanted)
    if found is None:
        raise Unclaimed(f'persistentvolumeclaim "{claim}" not found')
    name = found["spec"].get("volumeName") or ""
    bound = Reference("PersistentVolume", name)
    volume = (await referenced.objects(entry, [bound])).get(bound) if name else None
    if volume is None:
        raise Unclaimed(f'persistentvolumeclaim "{claim}" is not bound to a volume')
    annotations = volume["metadata"].get("annotations") or {}
    if annotations.get(PROVISIONED_BY) == LOCAL_PROVISIONER:
        place = root / "claims" / segment(name)
        make_volume(place)
        return place
    source = volume["spec"].get("hostPath") or volume["spec"].get("local")
    if source is None:
        raise Unclaimed(f'persistentvolume "{name}" is of a kind that this node cannot mount')
    return Path(source["path"])
