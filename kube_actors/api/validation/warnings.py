"""What a writer is warned of, though it is taken: mistakes that Kubernetes has always allowed."""

from collections.abc import Iterator
from itertools import islice

from kube_actors.api.amounts import read_amounts
from kube_actors.api.causes import quote
from kube_actors.api.containers import containers_at
from kube_actors.api.kinds import Kind, Object
from kube_actors.api.validation.custom import custom_warnings
from kube_actors.api.validation.numbers import (
    Tree,
    each_at,
    repeated,
)

_WARNINGS_MAX = 100
_WORKLOADS = (
    "DaemonSet",
    "Deployment",
    "Job",
    "ReplicaSet",
    "ReplicationController",
    "StatefulSet",
)
_POD_SPECS = {
    "Pod": "spec",
    "PodTemplate": "template.spec",
    "CronJob": "spec.jobTemplate.spec.template.spec",
    **dict.fromkeys(_WORKLOADS, "spec.template.spec"),
}


def warnings_on_write(kind: Kind, new: Object, old: Object | None = None) -> list[str]:
    """Return the warnings for a valid object, which replaces ``old`` if that is given."""
    if kind.custom is not None or kind.group == "apiextensions.k8s.io":
        return custom_warnings(kind, new, old)
    return list(islice(_built_in(kind.kind, new, old), _WARNINGS_MAX))


def _built_in(kind: str, new: Object, old: Object | None) -> Iterator[str]:
    spec = new.get("spec") or {}
    if kind in _POD_SPECS:
        generation = new["metadata"].get("generation")
        if old is None or (kind != "Pod" and generation != old["metadata"].get("generation")):
            for step in _POD_SPECS[kind].split("."):
                new = new[step]
            yield from _pod(new, _POD_SPECS[kind])
    elif kind == "PersistentVolumeClaim":
        yield from _fractions(spec["resources"], "spec.resources")
    elif kind == "Service" and "externalName" in spec and spec["type"] != "ExternalName":
        yield 'spec.externalName is ignored when spec.type is not "ExternalName"'
    elif kind == "Node" and "externalID" in spec:
        yield "spec.externalID: this field is deprecated, and is unused by Kubernetes"
    elif kind == "Endpoints":
        yield "v1 Endpoints is deprecated in v1.33+; use discovery.k8s.io/v1 EndpointSlice"


def _pod(spec: Tree, path: str) -> Iterator[str]:
    for field, key in (("hostAliases", "ip"), ("imagePullSecrets", "name")):
        values = [each.get(key, "") for each in spec.get(field) or ()]
        for index in repeated(values):
            yield f"{path}.{field}[{index}].{key}: duplicate {key} {quote(values[index])}"
    for secret, here in each_at(spec, "imagePullSecrets", path):
        if not secret:
            yield f'{here}.name: invalid empty name ""'
    for volume in spec.get("volumes") or ():
        if {} in (volume.get("projected") or {}).get("sources", ()):
            yield f"volume {quote(volume['name'])} (Projected) has no sources provided"
    for container, here in containers_at(spec, path):
        if container["resources"]:
            yield from _fractions(container["resources"], f"{here}.resources")
        variables = container.get("env") or []
        for index in repeated(each["name"] for each in variables):
            name = variables[index]["name"]
            if f"$({name})" not in variables[index].get("value", ""):
                yield (
                    f"{here}.env[{index}]: hides previous definition of {quote(name)}, "
                    "which may be dropped when using apply"
                )


def _fractions(resources: Tree, path: str) -> Iterator[str]:
    """``100m`` of memory is a tenth of a byte, and was meant to be ``100M``."""
    for side in ("limits", "requests"):
        for name, amount in read_amounts(resources.get(side)).items():
            if name in ("memory", "storage", "ephemeral-storage") and amount.milli() % 1000:
                yield (
                    f"{path}.{side}[{name}]: fractional byte value {quote(str(amount))} "
                    "is invalid, must be an integer"
                )
