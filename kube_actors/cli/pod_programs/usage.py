"""Finds the images that manifests use, and what stands for each."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Any, Literal

from attrs import frozen

from kube_actors.api import SIMULATE_PREFIX, Object
from kube_actors.node.images import Catalogue, Image, PythonImage
from kube_actors.node.images.stock import describe, missing_program

Kind = Literal["python", "program", "server", "tool", "unknown"]
_SCRIPT_ANNOTATIONS = {
    SIMULATE_PREFIX + name
    for name in ("ready-s", "live-s", "stop-s", "run-s", "exit-code", "unhealthy-after-s")
}
"""The annotations that script what a container does."""
_TEMPLATE_PATHS = {
    "Pod": (),
    "CronJob": ("spec", "jobTemplate", "spec", "template"),
    **dict.fromkeys(
        ("DaemonSet", "Deployment", "Job", "ReplicaSet", "ReplicationController", "StatefulSet"),
        ("spec", "template"),
    ),
}


@frozen
class Usage:
    """An image of the manifests.

    Attributes:
        kind: A "python" image or other "program" of the catalogue, a stock "server", a stock
            "tool" such as busybox, or "unknown" if nothing can run.
        runs: What stands for the image. For an unknown one, why nothing does, or "".
        names: The names of its workloads and containers.
        ports: The ports that its containers declare, or else those of their Services.
        has_commands: Whether each of its containers has a command.
    """

    image: str
    kind: Kind
    runs: str = ""
    names: frozenset[str] = frozenset()
    ports: frozenset[int] = frozenset()
    has_commands: bool = False


def field_at(value: Any, *path: str) -> dict[str, Any]:
    """Return the object at a path, or an empty one. The API has not validated the manifests yet."""
    for key in path:
        value = value.get(key) if isinstance(value, dict) else None
    return value if isinstance(value, dict) else {}


def objects_at(value: Mapping[str, Any], key: str) -> list[dict[str, Any]]:
    """Return the objects in the list ``value[key]``, if it is one."""
    found = value.get(key)
    return [each for each in found if isinstance(each, dict)] if isinstance(found, list) else []


def template_of(obj: Object) -> dict[str, Any]:
    """Return a pod or a workload's pod template; for any other kind, an empty object."""
    path = _TEMPLATE_PATHS.get(str(obj.get("kind")))
    return {} if path is None else field_at(obj, *path)


def declared_ports(container: Mapping[str, Any]) -> set[int]:
    """Return the TCP ports in a container's ``ports``."""
    tcp = (p for p in objects_at(container, "ports") if p.get("protocol") in (None, "TCP"))
    return {port for each in tcp if isinstance(port := each.get("containerPort"), int)}


def target_ports(template: Object, objects: Sequence[Object]) -> Iterator[int]:
    """Yield the numbered ports to which Services send a pod's traffic."""
    labels = field_at(template, "metadata", "labels")
    for spec in (field_at(obj, "spec") for obj in objects if obj.get("kind") == "Service"):
        selector = field_at(spec, "selector")
        if selector and all(labels.get(key) == value for key, value in selector.items()):
            ports = (each.get("targetPort", each.get("port")) for each in objects_at(spec, "ports"))
            yield from (port for port in ports if isinstance(port, int))


def survey(objects: Sequence[Object], images: Mapping[str, Image]) -> list[Usage]:
    """Return each image of the objects once, in order. ``images`` are the user's entries."""
    users: dict[str, list[tuple[Object, dict[str, Any]]]] = {}
    for obj, container in containers_in(objects):
        users.setdefault(container["image"], []).append((obj, container))
    return [
        Usage(
            image,
            *_stand_in(image, images),
            frozenset(str(x.get("name")) for o, c in found for x in (field_at(o, "metadata"), c)),
            frozenset(
                port
                for obj, container in found
                for port in declared_ports(container) or target_ports(template_of(obj), objects)
            ),
            all(container.get("command") for _, container in found),
        )
        for image, found in users.items()
    ]


def check_entries(objects: Sequence[Object], images: Mapping[str, Image]) -> None:
    """Raise ValueError for an entry of ``--images`` that stands for none of the objects' images."""
    catalogue = Catalogue().with_images(images)
    names = sorted({container["image"] for _, container in containers_in(objects)})
    used = {catalogue.key_for(name) for name in names}
    for key in images:
        if key not in used:
            raise ValueError(
                f"--images: the manifests do not use the image {key!r}, only "
                f"{', '.join(names) or 'none'}; correct or remove the entry. The images of pods "
                "that an operator creates go into the cluster file (--config)"
            )


def check_scripts(objects: Sequence[Object], running: Collection[str]) -> None:
    """Raise ValueError for a ``simulate`` annotation on a pod whose images are all ``running``."""
    for obj in objects:
        template = template_of(obj)
        images = [
            each.get("image") for each in objects_at(field_at(template, "spec"), "containers")
        ]
        if not images or not all(isinstance(each, str) and each in running for each in images):
            continue
        for key in field_at(template, "metadata", "annotations"):
            if key in _SCRIPT_ANNOTATIONS:
                name = f"{obj['kind'].lower()}/{field_at(obj, 'metadata').get('name', '')}"
                raise ValueError(
                    f"{name}: the annotation {key} has no effect, because a program runs in this "
                    "pod; remove the annotation"
                )


def containers_in(objects: Sequence[Object]) -> Iterator[tuple[Object, dict[str, Any]]]:
    """Yield each container that names an image, with its pod or workload."""
    for obj in objects:
        spec = field_at(template_of(obj), "spec")
        for container in (*objects_at(spec, "initContainers"), *objects_at(spec, "containers")):
            if isinstance(container.get("image"), str) and container["image"]:
                yield obj, container


def _stand_in(image: str, images: Mapping[str, Image]) -> tuple[Kind, str]:
    catalogue = Catalogue().with_images(images)
    if server := catalogue.stock_server(image):
        if program := describe(server):
            return "server", f'the built-in substitute "{server.name}", with {program}'
        return "unknown", missing_program(server)
    if (key := catalogue.key_for(image)) is None:
        return "unknown", ""
    version = catalogue.other_version(image)
    if (entry := images.get(key)) is None:
        return "tool", f'the built-in substitute "{key}", with this machine\'s programs{version}'
    if isinstance(entry, PythonImage):
        return "python", f'the catalogue entry "{key}", Python from {entry.directory}'
    command = (*entry.entrypoint, *entry.arguments)
    what = (
        f"on the built-in substitute for {entry.base}"
        if entry.base
        else "with this machine's programs"
    )
    return (
        "program",
        f'the catalogue entry "{key}", {f"{command[0]} " if command else ""}{what}{version}',
    )
