"""The application under test, as its API objects describe it. Pure."""

import math
from collections.abc import Iterator, Mapping, Sequence
from typing import Final, NamedTuple

from attrs import Factory, frozen

from kube_actors.api import Object
from kube_actors.api.selectors import from_label_selector, from_labels
from kube_actors.api.storage import DISK_PROVISIONERS

Objects = Mapping[str, list[Object]]
WORKLOAD_PLURALS: Final = ("deployments", "statefulsets", "daemonsets", "replicasets", "pods")
ZONE: Final = "topology.kubernetes.io/zone"
READY, STARTING, TERMINATING, UNSCHEDULABLE = "ready", "not ready", "terminating", "unschedulable"
HOOK: Final = "helm.sh/hook"
HEALTH_CHECK_S: Final = 10.0
"""The time for a load balancer to notice a change: two health checks, five seconds apart."""


class PodState(NamedTuple):
    """The state of a pod at one moment.

    ``state`` is a constant such as ``READY``, or the reason for which a container is waiting.
    """

    name: str
    node: str
    state: str
    message: str = ""


class Webhook(NamedTuple):
    """An admission webhook: its configuration's name, its Service or "", and its failure policy."""

    owner: str
    service: str
    failure_policy: str


@frozen
class Workload:
    """A top-level workload, such as a Deployment, with its pods, PDBs and autoscaler."""

    object: Object
    pods: Sequence[Object] = ()
    budgets: Sequence[Object] = ()
    autoscaler: Object | None = None

    @property
    def name(self) -> str:
        """The workload's name as a fault target, such as ``deployment/shop/web``."""
        return name_of(self.object)

    @property
    def kind(self) -> str:
        """The workload's kind, such as ``Deployment``."""
        return str(self.object["kind"])

    @property
    def template(self) -> Object:
        """The workload's pod template. For a bare pod, that is the pod itself."""
        template: Object = self.object["spec"].get("template", self.object)
        return template

    @property
    def replicas(self) -> int:
        """The desired number of pods."""
        scheduled = self.object.get("status", {}).get("desiredNumberScheduled", 1)
        return int(self.object["spec"].get("replicas", scheduled))

    @property
    def ports(self) -> set[int]:
        """The ports that the workload's containers declare."""
        containers = self.template["spec"]["containers"]
        return {port["containerPort"] for found in containers for port in found.get("ports", ())}

    @property
    def strategy(self) -> Object:
        """The workload's ``strategy`` or ``updateStrategy``; empty if it has neither."""
        spec = self.object["spec"]
        strategy: Object = spec.get("strategy") or spec.get("updateStrategy", {})
        return strategy

    @property
    def unavailable(self) -> int:
        """The workload's ``maxUnavailable`` as a number of pods; 0 if it is not set."""
        allowed = self.strategy.get("rollingUpdate", {}).get("maxUnavailable", 0)
        if isinstance(allowed, int):
            return allowed
        share = int(allowed.removesuffix("%")) * self.replicas / 100
        return math.ceil(share) if self.kind == "DaemonSet" else math.floor(share)

    @property
    def lost_node_s(self) -> float | None:
        """The pods' ``tolerationSeconds`` for an unreachable node.

        It is infinite if the toleration sets no limit, and None if there is no such toleration.
        """
        for found in self.pods[0]["spec"].get("tolerations", ()):
            has_key = found.get("key", "") in ("", "node.kubernetes.io/unreachable")
            if has_key and found.get("effect", "") in ("", "NoExecute"):
                duration_s = found.get("tolerationSeconds")
                return math.inf if duration_s is None else float(duration_s)
        return None

    @property
    def selector(self) -> str:
        """The fault target selector that matches the workload's pods."""
        if self.kind == "Pod":
            return self.name
        labels = ",".join(f"{key}={value}" for key, value in _labels(self.template).items())
        metadata = self.object["metadata"]
        # Several workloads may have the same labels. A generated name keeps 58 characters.
        glob = f"{metadata['name']}-"[:58]
        return f"pod/{metadata['namespace']}/{glob}*{labels and f'[{labels}]'}"


@frozen
class Application:
    """A snapshot of the application under test, taken when it was first ready.

    Attributes:
        workloads: The workloads that have pods, by name.
        services: The names of the workloads behind each Service that has a selector, or pods as its
            endpoints.
        zones: The zone of each node, or "", by ``node/NAME``.
        leaders: The pods that hold a Lease.
        specs: The spec of each Service, by name.
        webhooks: The admission webhooks, by name.
        provisioners: For each workload with claims, their provisioners; "" for an unknown class.
        file_kinds: For each pod, the name patterns of the files on its claims at the end of a
            run without faults or of the ageing, if the user asked for corruption.
    """

    workloads: Mapping[str, Workload] = Factory(dict)
    services: Mapping[str, tuple[str, ...]] = Factory(dict)
    zones: Mapping[str, str] = Factory(dict)
    leaders: tuple[str, ...] = ()
    specs: Mapping[str, Object] = Factory(dict)
    webhooks: Mapping[str, Webhook] = Factory(dict)
    provisioners: Mapping[str, tuple[str, ...]] = Factory(dict)
    file_kinds: Mapping[str, tuple[str, ...]] = Factory(dict)

    @classmethod
    def of(cls, objects: Objects, *, with_empty: bool = False) -> "Application":
        """Build an ``Application`` from API objects.

        ``with_empty`` includes the workloads that have no pods.
        """
        pods = pods_by_workload(objects)
        workloads = {
            name_of(obj): _describe(obj, pods.get(name_of(obj), ()), objects)
            for obj in sorted(_workloads(objects), key=name_of)
            if with_empty or name_of(obj) in pods
        }
        services = {
            name_of(service): tuple(
                name
                for name, found in workloads.items()
                if _selects(service, found.pods or [_as_pod(found)])
            )
            for service in sorted(objects.get("services", ()), key=name_of)
            if service["spec"].get("selector")
        }
        services = _without_selector(workloads, objects) | services
        zones = {name_of(node): _labels(node).get(ZONE, "") for node in objects.get("nodes", ())}
        leases = (lease.get("spec", {}) for lease in objects.get("leases", ()))
        holders = {(lease.get("holderIdentity") or "").partition("_")[0] for lease in leases}
        leaders = [pod for pod in objects.get("pods", ()) if pod["metadata"]["name"] in holders]
        specs = {name_of(service): service["spec"] for service in objects.get("services", ())}
        zones = dict(sorted(zones.items()))
        names, webhooks = tuple(map(name_of, leaders)), _webhooks(objects)
        provisioners = _provisioners(workloads, objects)
        return cls(workloads, services, zones, names, specs, webhooks, provisioners)

    def spec_of(self, subject: str) -> Object:
        """Return the spec of the Service named ``subject``; empty if ``subject`` is a workload.

        For a ``--probe``, return the spec of the probed Service.
        """
        return self.specs.get(subject.partition(":")[0], {})

    @property
    def hosts(self) -> list[str]:
        """The nodes that run the application's pods."""
        pods = (pod for workload in self.workloads.values() for pod in workload.pods)
        return sorted({state_of(pod).node for pod in pods} - {""})

    @property
    def on_disks(self) -> set[str]:
        """The workloads that have a volume which loses unsynced writes in a power cut."""
        provisioners = self.provisioners.items()
        return {name for name, own in provisioners if not set(own).isdisjoint(DISK_PROVISIONERS)}


def name_of(obj: Object) -> str:
    """Return an API object's name as ``kind/NAMESPACE/NAME``, or else as ``kind/NAME``."""
    metadata = obj["metadata"]
    parts = (obj["kind"].lower(), metadata.get("namespace"), metadata["name"])
    return "/".join(filter(None, parts))


def short_name(subject: str, subjects: Sequence[str]) -> str:
    """Shorten a name such as ``service/shop/web`` for display.

    The kind ``service`` is dropped. The namespace is dropped if all ``subjects`` share it.
    """
    kind, namespace, name = subject.split("/", 2)
    is_shared = all(other.split("/")[1] == namespace for other in subjects)
    parts = ("" if kind == "service" else kind, "" if is_shared else namespace, name)
    return "/".join(filter(None, parts))


def is_node_local(spec: Object) -> bool:
    """Check whether a Service's load balancer sends only to nodes that run the Service's pods."""
    return (spec.get("type"), spec.get("externalTrafficPolicy")) == ("LoadBalancer", "Local")


def slices_by_service(objects: Objects) -> Objects:
    """Group the EndpointSlices by the name of their Service."""
    grouped: dict[str, list[Object]] = {}
    for found in objects.get("endpointslices", ()):
        service = _labels(found).get("kubernetes.io/service-name")
        grouped.setdefault(f"service/{found['metadata']['namespace']}/{service}", []).append(found)
    return grouped


def standby_services(objects: Objects) -> dict[str, str]:
    """Map each Service that intentionally has no pods to one of the workloads that it selects.

    Such a Service selects only workloads with ``replicas: 0``, or Jobs that are suspended, complete
    or not yet due. A DaemonSet without pods does not count, because its node selector may be a
    mistake.
    """
    workloads = {}
    for obj in _workloads(objects):
        workload = Workload(obj)
        workloads[workload.name] = _as_pod(workload), obj["spec"].get("replicas") == 0
    for obj in (*objects.get("jobs", ()), *objects.get("cronjobs", ())):
        if obj["apiVersion"] == "batch/v1":
            template = obj["spec"].get("jobTemplate", obj)["spec"]["template"]
            pod = {"metadata": obj["metadata"] | {"labels": _labels({"metadata": {}} | template)}}
            is_over = obj["spec"].get("suspend") or obj.get("status", {}).get("completionTime")
            workloads[name_of(obj)] = pod, obj["kind"] == "CronJob" or bool(is_over)
    standby = {}
    for service in (each for each in objects.get("services", ()) if each["spec"].get("selector")):
        is_idle = {
            name: idle for name, (pod, idle) in workloads.items() if _selects(service, [pod])
        }
        if is_idle and all(is_idle.values()):
            standby[name_of(service)] = min(is_idle)
    return standby


def _labels(obj: Object) -> Mapping[str, str]:
    return obj["metadata"].get("labels") or {}


def _workloads(objects: Objects) -> Iterator[Object]:
    for obj in (obj for plural in WORKLOAD_PLURALS for obj in objects.get(plural, ())):
        metadata = obj["metadata"]
        is_hook = HOOK in (metadata.get("annotations") or ())
        if is_hook and obj.get("status", {}).get("phase") == "Succeeded":
            continue
        if obj["apiVersion"] in ("v1", "apps/v1") and not metadata.get("ownerReferences"):
            yield obj


def _selects(obj: Object, pods: Sequence[Object]) -> bool:
    parse = from_labels if obj["kind"] == "Service" else from_label_selector
    selector, namespace = parse(obj["spec"].get("selector")), obj["metadata"]["namespace"]
    return any(
        pod["metadata"]["namespace"] == namespace and selector.matches(_labels(pod)) for pod in pods
    )


def _as_pod(workload: Workload) -> Object:
    return {"metadata": {**workload.object["metadata"], "labels": _labels(workload.template)}}


def claims_of(pod: Object) -> list[str]:
    """Return the PVCs that a pod may write to, each as ``kind/NAMESPACE/NAME``."""
    sources = (volume.get("persistentVolumeClaim") for volume in pod["spec"].get("volumes", ()))
    prefix = f"persistentvolumeclaim/{pod['metadata']['namespace']}/"
    return [prefix + each["claimName"] for each in sources if each and not each.get("readOnly")]


def _provisioners(
    workloads: Mapping[str, Workload], objects: Objects
) -> dict[str, tuple[str, ...]]:
    classes = {c["metadata"]["name"]: c["provisioner"] for c in objects.get("storageclasses", ())}
    by_claim = {
        name_of(claim): classes.get(claim["spec"].get("storageClassName"), "")
        for claim in objects.get("persistentvolumeclaims", ())
    }
    return {
        name: tuple(by_claim.get(claim, "") for claim in claims)
        for name, workload in workloads.items()
        if workload.pods and (claims := claims_of(workload.pods[0]))
    }


def _webhooks(objects: Objects) -> dict[str, Webhook]:
    found = {}
    for kind in ("mutating", "validating"):
        for obj in objects.get(f"{kind}webhookconfigurations", ()):
            for hook in obj.get("webhooks") or ():
                service = hook["clientConfig"].get("service")
                target = f"service/{service['namespace']}/{service['name']}" if service else ""
                owner = f"the {obj['kind']} {obj['metadata']['name']}"
                found[hook["name"]] = Webhook(owner, target, hook["failurePolicy"])
    return found


def _without_selector(
    workloads: Mapping[str, Workload], objects: Objects
) -> dict[str, tuple[str, ...]]:
    """Map each Service without a selector to the workloads of the pods in its EndpointSlices.

    A program maintains the endpoints of such a Service, as Patroni does.
    """
    owners = {pod["metadata"]["uid"]: name for name, w in workloads.items() for pod in w.pods}
    written = {name_of(s) for s in objects.get("services", ()) if not s["spec"].get("selector")}
    found: dict[str, set[str]] = {}
    slices = slices_by_service(objects)
    for name in written & slices.keys():
        for endpoint in (each for part in slices[name] for each in part.get("endpoints") or ()):
            if owner := owners.get(endpoint.get("targetRef", {}).get("uid")):
                found.setdefault(name, set()).add(owner)
    return {name: tuple(sorted(behind)) for name, behind in sorted(found.items())}


def _describe(obj: Object, pods: Sequence[Object], objects: Objects) -> Workload:
    def scales(autoscaler: Object) -> bool:
        target, namespace = (
            autoscaler["spec"]["scaleTargetRef"],
            autoscaler["metadata"]["namespace"],
        )
        return f"{target['kind'].lower()}/{namespace}/{target['name']}" == name_of(obj)

    budgets = [found for found in objects.get("poddisruptionbudgets", ()) if _selects(found, pods)]
    autoscalers = filter(scales, objects.get("horizontalpodautoscalers", ()))
    return Workload(obj, pods, budgets, next(autoscalers, None))


def pods_by_workload(objects: Objects) -> dict[str, list[Object]]:
    """Group the pods that have not ended by the name of their topmost owner."""

    def owner(obj: Object) -> str:
        references = obj["metadata"].get("ownerReferences") or [obj["metadata"]]
        return str(references[0]["uid"])

    names = {obj["metadata"]["uid"]: name_of(obj) for obj in _workloads(objects)}
    parents = {obj["metadata"]["uid"]: owner(obj) for obj in objects.get("replicasets", ())}
    grouped: dict[str, list[Object]] = {}
    for pod in objects.get("pods", ()):
        name = names.get(parents.get(uid := owner(pod), uid))
        if name and pod["status"].get("phase") not in ("Succeeded", "Failed"):
            grouped.setdefault(name, []).append(pod)
    return grouped


def state_of(pod: Object) -> PodState:
    """Return whether a pod is ready or, if it is not, what it is waiting for."""
    status, node = pod["status"], pod["spec"].get("nodeName", "")
    conditions = {condition["type"]: condition for condition in status.get("conditions", ())}
    found = PodState(name_of(pod), node and f"node/{node}", STARTING)
    if pod["metadata"].get("deletionTimestamp"):
        return found._replace(state=TERMINATING)
    if conditions.get("Ready", {}).get("status") == "True":
        return found._replace(state=READY)
    if not node and (message := conditions.get("PodScheduled", {}).get("message")):
        return found._replace(state=UNSCHEDULABLE, message=message.split(". ")[0].rstrip("."))
    for container in (
        *status.get("initContainerStatuses", ()),
        *status.get("containerStatuses", ()),
    ):
        waiting = container["state"].get("waiting", {})
        if waiting.get("reason") not in (None, "ContainerCreating", "PodInitializing"):
            return found._replace(state=waiting["reason"], message=waiting.get("message", ""))
    return found


def count_ready(pods: Sequence[PodState]) -> int:
    """Return the number of ready pods."""
    return sum(pod.state == READY for pod in pods)


def replica_counts(objects: Objects) -> dict[str, tuple[int, int]]:
    """Return the ready and the desired replicas of each workload that has no owner."""
    found = {}
    for obj in _workloads(objects):
        status = obj.get("status", {})
        counts = status.get("readyReplicas", 0), obj["spec"].get("replicas", 1)
        if obj["kind"] == "DaemonSet":
            counts = status.get("numberReady", 0), status.get("desiredNumberScheduled", 0)
        if obj["kind"] == "Pod":
            counts = int(state_of(obj).state == READY or status.get("phase") == "Succeeded"), 1
        found[name_of(obj)] = counts
    return found


def can_roll(obj: Object) -> bool:
    """Check whether a change of the workload's template replaces all of its pods."""
    strategy = obj["spec"].get("updateStrategy", {})
    is_held = strategy.get("type") == "OnDelete" or strategy.get("rollingUpdate", {}).get(
        "partition"
    )
    return obj["kind"] not in ("Pod", "ReplicaSet") and not (is_held or obj["spec"].get("paused"))


def rollout_steps_left(objects: Objects) -> dict[str, int]:
    """Map each workload with a rollout in progress to the number of pods left to add or remove."""
    found = {}
    for obj in filter(can_roll, _workloads(objects)):
        status = obj.get("status", {})
        updated = status.get("updatedReplicas", status.get("updatedNumberScheduled", 0))
        total = status.get("replicas", status.get("desiredNumberScheduled", 0))
        if updated < total or status.get("observedGeneration", 0) < obj["metadata"]["generation"]:
            found[name_of(obj)] = (Workload(obj).replicas - updated) + (total - updated)
    return found


def crashing_owned_pod(objects: Objects) -> PodState | None:
    """Return a custom resource's long-running pod that has crashed and is still down, if any.

    Such a pod belongs to no ``Workload``, so ``replica_counts`` does not cover it.
    """
    counted = {name_of(pod) for pods in pods_by_workload(objects).values() for pod in pods}
    for pod in objects.get("pods", ()):
        state, status = state_of(pod), pod["status"]
        has_ended = any("terminated" in c["state"] for c in status.get("containerStatuses", ()))
        is_crashing = state.state == "CrashLoopBackOff" or (state.state == STARTING and has_ended)
        is_server = pod["spec"]["restartPolicy"] == "Always" and status.get("phase") != "Failed"
        if is_crashing and is_server and state.name not in counted:
            return state
    return None
