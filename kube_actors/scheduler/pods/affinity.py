"""A pod's labels, pod (anti-)affinity terms and topology spread constraints.

Pods of one template share one ``InterPodConstraints``, identified by ``spec_json``, the JSON of all
fields read. Matching follows core/v1, including the labels that ``matchLabelKeys`` and
``mismatchLabelKeys`` take from the pod itself.
"""

import sys
from collections.abc import Mapping, Sequence
from typing import Any

import attrs
import orjson

from kube_actors._base.frozen import frozen
from kube_actors.api import Object, StatusError, remembered
from kube_actors.api.manifest import kept_json
from kube_actors.api.selectors import (
    EVERYTHING,
    NOTHING,
    LabelSelector,
    from_label_selector,
)

Namespaces = Mapping[str, Mapping[str, str]]

NAMESPACE_NAME = "kubernetes.io/metadata.name"
CONTROLLER_KINDS = ("ReplicaSet", "ReplicationController", "StatefulSet")
HARD = "requiredDuringSchedulingIgnoredDuringExecution"
SOFT = "preferredDuringSchedulingIgnoredDuringExecution"


@frozen(cache_hash=True)
class PodSelector:
    """The set of pods that an affinity or topology spread rule refers to.

    A pod belongs to it if its labels match ``selector``, and its namespace is in ``namespaces`` or
    matches ``namespace_selector``. If ``owner`` is set, the pod's controller must also have that
    uid.
    """

    selector: LabelSelector
    namespaces: tuple[str, ...]
    namespace_selector: LabelSelector | None = None
    owner: str = ""

    def matches(self, pod: "InterPodConstraints", namespaces: Namespaces) -> bool:
        """Check whether a pod is in this set. ``namespaces`` has the labels of each namespace."""
        if self.owner and self.owner != pod.owner:
            return False
        if not self.selector.matches(pod.labels):
            return False
        if pod.namespace in self.namespaces:
            return True
        if self.namespace_selector is None:
            return False
        own = namespaces.get(pod.namespace) or {NAMESPACE_NAME: pod.namespace}
        return self.namespace_selector.matches(own)


@frozen(cache_hash=True)
class PodTerm:
    """A pod affinity or anti-affinity term.

    ``weight`` is 0 for a required term, positive for preferred affinity, and negative for preferred
    anti-affinity.
    """

    scope: PodSelector
    topology_key: str
    weight: int = 0


@frozen(cache_hash=True)
class SpreadConstraint:
    """A topology spread constraint; the ``honor_*`` fields are KEP-3094's inclusion policies."""

    max_skew: int
    topology_key: str
    hard: bool
    scope: PodSelector
    min_domains: int = 1
    honor_affinity: bool = True
    honor_taints: bool = False


@frozen
class InterPodConstraints:
    """What the inter-pod plugins read of a pod: its labels, affinity terms and spread constraints.

    Attributes:
        spec_json: The JSON of all fields that were read, by which instances are compared.
        owner: The uid of its ReplicaSet, ReplicationController or StatefulSet, or "".
        preferred: The preferred affinity terms and, with negative weights, anti-affinity terms.
        siblings: Selects the pods of the same owner; None if it has no owner.
        by_default: True if ``spread`` holds the profile's default constraints. Which pods those
            count is determined later.
    """

    spec_json: bytes = attrs.field(repr=False)
    namespace: str = attrs.field(eq=False)
    labels: Mapping[str, str] = attrs.field(eq=False)
    owner: str = attrs.field(eq=False)
    affinity: tuple[PodTerm, ...] = attrs.field(eq=False, repr=False)
    anti_affinity: tuple[PodTerm, ...] = attrs.field(eq=False, repr=False)
    preferred: tuple[PodTerm, ...] = attrs.field(eq=False, repr=False)
    spread: tuple[SpreadConstraint, ...] = attrs.field(eq=False, repr=False)
    siblings: PodSelector | None = attrs.field(eq=False, repr=False)
    by_default: bool = attrs.field(eq=False, repr=False)


def constraints_of(
    pod: Object, default_spread: Sequence[Mapping[str, Any]] = ()
) -> InterPodConstraints:
    """Extract a Pod's labels, inter-pod affinity terms and topology spread constraints.

    ``default_spread`` applies if the pod has no spread constraints. Equal inputs return the same
    cached object.
    """
    metadata, spec = pod["metadata"], pod.get("spec") or {}
    affinity = spec.get("affinity") or {}
    owners = [
        reference["uid"]
        for reference in metadata.get("ownerReferences") or ()
        if reference.get("controller") and reference.get("kind") in CONTROLLER_KINDS
    ]
    spec_fields = (
        metadata.get("namespace", "default"),
        metadata.get("labels") or {},
        owners[0] if owners else "",
        affinity.get("podAffinity") or {},
        affinity.get("podAntiAffinity") or {},
        spec.get("topologySpreadConstraints") or (),
        default_spread,
    )
    return _parse_constraints(kept_json(spec_fields))


@remembered(8192)
def _parse_constraints(spec_json: bytes) -> InterPodConstraints:
    namespace, labels, owner, pod_affinity, pod_anti_affinity, spread, default_spread = (
        orjson.loads(spec_json)
    )
    preferred_affinity = [_pod_term(t, namespace, labels) for t in pod_affinity.get(SOFT) or ()]
    preferred_anti_affinity = [
        _pod_term(t, namespace, labels) for t in pod_anti_affinity.get(SOFT) or ()
    ]
    return InterPodConstraints(
        spec_json,
        sys.intern(namespace),
        labels,
        sys.intern(owner),
        affinity=tuple(_pod_term(t, namespace, labels) for t in pod_affinity.get(HARD) or ()),
        anti_affinity=tuple(
            _pod_term(t, namespace, labels) for t in pod_anti_affinity.get(HARD) or ()
        ),
        preferred=(
            *preferred_affinity,
            *(attrs.evolve(t, weight=-t.weight) for t in preferred_anti_affinity),
        ),
        spread=tuple(
            SpreadConstraint(
                c["maxSkew"],
                c["topologyKey"],
                c.get("whenUnsatisfiable", "DoNotSchedule") == "DoNotSchedule",
                PodSelector(_spread_selector(c, labels), (namespace,)),
                c.get("minDomains") or 1,
                c.get("nodeAffinityPolicy", "Honor") == "Honor",
                c.get("nodeTaintsPolicy", "Ignore") == "Honor",
            )
            for c in spread or default_spread
        ),
        siblings=PodSelector(EVERYTHING, (namespace,), owner=owner) if owner else None,
        by_default=bool(default_spread and not spread),
    )


def _pod_term(entry: Any, namespace: str, labels: Mapping[str, str]) -> PodTerm:
    term = entry.get("podAffinityTerm", entry)
    chosen = term.get("namespaceSelector")
    selector = _with_label_keys(
        term.get("labelSelector"), labels, term.get("matchLabelKeys"), term.get("mismatchLabelKeys")
    )
    own = () if chosen is not None else (namespace,)
    scope = PodSelector(
        selector,
        tuple(term.get("namespaces") or own),
        None if chosen is None else from_label_selector(chosen),
    )
    return PodTerm(scope, term["topologyKey"], entry.get("weight", 0))


def _spread_selector(constraint: Object, labels: Mapping[str, str]) -> LabelSelector:
    """Build a constraint's selector; an empty one matches no pod (``countPodsMatchSelector``)."""
    selector = _with_label_keys(
        constraint.get("labelSelector"), labels, constraint.get("matchLabelKeys")
    )
    return NOTHING if selector.empty else selector


def _with_label_keys(
    selector: Any, labels: Mapping[str, str], same: Any, other: Any = ()
) -> LabelSelector:
    """Add the pod's own values of ``matchLabelKeys`` and ``mismatchLabelKeys`` to a selector.

    The API server has done so already for pods that were made through it; once more is no harm.
    """
    if selector is None:
        return NOTHING
    expressions = list(selector.get("matchExpressions") or ())
    for operator, keys in (("In", same), ("NotIn", other)):
        expressions.extend(
            {"key": key, "operator": operator, "values": [labels[key]]}
            for key in keys or ()
            if key in labels
        )
    try:
        return from_label_selector({**selector, "matchExpressions": expressions})
    except StatusError:
        return NOTHING
