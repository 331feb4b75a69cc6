"""Entry point of API warnings: dispatch by kind."""

from collections.abc import Callable, Iterator
from itertools import islice

from kube_actors.api import names
from kube_actors.api.amounts import read_amounts
from kube_actors.api.kinds import Kind, Object
from kube_actors.api.validation.custom import custom_warnings
from kube_actors.api.validation.warnings import networking, node_labels, pods, storage

_WARNINGS_MAX = 100
_SETS = ("DaemonSet", "Deployment", "Job", "ReplicaSet", "ReplicationController", "StatefulSet")
_TEMPLATES = {
    "PodTemplate": "template",
    "CronJob": "spec.jobTemplate.spec.template",
    **dict.fromkeys(_SETS, "spec.template"),
}
_NAMES_PODS = ("CronJob", "Deployment", "Job", "ReplicaSet", "ReplicationController")
_SURPRISING = "which can result in surprising behavior; a DNS label is recommended"
_MOUNTABLE = "kubernetes.io/enforce-mountable-secrets"


def warnings_on_write(kind: Kind, new: Object, old: Object | None = None) -> list[str]:
    """Return the API warnings for a valid create or update; ``old`` is None for a create."""
    if kind.custom is not None or kind.group == "apiextensions.k8s.io":
        return custom_warnings(kind, new, old)
    return list(islice(_built_in(kind.kind, new, old), _WARNINGS_MAX))


def _built_in(kind: str, new: Object, old: Object | None) -> Iterator[str]:
    if old is None and (kind == "Pod" or kind in _NAMES_PODS):
        yield from _name(kind, new["metadata"]["name"])
    if kind == "Pod" and old is None:
        yield from pods.pod(new, "")
    elif kind in _TEMPLATES:
        if old is None or new["metadata"].get("generation") != old["metadata"].get("generation"):
            template = new
            for step in _TEMPLATES[kind].split("."):
                template = template[step]
            yield from pods.pod(template, f"{_TEMPLATES[kind]}.")
    elif kind == "ServiceAccount" and _enforces(new) and not (old and _enforces(old)):
        yield (
            f"metadata.annotations[{_MOUNTABLE}]: deprecated in v1.32+; prefer separate "
            "namespaces to isolate access to mounted secrets"
        )
    elif kind == "CSIDriver":
        yield from storage.driver(new["spec"], old["spec"] if old else {})
    if (warn := _ALWAYS.get(kind) or (_NEW.get(kind) if old is None else None)) is not None:
        yield from warn(new)


def _name(kind: str, name: str) -> Iterator[str]:
    if faults := names.dns1123_label(name):
        where = "the Pod's hostname" if kind == "Pod" else "Pod names and hostnames"
        yield f"metadata.name: this is used in {where}, {_SURPRISING}: [{' '.join(faults)}]"


def _enforces(account: Object) -> bool:
    return _MOUNTABLE in (account["metadata"].get("annotations") or {})


def _stateful_set(obj: Object) -> Iterator[str]:
    for index, claim in enumerate(obj["spec"].get("volumeClaimTemplates") or ()):
        yield from storage.claim_spec(claim["spec"], f"spec.volumeClaimTemplates[{index}]")
    if obj["spec"].get("revisionHistoryLimit", 0) < 0:
        yield (
            "spec.revisionHistoryLimit: a negative value retains all historical revisions; "
            "a value >= 0 is recommended"
        )


def _job(obj: Object) -> Iterator[str]:
    spec = obj["spec"]
    many = spec.get("completions", 0) > 100_000 and spec["parallelism"] > 10_000
    if many and spec["completionMode"] == "Indexed":
        yield (
            "spec: In Indexed Jobs with a number of completions higher than 10^5 and a parallelism "
            "higher than 10^4, Kubernetes might not be able to track completedIndexes when a big "
            "number of indexes fail"
        )


def _runtime_class(obj: Object) -> Iterator[str]:
    for key in (obj.get("scheduling") or {}).get("nodeSelector") or ():
        yield from node_labels.label(key, "scheduling.nodeSelector")


def _quota(obj: Object) -> Iterator[str]:
    hard = read_amounts(obj["spec"].get("hard"))
    for name in ("cpu", "memory", "storage", "ephemeral-storage"):
        is_short = name in ("cpu", "memory") and f"requests.{name}" not in hard
        request, limit = name if is_short else f"requests.{name}", f"limits.{name}"
        if request in hard and limit in hard and hard[request].nano > hard[limit].nano:
            yield (
                f"ResourceQuota {request} ({hard[request]}) should be less than "
                f"{limit} ({hard[limit]})"
            )


Warn = Callable[[Object], Iterator[str]]
_NEW: dict[str, Warn] = {"Ingress": networking.ingress, "ResourceQuota": _quota}
_ALWAYS: dict[str, Warn] = {
    "EndpointSlice": networking.endpoint_slice,
    "Endpoints": networking.endpoints,
    "Job": _job,
    "NetworkPolicy": networking.policy,
    "Node": networking.node,
    "PersistentVolume": storage.volume,
    "PersistentVolumeClaim": storage.claim,
    "RuntimeClass": _runtime_class,
    "Secret": storage.secret,
    "Service": networking.service,
    "StatefulSet": _stateful_set,
    "StorageClass": storage.storage_class,
}
