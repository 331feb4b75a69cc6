"""Finds hazards: settings in the manifests that can cause an outage on a real cluster. Pure.

A test run may not trigger a hazard. Each hazard becomes a warning in the report's table of
weaknesses, and does not fail the run.
"""

from collections.abc import Callable, Iterator, Sequence
from typing import NamedTuple

from kube_actors.api import SIMULATE_PREFIX, Object, containers_of
from kube_actors.api.storage import (
    NODE_PROVISIONERS,
    PROVISIONED_BY,
    network_disk,
)
from kube_actors.chaos.judge.reachability import find_dead_ends
from kube_actors.chaos.plan import (
    HEALTH_CHECK_S,
    HOOK,
    HOSTNAME,
    Application,
    Objects,
    Workload,
    is_node_local,
    name_of,
    pods_by_workload,
)
from kube_actors.chaos.record import Record
from kube_actors.chaos.report.remedies import pre_stop_sleep_s
from kube_actors.cluster.programs import Refusal
from kube_actors.node.pods import missing_references, mounted_volumes
from kube_actors.node.probes import liveness_sees_start, probe_of
from kube_actors.node.runtimes import ProbeKind, Script
from kube_actors.node.runtimes.simulated import annotated

_Scripted = Callable[[Object, str], bool]


class Hazard(NamedTuple):
    """A risk that could hurt on a real cluster, but did not show in this run, and its fix."""

    subject: str
    cause: str
    remedy: str


def find_hazards(record: Record) -> list[Hazard]:
    """Return the risks in an application's manifests that this run could not show."""
    objects, is_scripted = record.objects, record.is_scripted
    # If the start failed, the record has no application, so use the final objects.
    app = record.application if record.application.workloads else Application.of(objects)
    found = [*_missing_objects(app, objects), *_refused(record.refusals, objects)]
    for workload in app.workloads.values():
        found += _early_probes(workload, is_scripted)
        found += _exclusive_volumes(workload, objects)
        found += _short_grace(workload)
    for service in objects.get("services", ()):
        if names := app.services.get(name_of(service)):
            workloads = [app.workloads[name] for name in names]
            found += _routing(service, workloads, len(app.zones))
    ends = (end for end in find_dead_ends(record) if not end.is_certain)
    found += (Hazard(end.subject, f"requests {end.reason}", end.remedy) for end in ends)
    return list(dict.fromkeys(found))


def _missing_objects(app: Application, objects: Objects) -> Iterator[Hazard]:
    pods = {name: workload.pods[0] for name, workload in app.workloads.items()}
    for obj in (*objects.get("jobs", ()), *objects.get("cronjobs", ())):
        if obj["apiVersion"] == "batch/v1" and not obj["metadata"].get("ownerReferences"):
            template = obj["spec"].get("jobTemplate", obj)["spec"]["template"]
            pods[name_of(obj)] = {"metadata": obj["metadata"], "spec": template["spec"]}
    present = [*objects.get("configmaps", ()), *objects.get("secrets", ())]
    for name, pod in pods.items():
        if missing := missing_references(pod, present):
            cause = f"Kubernetes would not start its pods: {'; '.join(missing)}"
            remedy = "add the missing object or key, or mark the reference optional"
            if "pre-" in (pod["metadata"].get("annotations") or {}).get(HOOK, ""):
                remedy = (
                    "Helm runs this hook before it applies the chart's other objects: make what "
                    "it needs a hook with a lower helm.sh/hook-weight"
                )
            yield Hazard(name, cause, remedy)


def _refused(refusals: Sequence[Refusal], objects: Objects) -> Iterator[Hazard]:
    for source, image, port in refusals:
        if source is not None:
            name = next(iter(pods_by_workload({**objects, "pods": [source]})), name_of(source))
            cause = (
                f"its connections to port {port} of {image} were refused: "
                "the test did not run that image"
            )
            yield Hazard(name, cause, f"name a program for {image} in --images")


def _script_of(workload: Workload) -> Script:
    return annotated(Script(), (workload.pods[0]["metadata"].get("annotations") or {}).items())


def _early_probes(workload: Workload, is_scripted: _Scripted) -> Iterator[Hazard]:
    """Find probes that can restart a container before its simulated start-up time has passed."""
    pod, script = workload.pods[0], _script_of(workload)
    for container in (c for c in containers_of(pod["spec"]) if is_scripted(pod, c["image"])):
        startup = probe_of(container, ProbeKind.STARTUP)
        if (probe := startup or probe_of(container, ProbeKind.LIVENESS)) is None:
            continue
        is_stated = not startup and script.live_after_s is not None
        needed_s = (script.live_after_s or 0.0) if is_stated else script.ready.delay_s
        # The kubelet's timer may fire at the moment at which the initial delay ends.
        patience_s = probe.initial_delay_s + (probe.failure_threshold - 1) * probe.period_s
        if needed_s <= patience_s:
            continue
        cause = (
            f"the {probe.kind.value} probe of {container['name']} can restart the container after "
            f"{patience_s:g} s, but its start takes {needed_s:g} s"
        )
        remedy = "raise its failureThreshold" if startup else "add a startupProbe"
        if not (startup or is_stated or liveness_sees_start(pod["spec"], container)):
            remedy += f", or set {SIMULATE_PREFIX}live-s if the probe passes earlier"
        yield Hazard(workload.name, cause, remedy)


def _exclusive_volumes(workload: Workload, objects: Objects) -> Iterator[Hazard]:
    """Find PVCs that attach to only one node, in a Deployment that may run pods on two nodes."""
    pod, spec = workload.pods[0], workload.object["spec"]
    affinity = pod["spec"].get("affinity", {}).get("podAffinity", {})
    terms = affinity.get("requiredDuringSchedulingIgnoredDuringExecution", ())
    keys = {*pod["spec"].get("nodeSelector", ()), *(term["topologyKey"] for term in terms)}
    if workload.kind != "Deployment" or HOSTNAME in keys or "nodeName" in workload.template["spec"]:
        return
    unavailable = spec["strategy"].get("rollingUpdate", {}).get("maxUnavailable", 1)
    if spec["replicas"] > 1:
        harm, remedy = (
            "a replica that is scheduled to another node can never start",
            "use a StatefulSet",
        )
    elif unavailable == 0 or (isinstance(unavailable, str) and unavailable != "100%"):
        harm, remedy = (
            "a rollout hangs if the new pod is scheduled to another node",
            "strategy: Recreate",
        )
    else:
        return
    for volume in mounted_volumes(pod):
        claim = volume.get("persistentVolumeClaim", {}).get("claimName")
        if claim and (verb := _attachment(claim, pod["metadata"]["namespace"], objects)):
            cause = f"the ReadWriteOnce claim {claim} {verb} to one node at a time, so {harm}"
            yield Hazard(workload.name, cause, remedy)


def _attachment(claim: str, namespace: str, objects: Objects) -> str:
    """Return the verb for a warning that a PVC's volume can attach to only one node.

    The verb is "attaches", or a hedged form if that is not certain. Returns "" for any other
    volume.
    """
    drivers = objects.get("csidrivers", ())
    unattached = {d["metadata"]["name"] for d in drivers if not d["spec"]["attachRequired"]}
    for volume in objects.get("persistentvolumes", ()):
        spec, bound = volume["spec"], volume["spec"].get("claimRef", {})
        is_shared = any(mode.endswith("Many") for mode in spec["accessModes"])
        if (bound.get("namespace"), bound.get("name")) == (namespace, claim) and not is_shared:
            if (disk := network_disk(spec)) and disk.driver not in unattached:
                return "attaches"
            provisioner = volume["metadata"].get("annotations", {}).get(PROVISIONED_BY)
            is_ours = provisioner in NODE_PROVISIONERS
            if is_ours and spec.get("storageClassName") == "standard":
                return "would, on a network disk, attach"
    return ""


def _routing(service: Object, workloads: Sequence[Workload], nodes: int) -> Iterator[Hazard]:
    spec, name = service["spec"], name_of(service)
    if spec.get("publishNotReadyAddresses") and spec.get("clusterIP") != "None":
        cause = "publishNotReadyAddresses sends requests to pods that start, stop or have failed"
        yield Hazard(name, cause, "use publishNotReadyAddresses only on a headless Service")
    if is_node_local(spec) and min(map(_stop_s, workloads)) <= HEALTH_CHECK_S:
        cause = (
            "with externalTrafficPolicy: Local, the load balancer sends requests to a node for "
            f"about {HEALTH_CHECK_S:g} s after the node's last pod has begun to stop"
        )
        yield Hazard(name, cause, f"a preStop sleep of {HEALTH_CHECK_S + 5:g} s or more")
    hosts = {pod["spec"].get("nodeName") for workload in workloads for pod in workload.pods}
    if len(hosts) < nodes and any(workload.kind != "DaemonSet" for workload in workloads):
        policies = ["internal"] if spec["type"] == "LoadBalancer" else ["internal", "external"]
        for field in (f"{side}TrafficPolicy" for side in policies):
            if spec.get(field) == "Local":
                cause = f"with {field}: Local, nodes without a pod of this Service drop requests"
                yield Hazard(name, cause, f"{field}: Cluster, or a DaemonSet")


def _stop_s(workload: Workload) -> float:
    """Return for how long a pod is known to go on serving after its deletion."""
    spec = workload.pods[0]["spec"]
    hook_s = max(pre_stop_sleep_s(container) or 0.0 for container in spec["containers"])
    serves_s = hook_s + _script_of(workload).stop.delay_s
    return float(min(serves_s, spec["terminationGracePeriodSeconds"]))


def _short_grace(workload: Workload) -> Iterator[Hazard]:
    """Find preStop hooks that leave a container too little of the grace period to shut down."""
    spec, stop_s = workload.pods[0]["spec"], _script_of(workload).stop.delay_s
    grace_s = spec["terminationGracePeriodSeconds"]
    for container in spec["containers"]:
        if (hook_s := pre_stop_sleep_s(container)) and hook_s + stop_s > grace_s:
            shutdown = f" and the container's shutdown {stop_s:g} s" if stop_s else ""
            cause = (
                f"the preStop hook of {container['name']} takes {hook_s:g} s{shutdown}, so the "
                "container is killed before it has stopped "
                f"(terminationGracePeriodSeconds: {grace_s})"
            )
            yield Hazard(
                workload.name,
                cause,
                "raise terminationGracePeriodSeconds to cover the preStop hook and the shutdown",
            )
