"""ReplicaSet and ReplicationController controllers: maintain the desired number of pods.

Only active pods count: a terminating or finished pod is replaced at once. Matching orphans are
adopted, and owned pods that no longer match are released. Pod names are derived from the set's UID
and its cached pods, so a lost response or a stale cache creates no duplicates. The status describes
the pods before this reconcile's changes.
"""

import sys
from collections.abc import Mapping, Sequence
from functools import partial
from typing import Any

import orjson
from attrs import field

from kube_actors._base.frozen import frozen
from kube_actors.api import Object, drop_condition, find_condition, new_condition, set_condition
from kube_actors.api.manifest import kept_json
from kube_actors.api.selectors import LabelSelector
from kube_actors.controllers.loop import (
    CachedObject,
    Controller,
    Effect,
    Key,
    Reference,
    Round,
    View,
    Watch,
    controller_uid,
    identity,
    independent,
    own_key,
    split_key,
)
from kube_actors.controllers.objects.claims import claim
from kube_actors.controllers.objects.naming import safe_suffix
from kube_actors.controllers.objects.owners import (
    BY_CLAIMANT,
    BY_OWNER,
    claimant_keys,
    orphan_in,
    workload_selector,
)
from kube_actors.controllers.objects.pod_template import pod_from
from kube_actors.controllers.objects.pods import PodRecord, availability_wait, pod_record
from kube_actors.controllers.objects.statuses import status_patch
from kube_actors.controllers.workloads.pod_changes import (
    as_retries,
    create_pods,
    delete_pods,
    name_seed,
)
from kube_actors.controllers.workloads.pod_ranking import choose_for_deletion

BURST_REPLICAS = 500
NAME_MAX = 58  # leaves room for the suffix in a 63 character label


@frozen
class ReplicaSetRecord(CachedObject):
    """A cached ReplicaSet or ReplicationController, depending on ``kind``.

    ``template`` is the pod template as JSON; ``owner_uid`` the controlling Deployment's.
    """

    api_version: str
    kind: str
    owner_uid: str
    generation: int
    replicas: int
    min_ready_s: int
    selector: LabelSelector | None
    template_labels: Mapping[str, str]
    template: bytes
    status: Mapping[str, Any]
    deleting: bool

    @property
    def reference(self) -> Reference:
        """A reference to the set, for owner references and events."""
        return Reference(self.api_version, self.kind, self.namespace, self.name, self.uid)


@frozen
class ReplicaSetState:
    """The input for reconciling one ReplicaSet: the pods it owns and the orphans it may adopt.

    ``related_on_node`` counts, per node, the active pods of the same Deployment's ReplicaSets. It
    is used to choose the pods to delete.
    """

    replicaset: ReplicaSetRecord
    owned: Sequence[PodRecord] = ()
    orphans: Sequence[PodRecord] = ()
    related_on_node: Mapping[str, int] = field(factory=dict)


def replicaset_record(obj: Object) -> ReplicaSetRecord:
    """Build the cache record of a ReplicaSet or ReplicationController."""
    meta, spec = obj["metadata"], obj.get("spec") or {}
    template, selector = spec.get("template") or {}, spec.get("selector")
    if obj["kind"] == "ReplicationController":
        selector = {"matchLabels": selector or {}}
    return ReplicaSetRecord(
        *identity(obj),
        api_version=sys.intern(obj["apiVersion"]),
        kind=sys.intern(obj["kind"]),
        owner_uid=controller_uid(obj),
        generation=meta.get("generation", 0),
        replicas=spec.get("replicas", 1),
        min_ready_s=spec.get("minReadySeconds", 0),
        selector=workload_selector(selector),
        template_labels=(template.get("metadata") or {}).get("labels") or {},
        template=kept_json(template),
        status=obj.get("status") or {},
        deleting=bool(meta.get("deletionTimestamp")),
    )


def _siblings(kind: str, view: View, replicaset: ReplicaSetRecord) -> Sequence[ReplicaSetRecord]:
    if not replicaset.owner_uid:
        return (replicaset,)
    return view.indexed(kind, "owner_uid", replicaset.owner_uid)


def _gather(kind: str, view: View, key: Key) -> ReplicaSetState | None:
    """Collect a set, its pods, adoptable orphans and its siblings' pod counts per node."""
    namespace, name = split_key(key)
    replicaset = view.get(kind, namespace, name)
    if replicaset is None:
        return None
    owned = tuple(view.indexed("pods", "owner_uid", replicaset.uid))
    orphans = tuple(view.indexed("pods", "orphan", namespace))
    related: dict[str, int] = {}
    active = sum(1 for pod in owned if pod.active)
    if active > replicaset.replicas:
        for sibling in _siblings(kind, view, replicaset):
            for pod in view.indexed("pods", "owner_uid", sibling.uid):
                if pod.active and pod.node:
                    related[pod.node] = related.get(pod.node, 0) + 1
    return ReplicaSetState(replicaset, owned, orphans, related)


def reconcile(state: ReplicaSetState, round_: Round) -> tuple[Effect, ...]:
    """Adopt or release pods, write the status, and create or delete pods to match the spec."""
    replicaset = state.replicaset
    if replicaset.selector is None:
        return ()
    status = _status_effects(replicaset, state.owned, round_)
    if replicaset.deleting:
        return status
    about, mine = replicaset.reference, [pod for pod in state.owned if pod.active]
    claims = claim("Pod", about, replicaset.selector, mine, state.orphans, round_)
    return claims or independent(status, _replica_effects(state, mine, round_))


def _status_effects(
    replicaset: ReplicaSetRecord, owned: Sequence[PodRecord], round_: Round
) -> tuple[Effect, ...]:
    active = [pod for pod in owned if pod.active]
    template = replicaset.template_labels.items()
    ready = [pod for pod in active if pod.ready]
    available = [pod for pod in ready if pod.available(replicaset.min_ready_s, round_.now_s)]
    counts = {
        "fullyLabeledReplicas": sum(1 for pod in active if template <= pod.labels.items()),
        "readyReplicas": len(ready),
        "availableReplicas": len(available),
    }
    new: dict[str, Any] = {
        "replicas": len(active),
        **{name: count for name, count in counts.items() if count},
        "observedGeneration": replicaset.generation,
    }
    if replicaset.kind == "ReplicaSet":
        new["terminatingReplicas"] = sum(1 for pod in owned if pod.terminating)
    conditions = _conditions(replicaset, round_)
    if conditions:
        new["conditions"] = conditions
    version, old = replicaset.resource_version, replicaset.status
    return (
        *status_patch(replicaset.reference, version, old, new),
        *availability_wait(ready, replicaset.min_ready_s, round_.now_s),
    )


def _conditions(replicaset: ReplicaSetRecord, round_: Round) -> list[dict[str, Any]]:
    old = replicaset.status.get("conditions")
    failure = next(iter(round_.failures("create", "delete", kind="Pod")), None)
    if failure is None:
        return drop_condition(old, "ReplicaFailure")
    if find_condition(old, "ReplicaFailure") is not None:
        return list(old or ())
    creating = failure.verb == "create"
    condition = new_condition(
        "ReplicaFailure",
        "True",
        "FailedCreate" if creating else "FailedDelete",
        failure.message if creating else f"unable to delete pods: {failure.message}",
        round_.timestamp,
    )
    return set_condition(old, condition)


def _replica_effects(
    state: ReplicaSetState, active: Sequence[PodRecord], round_: Round
) -> tuple[Effect, ...]:
    replicaset = state.replicaset
    missing = replicaset.replicas - len(active)
    if missing > 0:
        names = pod_names(replicaset, state.owned, min(missing, BURST_REPLICAS), round_)
        pods = as_retries(_pods(replicaset, names), state.owned, round_)
        return create_pods(replicaset.reference, pods)
    if missing < 0:
        count = min(-missing, BURST_REPLICAS)
        doomed = choose_for_deletion(active, state.related_on_node, count, round_.now_s)
        return delete_pods(replicaset.reference, doomed)
    return ()


def pod_names(
    replicaset: ReplicaSetRecord, owned: Sequence[PodRecord], count: int, round_: Round
) -> list[str]:
    """Generate ``count`` pod names that no owned pod has."""
    seed = name_seed(replicaset.uid, owned, round_)
    taken = {pod.name for pod in owned}
    names: list[str] = []
    place = 0
    while len(names) < count:
        name = f"{replicaset.name[: NAME_MAX - 1]}-{safe_suffix(f'{seed}{place}', 5)}"
        place += 1
        if name not in taken:
            taken.add(name)
            names.append(name)
    return names


def _pods(replicaset: ReplicaSetRecord, names: Sequence[str]) -> list[Object]:
    """Build pods that share everything but the name, as hundreds may wait to be created."""
    template = orjson.loads(replicaset.template)
    base = f"{replicaset.name[: NAME_MAX - 1]}-"
    pod = pod_from(template, replicaset.reference, "", generate_name=base)
    return [{**pod, "metadata": {**pod["metadata"], "name": name}} for name in names]


def _controller(name: str, kind: str) -> Controller[ReplicaSetState]:
    by = {**BY_CLAIMANT, **BY_OWNER}
    pods = {**BY_OWNER, "orphan": orphan_in}
    return Controller(
        name=name,
        account=f"{name}-controller",
        watches=(
            Watch(kind, replicaset_record, own_key, by, updated=True),
            Watch("pods", pod_record, claimant_keys(kind), pods),
        ),
        gather=partial(_gather, kind),
        reconcile=reconcile,
        idle_without=kind,
        workers=5,
        interval_s=0.1,
    )


REPLICASET = _controller("replicaset", "replicasets")
REPLICATION = _controller("replication", "replicationcontrollers")
