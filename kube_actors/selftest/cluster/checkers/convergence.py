"""Convergence conditions: what must hold after the faults stop, with dead machines still down.

Pure: it reads the objects in the history and lists what is missing. As in Kubernetes, a pod on a
dead node cannot terminate, so it and whatever waits for it are exempt. So are pods that fit on no
node, and their owners.
"""

from kube_actors.api import has_condition
from kube_actors.selftest.cluster.checkers.claims import CLAIMS, unreconciled_token_secrets, users
from kube_actors.selftest.cluster.checkers.objects import (
    PODS,
    active_pods,
    is_terminating,
    labels_of,
    load,
    node_of,
    requests,
)
from kube_actors.selftest.cluster.checkers.quotas import miscounted_quotas
from kube_actors.selftest.cluster.history import History, Object


def unfinished(history: History, dead_nodes: tuple[str, ...]) -> list[tuple[str, str]]:
    """Return (invariant, description) for everything that has not converged."""
    problems = [
        ("dependents-go", f"{key} has no owner left")
        for key in orphans(history, dead_nodes)
        # Once it is being deleted, ``_still_terminating`` says whether it may still wait.
        if not is_terminating(history.objects[key])
    ]
    unschedulable_owners = _owners_of_unschedulable_pods(history, dead_nodes)
    unconverged = [
        *_deployment_problems(history, dead_nodes, unschedulable_owners),
        *_job_problems(history, dead_nodes, unschedulable_owners),
        *_endpoint_problems(history, dead_nodes),
        *_still_terminating(history, dead_nodes),
        *_outlived_namespace(history),
        *miscounted_quotas(history),
        *unreconciled_token_secrets(history),
    ]
    return problems + [("controllers-converge", text) for text in unconverged]


def orphans(history: History, exempt_nodes: tuple[str, ...] = ()) -> list[str]:
    """List the objects whose owners are all gone, except pods on the dead ``exempt_nodes``."""
    uids = {obj["metadata"]["uid"]: None for obj in history.objects.values() if "metadata" in obj}
    orphan_keys = []
    for key, obj in history.objects.items():
        owners = (obj.get("metadata") or {}).get("ownerReferences") or ()
        is_on_dead_node = (obj.get("spec") or {}).get("nodeName") in exempt_nodes
        if owners and not is_on_dead_node and all(owner["uid"] not in uids for owner in owners):
            orphan_keys.append(key)
    return orphan_keys


def _deployment_problems(
    history: History, dead_nodes: tuple[str, ...], unschedulable_owners: set[str]
) -> list[str]:
    """Describe the Deployments whose status or live pods do not match their spec.

    Those that are being deleted, or have a pod that fits on no node, are exempt.
    """
    problems = []
    for deployment in history.of("apps/deployments").values():
        spec = deployment["spec"]
        status = deployment.get("status") or {}
        name = deployment["metadata"]["name"]
        replicas = spec.get("replicas", 1)
        if is_terminating(deployment) or deployment["metadata"]["uid"] in unschedulable_owners:
            continue
        if status.get("observedGeneration") != deployment["metadata"].get("generation"):
            problems.append(f"deployment {name}: its newest generation was not observed")
            continue
        problems += [
            f"deployment {name}: {field} {status.get(field) or 0} of {replicas}"
            for field in ("replicas", "updatedReplicas", "availableReplicas")
            if (status.get(field) or 0) != replicas
        ]
        pods = active_pods(history, deployment["metadata"]["namespace"])
        live_pods = [
            pod
            for pod in pods
            if labels_of(pod).get("app") == name and node_of(pod) not in dead_nodes
        ]
        if len(live_pods) != replicas:
            problems.append(f"deployment {name}: {len(live_pods)} living pods of {replicas}")
    return problems


def _owners_of_unschedulable_pods(history: History, dead_nodes: tuple[str, ...]) -> set[str]:
    """Collect the UIDs of the direct and indirect owners of pods that fit on no live node."""
    nodes = [
        node
        for node in history.of("core/nodes").values()
        if node["metadata"]["name"] not in dead_nodes
    ]
    loads = [load(history, node) for node in nodes]
    waiting = (p for p in history.of(PODS).values() if not node_of(p) and not is_terminating(p))
    pods = [pod for pod in waiting if not any(_fits(pod, node_load) for node_load in loads)]
    return _owner_uids(history, pods)


def _owner_uids(history: History, dependents: list[Object]) -> set[str]:
    """Collect the UIDs of the direct and indirect owners of some objects."""
    by_uid = {obj["metadata"]["uid"]: obj for obj in history.objects.values() if "metadata" in obj}
    found: set[str] = set()
    while dependents:
        owners = (o for obj in dependents for o in obj["metadata"].get("ownerReferences") or ())
        uids = {owner["uid"] for owner in owners} - found
        found |= uids
        dependents = [by_uid[uid] for uid in uids if uid in by_uid]
    return found


def _fits(pod: Object, node_load: dict[str, tuple[float, float]]) -> bool:
    pod_requests = {"pods": 1.0, **requests(pod)}
    return all(
        used + pod_requests[resource] <= allocatable
        for resource, (used, allocatable) in node_load.items()
        if resource in pod_requests
    )


def _job_problems(
    history: History, dead_nodes: tuple[str, ...], unschedulable_owners: set[str]
) -> list[str]:
    """Describe the unfinished Jobs.

    Those that are terminating, unschedulable or waiting for a dead node are exempt.
    """
    # A Job finishes only when all its pods have terminated.
    problems = []
    stuck = _blocked_by_dead_nodes(history, dead_nodes)
    for job in history.of("batch/jobs").values():
        is_finished = has_condition(job, "Complete") or has_condition(job, "Failed")
        uid = job["metadata"]["uid"]
        is_exempt = is_terminating(job) or uid in stuck or uid in unschedulable_owners
        if not is_finished and not is_exempt:
            succeeded = (job.get("status") or {}).get("succeeded", 0)
            completions = job["spec"].get("completions", 1)
            problems.append(
                f"job {job['metadata']['name']}: {succeeded} of {completions} succeeded"
            )
    return problems


def _endpoint_problems(history: History, dead_nodes: tuple[str, ...]) -> list[str]:
    """Describe the Services whose ready endpoints differ from their ready pods on live nodes."""
    problems = []
    for service in history.of("core/services").values():
        selector = service["spec"].get("selector") or {}
        name = service["metadata"]["name"]
        namespace = service["metadata"]["namespace"]
        if not selector or is_terminating(service):
            continue
        pod_ips = sorted(
            pod["status"]["podIP"]
            for pod in history.within(PODS, namespace)
            if selector.items() <= labels_of(pod).items()
            and not is_terminating(pod)
            and node_of(pod) not in dead_nodes
            and has_condition(pod, "Ready")
        )
        endpoint_ips = _ready_addresses(history, name, namespace)
        if pod_ips != endpoint_ips:
            problems.append(f"service {name}: ready pods {pod_ips}, endpoints {endpoint_ips}")
    return problems


def _ready_addresses(history: History, service_name: str, namespace: str) -> list[str]:
    """Return the sorted addresses of the ready endpoints in a Service's EndpointSlices."""
    addresses = []
    for endpoint_slice in history.within("discovery.k8s.io/endpointslices", namespace):
        if labels_of(endpoint_slice).get("kubernetes.io/service-name") != service_name:
            continue
        for endpoint in endpoint_slice.get("endpoints") or ():
            if (endpoint.get("conditions") or {}).get("ready"):
                addresses += endpoint["addresses"]
    return sorted(addresses)


def _still_terminating(history: History, dead_nodes: tuple[str, ...]) -> list[str]:
    """List the objects that were deleted and still exist."""
    problems = []
    stuck = _blocked_by_dead_nodes(history, dead_nodes)
    for key, obj in history.objects.items():
        meta = obj.get("metadata") or {}
        if not meta.get("deletionTimestamp") or meta.get("uid") in stuck:
            continue
        if meta.get("namespace") in stuck or node_of(obj) in dead_nodes:
            continue
        if f"/{CLAIMS}/" in key and users(history, obj):
            continue
        problems.append(f"{key} was deleted and is still there")
    return problems


def _outlived_namespace(history: History) -> list[str]:
    """List the objects that outlived their namespace."""
    namespaces = {obj["metadata"]["name"]: None for obj in history.of("core/namespaces").values()}
    problems = []
    for key, obj in history.objects.items():
        namespace = (obj.get("metadata") or {}).get("namespace")
        if namespace and namespace not in namespaces:
            problems.append(f"{key} is left of a namespace that is gone")
    return problems


def _blocked_by_dead_nodes(history: History, dead_nodes: tuple[str, ...]) -> set[str]:
    """Collect the uids of owners, and the namespaces, that wait for a pod of a dead node."""
    pods = [pod for pod in history.of(PODS).values() if node_of(pod) in dead_nodes]
    namespaces = {pod["metadata"]["namespace"] for pod in pods} - {"default"}
    return _owner_uids(history, pods) | namespaces
