"""How a workload's pods are spread over nodes and zones, and what one failure would cost. Pure."""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from typing import Final, NamedTuple

from kube_actors.api import Object
from kube_actors.api.selectors import from_label_selector
from kube_actors.chaos.plan.application import TERMINATING, ZONE, PodState, Workload, state_of

HOSTNAME: Final = "kubernetes.io/hostname"
_QUORUM_PORTS: Final = frozenset({2181, 2379, 2380, 2888, 8201, 8300, 9300, 26257, 26379})
"""The usual ports of ZooKeeper, etcd, Vault, Consul, Elasticsearch, CockroachDB and Sentinel."""


class Domain(NamedTuple):
    """A failure domain (a node or a zone), and the number of a workload's pods in it."""

    name: str
    is_zone: bool
    pods: int

    @property
    def target(self) -> str:
        """The nodes of this failure domain (a node or a zone), as the target of a fault."""
        return f"node[{ZONE}={self.name}]" if self.is_zone else self.name


def fullest(pods: Sequence[PodState], zones: Mapping[str, str]) -> Iterator[Domain]:
    """Yield the node with the most pods and, if there are several zones, the zone with the most."""
    nodes = sorted(pod.node for pod in pods if pod.node and pod.state != TERMINATING)
    yield from (Domain(name, False, count) for name, count in Counter(nodes).most_common(1))
    if len(set(zones.values())) > 1:
        counts = Counter(filter(None, map(zones.get, nodes)))
        yield from (Domain(name, True, count) for name, count in counts.most_common(1))


def first_share(workload: Workload, zones: Mapping[str, str], *, is_zone: bool) -> int:
    """Return how many of a workload's pods the fullest node or zone hosted before any fault."""
    domains = fullest([state_of(pod) for pod in workload.pods], zones)
    return max((found.pods for found in domains if found.is_zone == is_zone), default=0)


def majority(workload: Workload) -> int:
    """Return the size of the workload's quorum; 0 if nothing suggests that it needs a quorum."""
    has_port = not _QUORUM_PORTS.isdisjoint(workload.ports)
    is_group = workload.replicas > 1 if has_port else workload.replicas > 2
    is_stateful = workload.kind == "StatefulSet" or (has_port and workload.kind == "Deployment")
    return workload.replicas // 2 + 1 if is_group and is_stateful else 0


def fatal_loss(workload: Workload) -> int:
    """Return how many pods a workload must lose in order to fail.

    A workload with a quorum fails when the quorum breaks, and any other when no pod is left.
    """
    return workload.replicas - max(majority(workload), 1) + 1


def spread_constraint(workload: Workload, *, is_zone: bool) -> Object | None:
    """Return the workload's topology spread constraint over zones or nodes."""
    constraints = workload.template["spec"].get("topologySpreadConstraints", ())
    key = ZONE if is_zone else HOSTNAME
    return next((found for found in constraints if found["topologyKey"] == key), None)


def counts_own_pods(workload: Workload, rule: Object) -> bool:
    """Check whether a constraint or an affinity term selects the workload's own pods."""
    labels = workload.template["metadata"].get("labels", {})
    return "labelSelector" in rule and from_label_selector(rule["labelSelector"]).matches(labels)


def counts_old_pods(workload: Workload, constraint: Object) -> bool:
    """Check whether a topology spread constraint also counts the old pods during a rollout."""
    keys = constraint.get("matchLabelKeys", ())
    return workload.kind == "Deployment" and "pod-template-hash" not in keys


def _anti_affinity(workload: Workload, strength: str) -> list[Object]:
    rules = workload.template["spec"].get("affinity", {}).get("podAntiAffinity", {})
    terms = rules.get(f"{strength}DuringSchedulingIgnoredDuringExecution", ())
    return [term.get("podAffinityTerm", term) for term in terms]


def may_drift(workload: Workload) -> bool:
    """Check whether a rollout can bunch up a Deployment's pods despite its spreading rules."""
    constraints = workload.template["spec"].get("topologySpreadConstraints", ())
    is_loose = any(counts_old_pods(workload, found) for found in constraints)
    is_movable = workload.kind == "Deployment" and workload.replicas > 1
    return is_movable and (is_loose or bool(_anti_affinity(workload, "preferred")))


def why_together(workload: Workload, *, is_zone: bool, has_moved: bool) -> str:
    """Explain why the placement rules let a workload's pods share a node or zone, or return ""."""
    key, spec = ZONE if is_zone else HOSTNAME, workload.template["spec"]
    if constraint := spread_constraint(workload, is_zone=is_zone):
        if not counts_own_pods(workload, constraint):
            return "the labelSelector of the spread constraint does not match the workload's pods"
        if constraint["whenUnsatisfiable"] == "ScheduleAnyway":
            return "whenUnsatisfiable: ScheduleAnyway is only a preference"
        if constraint["maxSkew"] > 1:
            return f"maxSkew: {constraint['maxSkew']} permits that"
        if has_moved and counts_old_pods(workload, constraint):
            return "without matchLabelKeys, old pods count towards the skew"
    for strength in ("required", "preferred"):
        for term in (t for t in _anti_affinity(workload, strength) if t["topologyKey"] == key):
            if not counts_own_pods(workload, term):
                return "the labelSelector of the podAntiAffinity does not match the workload's pods"
            if strength == "preferred":
                return "its podAntiAffinity is only preferred, not required"
    pinned = spec.get("nodeSelector", {}).get(key)
    if "nodeName" in spec or pinned:
        return f"nodeSelector pins the pods to {pinned}" if pinned else "nodeName pins the pods"
    has_affinity = "podAffinity" in spec.get("affinity", {})
    return "a podAffinity rule makes the scheduler put the pods together" if has_affinity else ""
