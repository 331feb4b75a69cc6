"""Suggested fixes for an application's weaknesses, as patches of its manifests. Pure.

The patches are strategic merge patches.
"""

import re
from collections.abc import Iterable, Set
from typing import Any, Final, NamedTuple

from kube_actors.api import Object
from kube_actors.chaos.plan import (
    HOSTNAME,
    ZONE,
    Application,
    Workload,
    counts_old_pods,
    counts_own_pods,
    name_of,
    patched,
    spread_constraint,
)
from kube_actors.node.runtimes import sleep_of

_PRE_STOP_S: Final = 5
_DATA_STORES: Final = {
    2181: "ZooKeeper",
    2379: "etcd",
    3306: "MySQL",
    5432: "PostgreSQL",
    5672: "an AMQP broker",
    6379: "Redis",
    9042: "Cassandra",
    9092: "Kafka",
    9200: "Elasticsearch",
    27017: "MongoDB",
}
"""The usual ports of servers that keep data, even if their pod has no volume for it."""
_DATA_IMAGES: Final = re.compile(
    "postgres(ql)?|mysql|mariadb|redis|valkey|mongo(db)?|etcd|zookeeper|kafka|rabbitmq|cassandra"
    "|elasticsearch|opensearch|couchdb|minio"
)
_PERSISTENT: Final = frozenset({"persistentVolumeClaim", "hostPath"})


class Remedy(NamedTuple):
    """A suggested fix, with the manifest patch that applies it, if there is one.

    ``values`` has the arguments of Helm's ``--set`` that have the same effect as the patch.
    """

    text: str = ""
    patch: Object | None = None
    values: tuple[str, ...] = ()

    @property
    def adds_replica(self) -> bool:
        """True if the patch raises the number of pods."""
        return bool(self.patch and self.patch["spec"].keys() & {"replicas", "minReplicas"})


def _patch(obj: Object, spec: dict[str, Any]) -> Object:
    metadata = {key: obj["metadata"][key] for key in ("name", "namespace")}
    return {
        "apiVersion": obj["apiVersion"],
        "kind": obj["kind"],
        "metadata": metadata,
        "spec": spec,
    }


def _patch_pods(workload: Workload, spec: dict[str, Any]) -> Object:
    return _patch(workload.object, spec if workload.kind == "Pod" else {"template": {"spec": spec}})


def add_replica(workload: Workload, service_ports: Iterable[int] = ()) -> Remedy:
    """Suggest a second replica for a workload, unless the workload seems to store data.

    The signs of stored data are the pod's volumes, ports and image.
    """
    if workload.kind == "Pod":
        return Remedy("run the pod in a Deployment")
    if workload.kind == "DaemonSet":
        return Remedy("let the pods run on more nodes")
    if path := _data_path(workload):
        return Remedy(
            f"set up replication of the data in {path}; a second pod alone would not have that data"
        )
    if sign := _sign_of_store(workload, service_ports):
        return Remedy(f"set up replication; {sign}")
    proviso = (
        path := _data_path(workload, {"emptyDir"})
    ) and f", provided that the pods need not share the files in {path}"
    if scaler := workload.autoscaler:
        bounds = {"minReplicas": 2, "maxReplicas": max(2, scaler["spec"]["maxReplicas"])}
        return Remedy(f"minReplicas: 2{proviso}", _patch(scaler, bounds))
    return Remedy(f"replicas: 2{proviso}", _patch(workload.object, {"replicas": 2}))


def _sign_of_store(workload: Workload, service_ports: Iterable[int] = ()) -> str:
    """Say which port or image suggests that a workload is a database, or return ""."""
    for port in sorted({*workload.ports, *service_ports} & _DATA_STORES.keys()):
        return f"port {port} suggests {_DATA_STORES[port]}"
    image = workload.template["spec"]["containers"][0]["image"]
    found = _DATA_IMAGES.fullmatch(re.split("[:@]", image.rpartition("/")[2])[0])
    return f"the image {found[0]} keeps data" if found else ""


def _data_path(workload: Workload, kinds: Set[str] = _PERSISTENT) -> str:
    """Return the path of a writable data volume that a pod mounts outside /tmp, or ""."""
    spec = workload.pods[0]["spec"]
    volumes = {volume["name"] for volume in spec.get("volumes", ()) if volume.keys() & kinds}
    mounts = (mount for found in spec["containers"] for mount in found.get("volumeMounts", ()))
    written = (mount for mount in mounts if mount["name"] in volumes and not mount.get("readOnly"))
    paths = (str(mount["mountPath"]) for mount in written)
    return next((path for path in paths if not f"{path}/".startswith("/tmp/")), "")


def spread(workload: Workload, *, zones: bool) -> Remedy:
    """Suggest a spread constraint over nodes or zones, or a fix for the existing constraint."""
    constraint: dict[str, Any] = {
        "maxSkew": 1,
        "topologyKey": ZONE if zones else HOSTNAME,
        "whenUnsatisfiable": "DoNotSchedule",
        # Without this, no replacement could start while a node or zone is down.
        "nodeTaintsPolicy": "Honor",
        "labelSelector": {"matchLabels": workload.template["metadata"].get("labels", {})},
    }
    text = f"spread over {'zones' if zones else 'nodes'}"
    if workload.kind == "Deployment":  # Without this, a rollout could undo the spread.
        constraint["matchLabelKeys"] = ["pod-template-hash"]
    if old := spread_constraint(workload, is_zone=zones):
        changes = {
            "a labelSelector that matches the workload's pods": not counts_own_pods(workload, old),
            "whenUnsatisfiable: DoNotSchedule": old["whenUnsatisfiable"] != "DoNotSchedule",
            "maxSkew: 1": old["maxSkew"] > 1,
            "matchLabelKeys: [pod-template-hash]": counts_old_pods(workload, old),
        }
        if not (text := ", ".join(change for change, is_due in changes.items() if is_due)):
            return Remedy(f"a required podAntiAffinity on {constraint['topologyKey']}")
    return Remedy(text, _patch_pods(workload, {"topologySpreadConstraints": [constraint]}))


def pre_stop_sleep_s(container: Object) -> float | None:
    """Return the seconds of the sleep that begins a container's preStop hook; None if no hook."""
    if (hook := container.get("lifecycle", {}).get("preStop")) is None:
        return None
    if "sleep" in hook:
        return float(hook["sleep"].get("seconds") or 0)
    return sleep_of(hook.get("exec", {}).get("command") or ())


def sleep_before_stop(workload: Workload) -> Remedy:
    """Suggest a preStop sleep, so that pods serve until every kube-proxy stops routing to them."""
    spec = workload.template["spec"]
    hook = {"preStop": {"sleep": {"seconds": _PRE_STOP_S}}}
    sleeps = [pre_stop_sleep_s(found) for found in spec["containers"]]
    if 0 in sleeps:
        return Remedy("begin its preStop hook with a sleep")
    if sleep_s := min(filter(None, sleeps), default=0):
        if spec["terminationGracePeriodSeconds"] < min(sleep_s, _PRE_STOP_S):
            return Remedy("raise terminationGracePeriodSeconds above its preStop sleep")
        if None in sleeps:
            return Remedy("give each of its containers a preStop sleep")
        if sleep_s < _PRE_STOP_S:
            return Remedy(f"lengthen its preStop sleep to {_PRE_STOP_S} s")
        return Remedy()
    containers = [{"name": found["name"], "lifecycle": hook} for found in spec["containers"]]
    grace_s = spec["terminationGracePeriodSeconds"] + _PRE_STOP_S
    changes = {"containers": containers, "terminationGracePeriodSeconds": grace_s}
    return Remedy("add a preStop sleep", _patch_pods(workload, changes))


def probe_readiness(workload: Workload) -> Remedy:
    """Suggest a readiness probe, to keep a pod out of its Service until it listens."""
    probes = [
        {
            "name": found["name"],
            "readinessProbe": {"tcpSocket": {"port": ports[0]["containerPort"]}},
        }
        for found in workload.template["spec"]["containers"]
        if (ports := found.get("ports")) and "readinessProbe" not in found
    ]
    patch = _patch_pods(workload, {"containers": probes}) if probes else None
    return Remedy("add a readiness probe", patch)


def roll(workload: Workload, *, unavailable: int) -> Remedy:
    """Suggest a rolling update with ``unavailable`` as its ``maxUnavailable``.

    With 0 the new pod starts first. With 1 the old pod stops first.
    """
    if workload.kind != "Deployment":
        can_change = workload.unavailable != 1 and workload.replicas > 1
        return Remedy("maxUnavailable: 1") if can_change else Remedy()
    if (_data_path(workload) or _sign_of_store(workload)) and not unavailable:
        return Remedy()
    update = {"maxUnavailable": unavailable, "maxSurge": 1}
    strategy = {"strategy": {"type": "RollingUpdate", "rollingUpdate": update}}
    text = f"RollingUpdate with maxUnavailable: {unavailable}"
    return Remedy(text, _patch(workload.object, strategy))


def recreate(workload: Workload) -> Remedy:
    """Suggest ``strategy: Recreate``, which stops the old pods before a new pod starts."""
    if workload.kind != "Deployment":
        return Remedy("maxSurge: 0")
    strategy = {"type": "Recreate", "rollingUpdate": None}
    return Remedy("strategy: Recreate", _patch(workload.object, {"strategy": strategy}))


def allow_disruption(budget: Object) -> Remedy:
    """Suggest that a PodDisruptionBudget allow one unavailable pod."""
    return Remedy("maxUnavailable: 1", _patch(budget, {"minAvailable": None, "maxUnavailable": 1}))


def unless_followed(remedy: Remedy, app: Application) -> Remedy:
    """Return a suggested fix, or an empty ``Remedy`` if the manifests already contain its patch."""
    if (patch := remedy.patch) is None:
        return remedy
    for workload in app.workloads.values():
        for obj in filter(None, (workload.object, workload.autoscaler, *workload.budgets)):
            if name_of(obj) == name_of(patch) and patched([obj], [patch], "") == [obj]:
                return Remedy()
    return remedy


def as_written(patch: Object, manifests: Iterable[Object]) -> Object:
    """Drop a patch's namespace if its manifest has none, so that kustomize finds the target."""
    names = {name_of(obj) for obj in manifests if "name" in obj.get("metadata", {})}
    return (
        patch
        if name_of(patch) in names
        else {**patch, "metadata": {"name": patch["metadata"]["name"]}}
    )
