"""Validation of how a pod refers to its own fields, to ConfigMaps and to Secrets."""

import re

from kube_actors.api import names
from kube_actors.api.causes import Cause, Causes, Tree
from kube_actors.api.validation.numbers import named, required
from kube_actors.api.validation.pods.mounts import Volumes

_SOURCES = ("fieldRef", "resourceFieldRef", "configMapKeyRef", "secretKeyRef", "fileKeyRef")
_ENVIRONMENT_FIELDS = (
    "metadata.name",
    "metadata.namespace",
    "metadata.uid",
    "spec.nodeName",
    "spec.serviceAccountName",
    "status.hostIP",
    "status.hostIPs",
    "status.podIP",
    "status.podIPs",
)
_VOLUME_FIELDS = (
    "metadata.annotations",
    "metadata.labels",
    "metadata.name",
    "metadata.namespace",
    "metadata.uid",
)
_KNOWN_FIELDS = {
    *_ENVIRONMENT_FIELDS,
    *_VOLUME_FIELDS,
    "spec.restartPolicy",
    "spec.schedulerName",
    "status.phase",
    "status.nominatedNodeName",
}
_SUBSCRIPT = re.compile(r"([^\[]*)\['([^']*)'\]")
_WITH_SUBSCRIPT = ("metadata.annotations", "metadata.labels")
_RESOURCES = tuple(
    f"{side}.{name}"
    for side in ("limits", "requests")
    for name in ("cpu", "ephemeral-storage", "memory")
)
_HUGE_PAGES = ("limits.hugepages-", "requests.hugepages-")
_SIZES = ("1", *(f"1{unit}" for unit in ("k", "M", "G", "T", "P", "E")))
_SIZES += tuple(f"1{unit}i" for unit in "KMGTPE")
# Per resource: its name in the error message, and its allowed divisors.
_DIVISORS = {
    "cpu": ("the cpu", ("1m", "1")),
    "memory": ("the memory", _SIZES),
    "ephemeral-storage": ("the local ephemeral storage", _SIZES),
}


def environment_source(
    source: Tree, path: str, volumes: Volumes, *, has_value: bool = False
) -> Causes:
    """Validate an environment variable's ``valueFrom`` (``validateEnvVarValueFrom``)."""
    found = [name for name in _SOURCES if name in source]
    if has_value and found:
        yield Cause.invalid(path, "", "may not be specified when `value` is not empty")
    if not found:
        listed = "`fieldRef`, `resourceFieldRef`, `configMapKeyRef`, `secretKeyRef` or `fileKeyRef`"
        yield Cause.invalid(path, "", f"must specify one of: {listed}")
    elif len(found) > 1:
        yield Cause.invalid(path, "", "may not have more than one field specified at a time")
    if "fieldRef" in source:
        yield from field_ref(source["fieldRef"], f"{path}.fieldRef", _ENVIRONMENT_FIELDS)
    if "resourceFieldRef" in source:
        yield from resource_ref(source["resourceFieldRef"], f"{path}.resourceFieldRef")
    for name in ("configMapKeyRef", "secretKeyRef"):
        if name in source:
            yield from _key_ref(source[name], f"{path}.{name}")
    if "fileKeyRef" in source:
        yield from _file_ref(source["fileKeyRef"], f"{path}.fileKeyRef", volumes)


def _file_ref(ref: Tree, path: str, volumes: Volumes) -> Causes:
    name = ref["volumeName"]
    yield from named(ref["key"], f"{path}.key", names.environment_name, required=True)
    yield from named(name, f"{path}.volumeName", names.dns1123_label, required=True)
    yield from required(ref, ("path",), path)
    if ".." in ref["path"].split("/"):
        yield Cause.invalid(f"{path}.path", ref["path"], "must not contain '..'")
    if name not in volumes:
        yield Cause.not_found(f"{path}.volumeName", name)
    elif "emptyDir" not in volumes[name]:
        yield Cause.invalid(
            f"{path}.volumeName", name, "referenced volume must be of type emptyDir"
        )


def resource_ref(ref: Tree, path: str) -> Causes:
    """Validate a ``resourceFieldRef`` (``validateContainerResourceFieldSelector``)."""
    resource = ref.get("resource") or ""
    if not resource:
        yield Cause.required(f"{path}.resource")
    elif resource not in _RESOURCES and not resource.startswith(_HUGE_PAGES):
        yield Cause.not_supported(f"{path}.resource", resource, _RESOURCES)
    what, divisors = _DIVISORS.get(resource.partition(".")[2], ("", ()))
    if what and ref.get("divisor", "0") not in ("0", 0, *divisors):
        listed = " and ".join(divisors) if len(divisors) == 2 else ", ".join(divisors)
        detail = f"only divisor's values {listed} are supported with {what} resource"
        yield Cause.invalid(f"{path}.divisor", resource, detail)


def environment_sources(sources: list[Tree], path: str) -> Causes:
    """Validate a container's ``envFrom`` sources (``ValidateEnvFrom``)."""
    for index, source in enumerate(sources):
        here = f"{path}[{index}]"
        if source.get("prefix"):
            yield from named(source["prefix"], f"{here}.prefix", names.environment_name)
        found = [name for name in ("configMapRef", "secretRef") if name in source]
        for name in found:
            referred = source[name].get("name")
            yield from named(
                referred, f"{here}.{name}.name", names.dns1123_subdomain, required=True
            )
        if not found:
            yield Cause.invalid(path, "", "must specify one of: `configMapRef` or `secretRef`")
        elif len(found) > 1:
            yield Cause.invalid(path, "", "may not have more than one field specified at a time")


def _key_ref(ref: Tree, path: str) -> Causes:
    name, key = ref.get("name", ""), ref.get("key")
    yield from named(name, f"{path}.name", names.dns1123_subdomain)
    yield from named(key, f"{path}.key", names.config_key, required=True)


def field_ref(ref: Tree, path: str, allowed: tuple[str, ...] = _VOLUME_FIELDS) -> Causes:
    """Validate a downward API ``fieldRef``.

    ``allowed`` lists the field paths that it may select as a whole, as opposed to by a key like
    ``metadata.labels['a']``.
    """
    field = ref.get("fieldPath")
    if not ref.get("apiVersion"):
        yield Cause.required(f"{path}.apiVersion")
    elif not field:
        yield Cause.required(f"{path}.fieldPath")
    elif ref["apiVersion"] != "v1":
        detail = f"error converting fieldPath: unsupported pod version: {ref['apiVersion']}"
        yield Cause.invalid(f"{path}.fieldPath", field, detail)
    elif (subscript := _SUBSCRIPT.fullmatch(field)) is not None:
        whole, key = subscript.groups()
        if whole not in _WITH_SUBSCRIPT:
            detail = f"error converting fieldPath: field label does not support subscript: {field}"
            yield Cause.invalid(f"{path}.fieldPath", field, detail)
            return
        for fault in names.qualified_name(key.lower() if whole.endswith("annotations") else key):
            yield Cause.invalid(path, key, fault)
    elif field not in _KNOWN_FIELDS:
        detail = f"error converting fieldPath: field label not supported: {field}"
        yield Cause.invalid(f"{path}.fieldPath", field, detail)
    elif field not in allowed:
        yield Cause.not_supported(f"{path}.fieldPath", field, allowed)
