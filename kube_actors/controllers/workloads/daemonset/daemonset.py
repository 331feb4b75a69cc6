"""The DaemonSet controller: records templates, writes the status, adds and removes pods.

The scheduler binds each pod through a node affinity on the node's name. Templates are stored as
ControllerRevisions, so that an update can be undone; a rollback keeps pods that still have the
restored template.
"""

from collections.abc import Sequence
from typing import Any

from kube_actors._base.frozen import frozen
from kube_actors.api import Object
from kube_actors.controllers.loop import (
    Controller,
    Effect,
    Reference,
    RequeueAfter,
    Round,
    View,
    Watch,
    independent,
    key_of,
    own_key,
    reference_to,
    split_key,
)
from kube_actors.controllers.objects.claims import claim
from kube_actors.controllers.objects.naming import safe_suffix, suffixed
from kube_actors.controllers.objects.owners import (
    BY_CLAIMANT,
    BY_OWNER,
    claimant,
    claimant_keys,
    orphan_in,
    owner_keys,
    workload,
    workload_selector,
)
from kube_actors.controllers.objects.pod_template import pod_from
from kube_actors.controllers.objects.pods import PodRecord, availability_wait
from kube_actors.controllers.objects.statuses import write_status
from kube_actors.controllers.workloads.controller_revisions import (
    HASH_LABEL,
    TemplateRevision,
    forget_old,
    record_template,
    revision_name,
    template_revision,
)
from kube_actors.controllers.workloads.daemonset.changes import Daemons, changes
from kube_actors.controllers.workloads.daemonset.nodes import (
    DaemonNode,
    daemon_node,
    daemon_pod,
    eligible_nodes,
    tolerations,
)
from kube_actors.controllers.workloads.pod_changes import (
    as_retries,
    create_pods,
    delete_pods,
    name_seed,
)

TEMPLATE_GENERATION = "deprecated.daemonset.template.generation"


@frozen
class DaemonState:
    """A DaemonSet, all nodes, and its pods; a pod's ``node`` is its bound or target node."""

    daemonset: Object
    nodes: Sequence[DaemonNode]
    pods: Sequence[PodRecord]
    revisions: Sequence[TemplateRevision] = ()
    orphans: Sequence[PodRecord] = ()


def reconcile(state: DaemonState, round_: Round) -> tuple[Effect, ...]:
    """Keep one pod of the current template on every eligible node, and write the status."""
    daemonset, spec = state.daemonset, state.daemonset["spec"]
    owner, template = reference_to(daemonset), spec["template"]
    hash_ = revision_name(daemonset, state.revisions).rpartition("-")[2]
    by_node: dict[str, list[PodRecord]] = {}
    for pod in sorted(state.pods, key=lambda pod: (pod.created_s, pod.name)):
        by_node.setdefault(pod.node, []).append(pod)
    places = eligible_nodes(template, state.nodes)
    daemons = Daemons(spec, places, by_node, hash_, round_.now_s)
    written = _status_effects(daemonset, daemons, {node.name for node in state.nodes})
    if daemonset["metadata"].get("deletionTimestamp"):
        return written
    selector = workload_selector(spec.get("selector"))
    claims = claim("Pod", owner, selector, state.pods, state.orphans, round_)
    if claims:
        return claims
    found = changes(daemons, round_)
    seed = name_seed(owner.uid, state.pods, round_)
    pods = [_pod(daemonset, owner, node, seed, hash_) for node in found.missing]
    return (
        *record_template(daemonset, state.revisions),
        *independent(
            written,
            delete_pods(owner, found.doomed),
            create_pods(owner, as_retries(pods, state.pods, round_)),
            _forget(state, owner),
        ),
        *(() if found.wait_s is None else (RequeueAfter(found.wait_s),)),
    )


def _forget(state: DaemonState, owner: Reference) -> tuple[Effect, ...]:
    """Delete unused ControllerRevisions beyond ``revisionHistoryLimit``."""
    spec = state.daemonset["spec"]
    present = revision_name(state.daemonset, state.revisions)
    used = frozenset(
        {present, *(f"{owner.name}-{pod.labels.get(HASH_LABEL, '')}" for pod in state.pods)}
    )
    # Unlike for a StatefulSet, old revisions that pods still use count towards the limit.
    held = sum(each.name in used and each.name != present for each in state.revisions)
    limit = max(0, spec.get("revisionHistoryLimit", 10) - held)
    return forget_old(state.revisions, used, limit)


def _pod(daemonset: Object, owner: Reference, node: str, seed: str, hash_: str) -> Object:
    """Build the DaemonSet's pod for one node."""
    name = suffixed(owner.name, safe_suffix(f"{seed}/{node}/{hash_}", 5))
    template = daemonset["spec"]["template"]
    spec = template.get("spec") or {}
    here = {"matchFields": [{"key": "metadata.name", "operator": "In", "values": [node]}]}
    affinity = dict(spec.get("affinity") or {})
    node_affinity = dict(affinity.get("nodeAffinity") or {})
    node_affinity["requiredDuringSchedulingIgnoredDuringExecution"] = {"nodeSelectorTerms": [here]}
    affinity["nodeAffinity"] = node_affinity
    counted = (daemonset["metadata"].get("annotations") or {}).get(TEMPLATE_GENERATION)
    return pod_from(
        template,
        owner,
        name,
        generate_name=f"{owner.name}-",
        labels={HASH_LABEL: hash_} | ({"pod-template-generation": counted} if counted else {}),
        spec={"affinity": affinity, "tolerations": tolerations(spec)},
    )


def _status_effects(daemonset: Object, daemons: Daemons, known: set[str]) -> tuple[Effect, ...]:
    wanted = daemons.places.wanted
    oldest = [running[0] for node in sorted(wanted) if (running := daemons.on(node))]
    available = sum(map(daemons.available, oldest))
    status: dict[str, Any] = {
        "currentNumberScheduled": len(oldest),
        "desiredNumberScheduled": len(wanted),
        "numberMisscheduled": sum(
            1 for node in daemons.by_node if node in known - wanted and daemons.on(node)
        ),
        "numberReady": sum(pod.ready for pod in oldest),
        "observedGeneration": daemonset["metadata"].get("generation", 0),
    }
    optional = {
        "numberAvailable": available,
        "numberUnavailable": len(wanted) - available,
        "updatedNumberScheduled": sum(map(daemons.is_new, oldest)),
    }
    status |= {name: count for name, count in optional.items() if count}
    min_ready_s = daemons.spec.get("minReadySeconds", 0)
    pods = [pod for running in daemons.by_node.values() for pod in running if pod.active]
    return (
        *write_status(daemonset, status),
        *availability_wait(pods, min_ready_s, daemons.now_s),
    )


def gather(view: View, key: str) -> DaemonState | None:
    """Collect a DaemonSet, the nodes and its pods."""
    daemonset = workload(view, "daemonsets", key)
    if daemonset is None:
        return None
    uid = daemonset["metadata"]["uid"]
    return DaemonState(
        daemonset,
        view.values("nodes"),
        view.indexed("pods", "owner_uid", uid),
        view.indexed("controllerrevisions", "owner_uid", uid),
        view.indexed("pods", "orphan", split_key(key)[0]),
    )


def _node_keys(view: View, old: DaemonNode | None, new: DaemonNode | None) -> list[str]:
    if old == new:
        return []
    return [key_of(one.namespace, one.name) for one in view.values("daemonsets")]


DAEMONSET: Controller[DaemonState] = Controller(
    name="daemonset",
    account="daemon-set-controller",
    watches=(
        Watch("daemonsets", claimant, own_key, BY_CLAIMANT, updated=True),
        Watch("nodes", daemon_node, _node_keys),
        Watch("pods", daemon_pod, claimant_keys("daemonsets"), {**BY_OWNER, "orphan": orphan_in}),
        Watch("controllerrevisions", template_revision, owner_keys("daemonsets"), BY_OWNER),
    ),
    gather=gather,
    reconcile=reconcile,
    idle_without="daemonsets",
    interval_s=0.05,
)
