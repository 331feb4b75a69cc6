"""Keeps the pods of a chaos test from writing to the machine's directories."""

import os
from collections.abc import Iterator, Sequence
from copy import deepcopy
from typing import Any

from kube_actors.api import Object
from kube_actors.cli.pod_programs.usage import field_at, objects_at, template_of
from kube_actors.node import OWN_HOST_PATHS


def own_host_paths(objects: Sequence[Object]) -> list[Object]:
    """Return the objects with their host paths moved into each node's own directory.

    A pod keeps the machine's files and sockets, and the directories that it only reads.
    """
    moved = [deepcopy(obj) for obj in objects]
    for source, is_written in (found for obj in moved for found in _sources(obj)):
        path = source.get("path")
        if not (isinstance(path, str) and path.startswith("/")):
            continue
        if path.startswith(f"{OWN_HOST_PATHS}/") and ".." not in path.split("/"):
            continue
        if not os.path.exists(path) or (is_written and os.path.isdir(path)):
            source["path"] = OWN_HOST_PATHS + path
    return moved


def _sources(obj: Object) -> Iterator[tuple[dict[str, Any], bool]]:
    """Yield each object with a host's ``path``, and whether a container may write there."""
    if obj.get("kind") == "PersistentVolume":
        yield field_at(obj, "spec", "hostPath") or field_at(obj, "spec", "local"), True
    spec = field_at(template_of(obj), "spec")
    containers = (*objects_at(spec, "initContainers"), *objects_at(spec, "containers"))
    mounts = (mount for each in containers for mount in objects_at(each, "volumeMounts"))
    written = [mount.get("name") for mount in mounts if not mount.get("readOnly")]
    for volume in objects_at(spec, "volumes"):
        yield field_at(volume, "hostPath"), volume.get("name") in written
