"""PodDisruptionBudgets for preemption: how many more of their pods may be evicted."""

from collections.abc import Iterable

from kube_actors._base.frozen import frozen
from kube_actors.api import Object, StatusError
from kube_actors.api.selectors import NOTHING, LabelSelector, from_label_selector
from kube_actors.scheduler.cache.buckets import remove_member
from kube_actors.scheduler.pods.pod import PodInfo


@frozen
class Budget:
    """The fields of a PodDisruptionBudget that preemption reads.

    ``allowed`` is how many more pods may be evicted. ``disrupted`` has the names of the pods that
    the budget already counts as disrupted.
    """

    namespace: str
    name: str
    selector: LabelSelector
    allowed: int
    disrupted: frozenset[str]


def project_budget(budget: Object) -> Budget:
    """Extract the fields that preemption needs from a policy/v1 PodDisruptionBudget."""
    metadata, status = budget["metadata"], budget.get("status") or {}
    chosen = (budget.get("spec") or {}).get("selector")
    try:
        # As in kube-scheduler, a budget with an empty selector matches no pod.
        selector = from_label_selector(chosen) if chosen else NOTHING
    except StatusError:
        selector = NOTHING
    return Budget(
        metadata["namespace"],
        metadata["name"],
        selector,
        status.get("disruptionsAllowed") or 0,
        frozenset(status.get("disruptedPods") or ()),
    )


class Budgets:
    """The scheduler's cache of PodDisruptionBudgets, by namespace."""

    def __init__(self) -> None:
        self._known: dict[str, dict[str, Budget]] = {}

    def change(self, old: Budget | None, new: Budget | None) -> None:
        """Add (``old`` is None), update or remove (``new`` is None) a budget."""
        if old is not None:
            remove_member(self._known, old.namespace, old.name)
        if new is not None:
            self._known.setdefault(new.namespace, {})[new.name] = new

    def violated_by(self, pods: Iterable[PodInfo]) -> list[PodInfo]:
        """Return the pods whose eviction, in the given order, would violate a budget."""
        spent: dict[tuple[str, str], int] = {}
        violating = []
        for pod in pods:
            over = False
            for name, budget in self._known.get(pod.namespace, {}).items():
                if pod.name in budget.disrupted or not budget.selector.matches(
                    pod.constraints.labels
                ):
                    continue
                key = (pod.namespace, name)
                spent[key] = spent.get(key, 0) + 1
                over = over or spent[key] > budget.allowed
            if over:
                violating.append(pod)
        return violating
