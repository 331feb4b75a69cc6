"""Disruption controller: maintains the status of PodDisruptionBudgets (PDBs).

The eviction subresource decrements ``status.disruptionsAllowed`` and adds the pod to
``disruptedPods``. This controller recounts healthy pods and removes entries for pods that were
deleted or whose eviction timed out. As in Kubernetes, percentages are relative to the scale of the
pods' controllers (pkg/controller/disruption).
"""

import sys
from collections.abc import Mapping, Sequence

from attrs import asdict, field

from kube_actors._base.frozen import frozen
from kube_actors.api import Condition, Object, StatusError, new_condition, set_condition
from kube_actors.api.manifest import kept_json
from kube_actors.api.selectors import LabelSelector, from_label_selector
from kube_actors.controllers.loop import (
    CachedObject,
    Controller,
    Discover,
    Effect,
    Emit,
    Fetch,
    Reference,
    RequeueAfter,
    Round,
    View,
    Watch,
    Whole,
    attribute_index,
    controller_uid,
    identity,
    key_of,
    own_key,
    reference_to,
    seconds,
    split_key,
)
from kube_actors.controllers.objects.int_or_percent import scaled_value
from kube_actors.controllers.objects.owners import BY_UID, scale_path
from kube_actors.controllers.objects.pods import PodRecord, pod_record
from kube_actors.controllers.objects.selection import (
    chosen_from,
    labelled,
    required_labels_of,
    selecting,
    selectors_for,
)
from kube_actors.controllers.objects.statuses import write_status

DISRUPTED_FOR_S = 120.0
SCALED = ("replicasets", "statefulsets", "deployments", "replicationcontrollers")


class Uncountable(ValueError):
    """Raised when the number of pods that a PodDisruptionBudget expects cannot be determined."""


@frozen
class ScaleRecord(CachedObject):
    """A workload's desired replicas and the UID of its controlling owner."""

    owner_uid: str
    replicas: int


@frozen
class BudgetPod(PodRecord):
    """A cached pod for the disruption controller, with its owner's apiVersion, kind and name."""

    controller: tuple[str, ...] = ()


@frozen
class BudgetRecord(Whole):
    """A cached PodDisruptionBudget with its parsed selector (None if invalid)."""

    selector: LabelSelector | None


@frozen
class BudgetState:
    """The input for reconciling one PodDisruptionBudget: the budget and the pods that it selects.

    ``scales`` is keyed by the UID of each pod's controller. A value is the (UID, desired replicas)
    of the top-level workload, such as a ReplicaSet's Deployment, or None if that is not cached.
    """

    budget: Object
    pods: Sequence[BudgetPod] = ()
    scales: Mapping[str, tuple[str, int] | None] = field(factory=dict)


def scale_record(obj: Object) -> ScaleRecord:
    """Build a workload's cache record with its desired replicas."""
    replicas = (obj.get("spec") or {}).get("replicas", 1)
    return ScaleRecord(*identity(obj), owner_uid=controller_uid(obj), replicas=replicas)


def budget_pod(obj: Object) -> BudgetPod:
    """Build a pod's cache record for the disruption controller."""
    owners = (one for one in obj["metadata"].get("ownerReferences") or () if one.get("controller"))
    named = next(((one["apiVersion"], one["kind"], one["name"]) for one in owners), ())
    counted = asdict(pod_record(obj), recurse=False)
    return BudgetPod(**counted, controller=tuple(map(sys.intern, named)))


def _selector(budget: Object) -> LabelSelector | None:
    try:
        return from_label_selector((budget.get("spec") or {}).get("selector"))
    except StatusError:
        return None


def budget_record(obj: Object) -> BudgetRecord:
    """Build a PodDisruptionBudget's cache record: the full object and its parsed selector."""
    return BudgetRecord(*identity(obj), kept_json(obj), _selector(obj))


def expected_and_desired(state: BudgetState, round_: Round) -> tuple[int, int]:
    """Return how many pods a PodDisruptionBudget expects and how many of them must be healthy.

    Raises Uncountable if a pod's controller has no scale, and Unanswered if the reconcile loop must
    read from the API server first.
    """
    spec = state.budget.get("spec") or {}
    unavailable, least = spec.get("maxUnavailable"), spec.get("minAvailable")
    if unavailable is None and isinstance(least, int):
        return len(state.pods), least
    owned = {pod.owner_uid: pod for pod in state.pods if pod.owner_uid}
    known = (state.scales.get(uid) for uid in owned)
    others = [pod for uid, pod in owned.items() if state.scales.get(uid) is None]
    expected = sum(dict(filter(None, known)).values()) + _fetched_replicas(others, round_)
    if unavailable is not None:
        allowed = scaled_value(unavailable, expected, round_up=True)
        return expected, max(0, expected - allowed)
    return expected, scaled_value(least if least is not None else 1, expected, round_up=True)


def _fetched_replicas(pods: Sequence[BudgetPod], round_: Round) -> int:
    """Sum the desired replicas of uncached controllers by reading their scale subresource."""
    answers = round_.need(*(Fetch(_scale_path(pod, round_)) for pod in pods))
    for pod, found in zip(pods, answers, strict=True):
        if isinstance(found, StatusError) and found.code != 404:
            raise Uncountable(found.message)
        if isinstance(found, StatusError) or found["metadata"]["uid"] != pod.owner_uid:
            raise Uncountable(f'found no controllers for pod "{pod.name}"')
    return sum((found.get("spec") or {}).get("replicas", 0) for found in answers)


def _scale_path(pod: BudgetPod, round_: Round) -> str:
    api_version, name, named = pod.controller
    (kinds,) = round_.need(Discover())
    if (kind := kinds.by_kind(api_version, name)) is None:
        raise Uncountable(f'no matches for kind "{name}" in version "{api_version}"')
    if "scale" not in kind.subresources:
        raise Uncountable(f"{kind.group_resource} does not implement the scale subresource")
    return scale_path(kind, pod.namespace, named)


def reconcile(state: BudgetState, round_: Round) -> tuple[Effect, ...]:
    """Count a PodDisruptionBudget's healthy pods and write the allowed disruptions."""
    budget, owner = state.budget, reference_to(state.budget)
    old = budget.get("status") or {}
    disrupted, next_s = _disrupted(old.get("disruptedPods") or {}, state.pods, round_.now_s)
    later = () if next_s is None else (RequeueAfter(next_s),)
    try:
        expected, desired = expected_and_desired(state, round_)
    except Uncountable as error:
        condition = _condition(budget, "SyncFailed", f"{error}", round_)
        conditions = set_condition(old.get("conditions"), condition)
        written = write_status(budget, {**old, "disruptionsAllowed": 0, "conditions": conditions})
        text = f"Failed to calculate the number of expected pods: {error}"
        event = Emit(owner, "CalculateExpectedPodCountFailed", text, "Warning")
        return (*written, *((event,) if written else ()), *later)
    healthy = sum(1 for pod in state.pods if pod.ready and pod.active and pod.name not in disrupted)
    allowed = max(0, healthy - desired) if expected > 0 else 0
    condition = _condition(budget, "SufficientPods" if allowed else "InsufficientPods", "", round_)
    new = {
        "observedGeneration": budget["metadata"].get("generation", 0),
        "disruptionsAllowed": allowed,
        "currentHealthy": healthy,
        "desiredHealthy": desired,
        "expectedPods": expected,
        "conditions": set_condition(old.get("conditions"), condition),
    }
    if disrupted:
        new["disruptedPods"] = disrupted
    written = write_status(budget, new)
    return (*written, *(_unmanaged(state, owner) if written else ()), *later)


def _condition(budget: Object, reason: str, message: str, round_: Round) -> Condition:
    return new_condition(
        "DisruptionAllowed",
        "True" if reason == "SufficientPods" else "False",
        reason,
        message,
        round_.timestamp,
        observedGeneration=budget["metadata"].get("generation", 0),
    )


def _unmanaged(state: BudgetState, owner: Reference) -> tuple[Effect, ...]:
    """Emit an event if no pod matches, or if pods without a controller distort the count."""
    spec = state.budget.get("spec") or {}
    if not state.pods:
        return (Emit(owner, "NoPods", "No matching pods found"),)
    if isinstance(spec.get("minAvailable"), int) or all(pod.owner_uid for pod in state.pods):
        return ()
    text = (
        "Pods selected by this PodDisruptionBudget were found to be unmanaged. As a result, the"
        " status of the PDB cannot be calculated correctly, which may result in undefined behavior."
        ' To account for these pods please set ".spec.minAvailable" field of the PDB to an integer'
        " value."
    )
    return (Emit(owner, "UnmanagedPods", text, "Warning"),)


def _disrupted(
    noted: Mapping[str, str], pods: Sequence[PodRecord], now_s: float
) -> tuple[dict[str, str], float | None]:
    """Return the ``disruptedPods`` entries still pending, and the delay until one expires."""
    present = {pod.name: pod for pod in pods}
    kept: dict[str, str] = {}
    waits: list[float] = []
    for name, since in noted.items():
        age_s = now_s - (seconds(since) or now_s)
        pod = present.get(name)
        if pod is not None and not pod.deleting and age_s < DISRUPTED_FOR_S:
            kept[name] = since
            waits.append(DISRUPTED_FOR_S - age_s)
    return kept, min(waits, default=None)


def gather(view: View, key: str) -> BudgetState | None:
    """Collect a PodDisruptionBudget, its pods, and the desired replicas of their workloads."""
    namespace, name = split_key(key)
    record: BudgetRecord | None = view.get("poddisruptionbudgets", namespace, name)
    if record is None or record.selector is None:
        return None
    budget, selector = record.object(), record.selector
    pods = tuple(
        pod
        for pod in chosen_from(view, "pods", "labelled", namespace, required_labels_of(selector))
        if selector.matches(pod.labels)
    )
    scales: dict[str, tuple[str, int] | None] = {}
    for pod in pods:
        if pod.owner_uid and pod.owner_uid not in scales:
            scales[pod.owner_uid] = _scale(view, pod.owner_uid)
    return BudgetState(budget, pods, scales)


def _scale(view: View, uid: str) -> tuple[str, int] | None:
    """Return the UID and replicas of the topmost cached controller, starting at ``uid``."""
    for kind in SCALED:
        for workload in view.indexed(kind, "uid", uid):
            above = _scale(view, workload.owner_uid) if workload.owner_uid else None
            return above or (uid, int(workload.replicas))
    return None


def _pod_keys(view: View, old: PodRecord | None, new: PodRecord | None) -> list[str]:
    if old == new:
        return []
    record = new if new is not None else old
    assert record is not None
    return [
        key_of(budget.namespace, budget.name)
        for budget in selectors_for(view, "poddisruptionbudgets", "selecting", record)
        if budget.selector is not None and budget.selector.matches(record.labels)
    ]


def _selecting(budget: BudgetRecord) -> tuple[str, ...]:
    if budget.selector is None:
        return ()
    return selecting(budget.namespace, required_labels_of(budget.selector))


def _scale_keys(view: View, old: ScaleRecord | None, new: ScaleRecord | None) -> list[str]:
    """Enqueue all PodDisruptionBudgets in a workload's namespace; scale changes are rare."""
    record = new if new is not None else old
    if old == new or record is None:
        return []
    budgets = view.indexed("poddisruptionbudgets", "namespace", record.namespace)
    return [key_of(budget.namespace, budget.name) for budget in budgets]


DISRUPTION: Controller[BudgetState] = Controller(
    name="disruption",
    source="controllermanager",
    account="disruption-controller",
    watches=(
        Watch(
            "poddisruptionbudgets",
            budget_record,
            own_key,
            {"namespace": attribute_index("namespace"), "selecting": _selecting},
            updated=True,
        ),
        Watch("pods", budget_pod, _pod_keys, {"labelled": labelled}),
        *(Watch(kind, scale_record, _scale_keys, BY_UID) for kind in SCALED),
    ),
    gather=gather,
    reconcile=reconcile,
    idle_without="poddisruptionbudgets",
    interval_s=0.1,
)
