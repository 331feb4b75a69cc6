"""Finds the ConfigMaps, Secrets and keys whose absence keeps a pod from starting. Pure.

It serves simulated containers, which need none of the data. The messages are the kubelet's.
"""

from collections.abc import Iterable, Iterator, Mapping
from typing import Final

from kube_actors.api import Object, containers_of
from kube_actors.node import env, volumes
from kube_actors.node.env import MissingReference, Reference, Sources

_ROOT_CA_CONFIG_MAP: Final = Reference("ConfigMap", "kube-root-ca.crt")
"""Nearly every pod mounts it and every namespace gets it, so it is not worth a request per pod."""


def mounted_volumes(pod: Object) -> list[Object]:
    """Return the volumes that a container uses. The kubelet sets up no others."""
    used = {
        mount["name"]
        for container in containers_of(pod["spec"])
        for field in ("volumeMounts", "volumeDevices")
        for mount in container.get(field) or ()
    }
    return [volume for volume in pod["spec"].get("volumes") or () if volume["name"] in used]


def _volume_sources(pod: Object) -> Iterator[tuple[str, Object, Reference]]:
    """Yield the volume's name, the source and its object, for each mounted ConfigMap or Secret."""
    for volume in mounted_volumes(pod):
        for source in (volume.get("projected") or {}).get("sources") or [volume]:
            if source.get("configMap") or source.get("secret"):
                found = volumes.references(source)
                yield from (
                    (volume["name"], source, each) for each in found if each != _ROOT_CA_CONFIG_MAP
                )


def volume_references(pod: Object) -> list[Reference]:
    """Return the ConfigMaps and Secrets of a pod's mounted volumes."""
    return [reference for _, _, reference in _volume_sources(pod)]


def missing_in_volumes(pod: Object, objects: Mapping[Reference, Object]) -> dict[str, Reference]:
    """Map a message to each object that a mounted volume lacks, or that lacks one of its keys."""
    found = {}
    for name, source, reference in _volume_sources(pod):
        try:
            volumes.contents(pod, source, Sources(objects))
        except (MissingReference, ValueError) as error:
            found[f'MountVolume.SetUp failed for volume "{name}" : {error}'] = reference
    return found


def missing_in_environment(
    pod: Object, container: Object, objects: Mapping[Reference, Object]
) -> dict[str, Reference]:
    """Map a message to each object that a container's variables lack, or that lacks a key."""
    found = {}
    for field in ("envFrom", "env"):
        for source in container.get(field) or ():
            for reference in env.references(alone := {field: [source]}):
                try:
                    env.environment(pod, alone, Sources(objects))
                except MissingReference as error:
                    found[str(error)] = reference
    return found


def missing_references(pod: Object, objects: Iterable[Object]) -> dict[str, Reference]:
    """Map a message to all that a pod lacks, given the cluster's ConfigMaps and Secrets."""
    present = {
        Reference(obj["kind"], obj["metadata"]["name"]): obj
        for obj in objects
        if obj["metadata"]["namespace"] == pod["metadata"]["namespace"]
    }
    found = missing_in_volumes(pod, present)
    for container in containers_of(pod["spec"]):
        found |= missing_in_environment(pod, container, present)
    return found
