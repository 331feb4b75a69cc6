"""Validation of a pod's volumes: their sources, required fields, file modes and paths."""

from collections.abc import Iterable

from kube_actors.api import names
from kube_actors.api.causes import Cause, Causes, Tree
from kube_actors.api.validation.certificates import (
    CERTIFICATE_PATHS,
    bundle_projection,
    certificate_projection,
)
from kube_actors.api.validation.metadata import annotations, labels
from kube_actors.api.validation.numbers import driver_name, each_at, named, one_of, required
from kube_actors.api.validation.pods.claims import claim_spec
from kube_actors.api.validation.pods.containers import PULL_POLICIES
from kube_actors.api.validation.pods.mounts import local_path, relative_path
from kube_actors.api.validation.pods.references import field_ref, resource_ref

_MODE_DETAIL = "must be a number between 0 and 0777 (octal), both inclusive"
_HOST_PATH_TYPES = (
    "",
    "BlockDevice",
    "CharDevice",
    "Directory",
    "DirectoryOrCreate",
    "File",
    "FileOrCreate",
    "Socket",
)
# The required fields of each volume source. If several are set, the first listed is validated.
_REQUIRED: dict[str, tuple[str, ...]] = {
    "emptyDir": (),
    "hostPath": ("path",),
    "gitRepo": ("repository",),
    "gcePersistentDisk": ("pdName",),
    "awsElasticBlockStore": ("volumeID",),
    "secret": ("secretName",),
    "nfs": ("server", "path"),
    "iscsi": ("targetPortal", "iqn"),
    "glusterfs": ("endpoints", "path"),
    "persistentVolumeClaim": ("claimName",),
    "rbd": ("monitors", "image"),
    "cephfs": ("monitors",),
    "downwardAPI": (),
    "configMap": ("name",),
    "azureFile": ("secretName", "shareName"),
    "local": ("path",),
    "projected": (),
    "csi": (),
    "ephemeral": ("volumeClaimTemplate",),
    "image": ("reference",),
}
_RANKS = {kind: rank for rank, kind in enumerate(_REQUIRED)}


def volumes(spec: Tree, path: str, valid: dict[str, Tree]) -> Causes:
    """Validate a pod's volumes (``ValidateVolumes``).

    Each volume without errors is added by name to the dictionary ``valid``, against which the
    caller can check volume mounts.
    """
    for volume, here in each_at(spec, "volumes", path):
        name = volume["name"]
        causes = list(one_source(volume, volume.keys() - {"name"}, here))
        causes += named(name, f"{here}.name", names.dns1123_label, required=True)
        if name in valid:
            causes.append(Cause.duplicate(f"{here}.name", name))
        if not causes:
            valid[name] = volume
        yield from causes


def one_source(volume: Tree, kinds: Iterable[str], path: str) -> Causes:
    """Check that a volume has exactly one source, and validate that source.

    ``kinds`` names the source fields that are set in the volume, such as ``hostPath``.
    """
    ranked = sorted(kinds, key=lambda kind: (_RANKS.get(kind, len(_RANKS)), kind))
    if not ranked:
        yield Cause.required(path, "must specify a volume type")
        return
    yield from _source(ranked[0], volume[ranked[0]], f"{path}.{ranked[0]}")
    for extra in ranked[1:]:
        yield Cause.forbidden(f"{path}.{extra}", "may not specify more than 1 volume type")


def _source(kind: str, source: Tree, path: str) -> Causes:
    yield from required(source, _REQUIRED.get(kind, ()), path)
    yield from _mode(source, "defaultMode", path)
    match kind:
        case "emptyDir" if str(source.get("sizeLimit", "")).startswith("-"):
            detail = "SizeLimit field must be a valid resource quantity"
            yield Cause.forbidden(f"{path}.sizeLimit", detail)
        case "hostPath" | "local":
            yield from _host_path(source, path)
        case "gitRepo":
            yield from relative_path(source.get("directory", ""), f"{path}.directory")
        case "secret" | "configMap":
            yield from _items(source.get("items") or [], f"{path}.items")
        case "downwardAPI":
            yield from _downward_items(source, path)
        case "projected":
            yield from _projected(source, path)
        case "nfs" if not source["path"].startswith("/"):
            yield Cause.invalid(f"{path}.path", source["path"], "must be an absolute path")
        case "csi":
            yield from _csi(source, path)
        case "ephemeral" if "volumeClaimTemplate" in source:
            template, here = source["volumeClaimTemplate"], f"{path}.volumeClaimTemplate"
            metadata = template["metadata"]
            yield from labels(metadata.get("labels") or {}, f"{here}.metadata.labels")
            yield from annotations(
                metadata.get("annotations") or {}, f"{here}.metadata.annotations"
            )
            yield from claim_spec(template["spec"], f"{here}.spec")
        case "image":
            yield from one_of(source, "pullPolicy", path, PULL_POLICIES)


def _csi(source: Tree, path: str) -> Causes:
    persistent = "volumeHandle" in source
    yield from driver_name(source["driver"], f"{path}.driver")
    if persistent:
        yield from required(source, ("volumeHandle",), path)
    for use in ("controllerPublish", "controllerExpand", "nodePublish", "nodeExpand"):
        secret, here = source.get(f"{use}SecretRef"), f"{path}.{use}SecretRef"
        if secret is not None:
            yield from named(
                secret.get("name"), f"{here}.name", names.dns1123_subdomain, required=True
            )
            yield from named(
                secret.get("namespace"),
                f"{here}.namespace",
                names.dns1123_label,
                required=persistent,
            )


def _host_path(source: Tree, path: str) -> Causes:
    """Validate a hostPath source's path and type; the caller checks that the path is set.

    Source: Kubernetes' ``validateHostPathVolumeSource``.
    """
    if ".." in source.get("path", "").split("/"):
        yield Cause.invalid(f"{path}.path", source["path"], "must not contain '..'")
    if source.get("type"):
        yield from one_of(source, "type", path, _HOST_PATH_TYPES)


def _mode(source: Tree, key: str, path: str) -> Causes:
    mode = source.get(key)
    if mode is not None and not 0 <= mode <= 0o777:
        yield Cause.invalid(f"{path}.{key}", mode, _MODE_DETAIL)


def _items(items: list[Tree], path: str) -> Causes:
    for index, item in enumerate(items):
        here = f"{path}[{index}]"
        yield from required(item, ("key", "path"), here)
        yield from local_path(item.get("path", ""), f"{here}.path")
        yield from _mode(item, "mode", here)


def _downward_items(source: Tree, path: str) -> Causes:
    """Validate downward API volume items; as in Kubernetes, errors omit the item's index."""
    for item in source.get("items") or ():
        yield from required(item, ("path",), path)
        yield from local_path(item["path"], f"{path}.path")
        if "fieldRef" in item:
            yield from field_ref(item["fieldRef"], f"{path}.fieldRef")
            if "resourceFieldRef" in item:
                detail = "fieldRef and resourceFieldRef can not be specified simultaneously"
                yield Cause.invalid(path, "resource", detail)
        elif "resourceFieldRef" not in item:
            yield Cause.required(path, "one of fieldRef and resourceFieldRef is required")
        elif "containerName" not in item["resourceFieldRef"]:
            yield Cause.required(f"{path}.resourceFieldRef.containerName")
        else:
            yield from resource_ref(item["resourceFieldRef"], f"{path}.resourceFieldRef")
        yield from _mode(item, "mode", path)


def _projected(projected: Tree, path: str) -> Causes:
    taken: set[str] = set()
    for each, here in each_at(projected, "sources", path):
        for kind, source in each.items():
            yield from _projection(kind, source, f"{here}.{kind}", path)
            for file in _files(kind, source):
                if file and file in taken:
                    name = source.get("name", file)
                    yield Cause.invalid(path, name, "conflicting duplicate paths")
                taken.add(file)
        if len(each) > 1:
            yield Cause.forbidden(here, "may not specify more than 1 volume type per source")


def _files(kind: str, source: Tree) -> list[str]:
    """Return the paths of a projected source that must not collide with another's."""
    if kind == "podCertificate":
        return [source.get(key, "") for key in CERTIFICATE_PATHS]
    items = [source] if kind == "clusterTrustBundle" else source.get("items") or ()
    return [item["path"] for item in items]


def _projection(kind: str, source: Tree, path: str, volume_path: str) -> Causes:
    match kind:
        case "secret" | "configMap":
            yield from required(source, ("name",), path)
            yield from _items(source.get("items") or [], f"{path}.items")
        case "downwardAPI":
            yield from _downward_items(source, path)
        case "serviceAccountToken":
            yield from token_lifetime(source, path)
            yield from required(source, ("path",), volume_path)
            yield from local_path(source["path"], f"{volume_path}.path")
        case "clusterTrustBundle":
            yield from bundle_projection(source, path)
            yield from local_path(source["path"], f"{path}.path")
        case "podCertificate":
            yield from certificate_projection(source, path)
            for key in filter(source.get, CERTIFICATE_PATHS):
                yield from local_path(source[key], f"{path}.{key}")


def token_lifetime(asking: Tree, path: str) -> Causes:
    """Check a token request's ``expirationSeconds``, if set."""
    seconds = asking.get("expirationSeconds", 600)
    if not 600 <= seconds <= 1 << 32:
        bound = "less than 10 minutes" if seconds < 600 else "larger than 2^32 seconds"
        yield Cause.invalid(
            f"{path}.expirationSeconds", seconds, f"may not specify a duration {bound}"
        )
