"""Validation of a container's volume mounts, block devices and subpaths."""

from collections.abc import Mapping

from kube_actors.api.causes import Cause, Causes, Tree
from kube_actors.api.validation.numbers import each_at, one_of, repeated, required

Volumes = Mapping[str, Tree]
"""The valid volumes of a pod by their names."""

_PROPAGATIONS = ("Bidirectional", "HostToContainer", "None")


def mounts(container: Tree, path: str, volumes: Volumes) -> Causes:
    """Validate a container's ``volumeMounts`` (``ValidateVolumeMounts``).

    ``path`` is the field path of that list, and ``volumes`` holds the pod's volumes by name.
    """
    privileged = (container.get("securityContext") or {}).get("privileged")
    paths: set[str] = set()
    for index, mount in enumerate(container["volumeMounts"]):
        here = f"{path}[{index}]"
        name, target = mount.get("name") or "", mount.get("mountPath")
        if not name:
            yield Cause.required(f"{here}.name")
        if not target:
            yield Cause.required(f"{here}.mountPath")
        if name not in volumes:
            yield Cause.not_found(f"{here}.name", name)
        if target in paths:
            yield Cause.invalid(f"{here}.mountPath", target, "must be unique")
        paths.add(target or "")
        if mount.get("subPath") and mount.get("subPathExpr"):
            detail = "subPathExpr and subPath are mutually exclusive"
            yield Cause.invalid(f"{here}.subPathExpr", mount["subPathExpr"], detail)
        # Kubernetes reports the following errors without the mount's index.
        for key in ("subPath", "subPathExpr"):
            if mount.get(key):
                yield from relative_path(mount[key], f"{path}.{key}")
        yield from one_of(mount, "mountPropagation", path, _PROPAGATIONS)
        if mount.get("mountPropagation") == "Bidirectional" and not privileged:
            detail = "Bidirectional mount propagation is available only to privileged containers"
            yield Cause.forbidden(f"{path}.mountPropagation", detail)
        if "recursiveReadOnly" in mount:
            yield from _recursive(mount, path)


def _recursive(mount: Tree, path: str) -> Causes:
    yield from one_of(mount, "recursiveReadOnly", path, ("Disabled", "Enabled", "IfPossible"))
    if mount["recursiveReadOnly"] in ("Enabled", "IfPossible"):
        here, only = f"{path}.recursiveReadOnly", "may only be specified when"
        if not mount.get("readOnly"):
            yield Cause.forbidden(here, f"{only} readOnly is true")
        if mount.get("mountPropagation", "None") != "None":
            yield Cause.forbidden(here, f"{only} mountPropagation is None or not specified")


def block_devices(container: Tree, path: str, volumes: Volumes) -> Causes:
    """Validate the block devices of the container at ``path`` (``ValidateVolumeDevices``)."""
    devices = container["volumeDevices"]
    mounted = {each["name"] for each in container.get("volumeMounts") or ()}
    for device, here in each_at(container, "volumeDevices", path):
        name, target = device["name"], device["devicePath"]
        yield from required(device, ("name", "devicePath"), here)
        if name not in volumes:
            yield Cause.not_found(f"{here}.name", name)
        elif volumes[name].keys().isdisjoint(("persistentVolumeClaim", "ephemeral")):
            detail = "can only use volume source type of PersistentVolumeClaim or Ephemeral"
            yield Cause.invalid(f"{here}.name", name, f"{detail} for block mode")
        if ".." in target.split("/"):
            yield Cause.invalid(f"{here}.devicePath", target, "can not contain backsteps ('..')")
        if name in mounted:
            yield Cause.invalid(f"{here}.name", name, "must not already exist in volumeMounts")
    for key in ("name", "devicePath"):
        for index in repeated(each[key] for each in devices):
            here = f"{path}.volumeDevices[{index}].{key}"
            yield Cause.invalid(here, devices[index][key], "must be unique")


def relative_path(text: str, path: str) -> Causes:
    """Check that a path is relative and has no ``..`` (``validateLocalDescendingPath``)."""
    if text.startswith("/"):
        yield Cause.invalid(path, text, "must be a relative path")
    if ".." in text.split("/"):
        yield Cause.invalid(path, text, "must not contain '..'")


def local_path(text: str, path: str) -> Causes:
    """Check that a path is relative and does not start with the reserved prefix ``..``.

    Source: Kubernetes' ``validateLocalNonReservedPath``.
    """
    yield from relative_path(text, path)
    if text.startswith("..") and not text.startswith("../"):
        yield Cause.invalid(path, text, "must not start with '..'")
