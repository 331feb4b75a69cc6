"""A pod's requirements on its node, independent of other pods.

Pods of one template share one ``NodeRequirements``, so a node's cached result for one applies to
the next. It is identified by ``spec_json``, the JSON of all fields read.
"""

from collections.abc import Set

import attrs
import orjson

from kube_actors._base.frozen import frozen
from kube_actors.api import (
    HostPort,
    Object,
    Toleration,
    host_ports_of,
    in_units,
    pod_requests,
    remembered,
    tolerations_of,
)
from kube_actors.api.manifest import kept_json
from kube_actors.api.selectors import NAME_FIELD, NodeTerm, Operator, node_term, required_terms
from kube_actors.scheduler.pods.quantities import Amounts

_NON_ZERO_DEFAULTS = {"cpu": "100m", "memory": "200Mi"}


@frozen
class NodeRequirements:
    """What a pod requires of a node: resources, host ports, tolerations, node affinity and images.

    ``cpu`` and ``memory`` are used for scoring and include a small default for each container
    without requests. ``checked`` is the part of the requests that the resource filter enforces. If
    the required node affinity pins the pod to nodes by name, ``names`` lists them; otherwise it is
    None.
    """

    spec_json: bytes = attrs.field(repr=False)
    requests: Amounts = attrs.field(eq=False)
    checked: Amounts = attrs.field(eq=False, repr=False)
    cpu: int = attrs.field(eq=False, repr=False)
    memory: int = attrs.field(eq=False, repr=False)
    host_ports: tuple[HostPort, ...] = attrs.field(eq=False, repr=False)
    tolerations: tuple[Toleration, ...] = attrs.field(eq=False, repr=False)
    node_selector: dict[str, str] = attrs.field(eq=False, repr=False)
    required_terms: tuple[NodeTerm, ...] | None = attrs.field(eq=False, repr=False)
    preferred_terms: tuple[NodeTerm, ...] = attrs.field(eq=False, repr=False)
    names: tuple[str, ...] | None = attrs.field(eq=False, repr=False)
    images: tuple[str, ...] = attrs.field(eq=False, repr=False)


def requirements_of(spec: Object, ignored: Set[str] = frozenset()) -> NodeRequirements:
    """Return the ``NodeRequirements`` of a pod spec; equal inputs return the same cached object.

    ``ignored`` are extended resources, or groups of them, that are not checked.
    """
    affinity = (spec.get("affinity") or {}).get("nodeAffinity")
    spec_fields = {
        "containers": [_container(c) for c in spec.get("containers") or ()],
        "initContainers": [_container(c) for c in spec.get("initContainers") or ()],
        "affinity": {"nodeAffinity": affinity} if affinity else None,
        "tolerations": spec.get("tolerations"),
        "nodeSelector": spec.get("nodeSelector"),
        "overhead": spec.get("overhead"),
        "resources": spec.get("resources"),
        "ignored": sorted(ignored),
    }
    return _parse_requirements(kept_json(spec_fields))


def _container(container: Object) -> Object:
    return {
        "resources": container.get("resources"),
        "ports": [port for port in container.get("ports") or () if port.get("hostPort")],
        "image": container.get("image"),
        "restartPolicy": container.get("restartPolicy"),
    }


def _with_non_zero_requests(container: Object) -> Object:
    requests = (container["resources"] or {}).get("requests") or {}
    return {**container, "resources": {"requests": _NON_ZERO_DEFAULTS | requests}}


@remembered(8192)
def _parse_requirements(spec_json: bytes) -> NodeRequirements:
    spec = orjson.loads(spec_json)
    requests = in_units(pod_requests(spec))
    assumed = {
        key: list(map(_with_non_zero_requests, spec[key]))
        for key in ("containers", "initContainers")
    }
    scored = in_units(pod_requests(spec | assumed))
    preferred = ((spec["affinity"] or {}).get("nodeAffinity") or {}).get(
        "preferredDuringSchedulingIgnoredDuringExecution"
    )
    required, ignored = required_terms(spec), set(spec["ignored"])
    checked = {name: value for name, value in requests.items() if not _is_ignored(name, ignored)}
    return NodeRequirements(
        spec_json,
        requests,
        checked if ignored else requests,
        cpu=scored.get("cpu", 0),
        memory=scored.get("memory", 0),
        host_ports=host_ports_of(spec),
        tolerations=tolerations_of(spec),
        node_selector=spec["nodeSelector"] or {},
        required_terms=required,
        preferred_terms=tuple(node_term(t["preference"], t["weight"]) for t in preferred or ()),
        names=_pinned_node_names(required),
        images=tuple(c["image"] or "" for c in (*spec["initContainers"], *spec["containers"])),
    )


def _is_ignored(resource: str, ignored: Set[str]) -> bool:
    group, slash, _ = resource.partition("/")
    extended = bool(slash) and not group.endswith("kubernetes.io")
    return extended and (resource in ignored or group in ignored)


def _pinned_node_names(terms: tuple[NodeTerm, ...] | None) -> tuple[str, ...] | None:
    """Return the node names that the terms pin a pod to (as for DaemonSet pods), or None."""
    if not terms:
        return None
    found: dict[str, None] = {}
    for term in terms:
        fields = [f for f in term.fields if f.key == NAME_FIELD and f.operator is Operator.IN]
        if not fields:
            return None
        allowed = set(fields[0].values).intersection(*(f.values for f in fields[1:]))
        found.update(dict.fromkeys(name for name in fields[0].values if name in allowed))
    return tuple(found)
