"""Finds the ConfigMaps, Secrets and keys whose absence keeps a pod from starting. Pure.

It serves simulated containers, which need none of the data. The messages are the kubelet's.
"""

from collections.abc import Iterable, Iterator, Mapping

from kube_actors.api import Object, containers_of
from kube_actors.node import env, volumes
from kube_actors.node.env import MissingReference, Reference, Sources


def mounted_volumes(pod: Object) -> list[Object]:
    """Return the volumes that a container uses. The kubelet sets up no others."""
    used = {
        mount["name"]
        for container in containers_of(pod["spec"])
        for field in ("volumeMounts", "volumeDevices")
        for mount in container.get(field) or ()
    }
    return [volume for volume in pod["spec"].get("volumes") or () if volume["name"] in used]


def volume_references(pod: Object) -> list[Reference]:
    """Return the ConfigMaps and Secrets of a pod's mounted volumes."""
    return [found for volume in mounted_volumes(pod) for found in volumes.references(volume)]


def missing_in_volumes(pod: Object, objects: Mapping[Reference, Object]) -> Iterator[str]:
    """Yield a message for each source of a mounted volume that lacks its object or a key."""
    for volume in mounted_volumes(pod):
        for source in (volume.get("projected") or {}).get("sources") or [volume]:
            if not (source.get("configMap") or source.get("secret")):
                continue
            try:
                volumes.contents(pod, source, Sources(objects))
            except (MissingReference, ValueError) as error:
                yield f'MountVolume.SetUp failed for volume "{volume["name"]}" : {error}'


def missing_in_environment(
    pod: Object, container: Object, objects: Mapping[Reference, Object]
) -> Iterator[str]:
    """Yield a message for each source of a container's variables that lacks its object or key."""
    for field in ("envFrom", "env"):
        for source in container.get(field) or ():
            if env.references(alone := {field: [source]}):
                try:
                    env.environment(pod, alone, Sources(objects))
                except MissingReference as error:
                    yield str(error)


def missing_references(pod: Object, objects: Iterable[Object]) -> list[str]:
    """Return a message for all that a pod lacks, given the cluster's ConfigMaps and Secrets."""
    present = {
        Reference(obj["kind"], obj["metadata"]["name"]): obj
        for obj in objects
        if obj["metadata"]["namespace"] == pod["metadata"]["namespace"]
    }
    found = [*missing_in_volumes(pod, present)]
    for container in containers_of(pod["spec"]):
        found += missing_in_environment(pod, container, present)
    return list(dict.fromkeys(found))
