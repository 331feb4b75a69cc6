"""Label selector index: matches selectors to objects and back without a full scan.

Objects are indexed by namespace and by each label; selectors by one label that they require. A
lookup costs in proportion to its results. A few well-known labels, such as ``pod-template-hash``
and ``app.kubernetes.io/managed-by``, are not indexed.
"""

from collections.abc import Mapping, Sequence
from typing import Any

from kube_actors.api.selectors import LabelSelector, Operator
from kube_actors.controllers.loop import View

_NO_PLACES = frozenset(
    {
        "app.kubernetes.io/managed-by",
        "app.kubernetes.io/part-of",
        "apps.kubernetes.io/pod-index",
        "controller-revision-hash",
        "pod-template-hash",
        "statefulset.kubernetes.io/pod-name",
    }
)
_EXACT = (Operator.EQUALS, Operator.DOUBLE_EQUALS, Operator.IN)


def _place(namespace: str, key: str, value: str) -> str:
    return f"{namespace}/{key}={value}"


def labelled(record: Any) -> tuple[str, ...]:
    """Return the index keys under which label selectors can find a cached object.

    There is one for its namespace and one for each label, except the few unindexed labels.
    """
    space, labels = record.namespace, record.labels.items()
    return (space, *(_place(space, *label) for label in labels if label[0] not in _NO_PLACES))


def required_labels_of(selector: LabelSelector) -> dict[str, str]:
    """Return the labels for which a selector requires exactly one value."""
    return {
        one.key: one.values[0]
        for one in selector.requirements
        if one.operator in _EXACT and len(one.values) == 1
    }


def selecting(namespace: str, required_labels: Mapping[str, str]) -> tuple[str, ...]:
    """Return the index key for an object that has a label selector, such as a Service.

    ``required_labels`` holds the labels that the selector requires. The key is made from the
    namespace and the alphabetically first of these labels, skipping the few that are not indexed.
    If no label is left, the key is just the namespace.
    """
    for key in sorted(required_labels):
        if key not in _NO_PLACES:
            return (_place(namespace, key, required_labels[key]),)
    return (namespace,)


def selectors_for(view: View, kind: str, index: str, record: Any) -> list[Any]:
    """Use the label index to find objects, such as Services, whose selector may match ``record``.

    The caller must still apply each selector.
    """
    return [found for place in labelled(record) for found in view.indexed(kind, index, place)]


def chosen_from(
    view: View, kind: str, index: str, namespace: str, required_labels: Mapping[str, str]
) -> Sequence[Any]:
    """Use the label index to find the cached objects that may match a selector.

    ``required_labels`` holds the labels that the selector requires. The result is a small superset
    of the matches, so the caller must still apply the selector.
    """
    places = [
        _place(namespace, *label) for label in required_labels.items() if label[0] not in _NO_PLACES
    ]
    best = min(places, key=lambda place: view.count(kind, index, place), default=namespace)
    return view.indexed(kind, index, best)
