"""Conversion of plugin arguments (``pluginConfig``) into ``Profile`` settings."""

from collections.abc import Callable, Mapping
from typing import Any, Literal

import attrs

from kube_actors._base.frozen import frozen
from kube_actors.api.schema import validate_definition
from kube_actors.api.validation import affinity
from kube_actors.scheduler.configuration.process import seconds
from kube_actors.scheduler.plugins.profile import Scoring, Strategy
from kube_actors.serialization import Malformed, StrictConverter, shown

Settings = dict[str, Any]
_BOUNDARY = StrictConverter(camel=True)


@frozen
class Arguments:
    """A ``pluginConfig`` entry: the arguments of the plugin ``name``."""

    name: str
    args: dict[str, Any] = attrs.field(factory=dict)


@frozen
class _Resource:
    name: str
    weight: int = 1


@frozen
class _Point:
    utilization: int
    score: int


@frozen
class _Ratio:
    shape: tuple[_Point, ...]


@frozen
class _ScoringStrategy:
    type: Literal["LeastAllocated", "MostAllocated", "RequestedToCapacityRatio"] = "LeastAllocated"
    resources: tuple[_Resource, ...] = ()
    requested_to_capacity_ratio: _Ratio | None = None


@frozen
class _NodeResourcesFit:
    scoring_strategy: _ScoringStrategy = _ScoringStrategy()
    ignored_resources: tuple[str, ...] = ()
    ignored_resource_groups: tuple[str, ...] = ()


@frozen
class _BalancedAllocation:
    resources: tuple[_Resource, ...] = ()


@frozen
class _Constraint:
    max_skew: int
    topology_key: str
    when_unsatisfiable: Literal["ScheduleAnyway", "DoNotSchedule"]
    min_domains: int = 1
    node_affinity_policy: Literal["Honor", "Ignore"] = "Honor"
    node_taints_policy: Literal["Honor", "Ignore"] = "Ignore"


@frozen
class _PodTopologySpread:
    defaulting_type: Literal["System", "List"] = "System"
    default_constraints: tuple[_Constraint, ...] = ()


@frozen
class _InterPodAffinity:
    hard_pod_affinity_weight: int = 1
    ignore_preferred_terms_of_existing_pods: bool = False


@frozen
class _NodeAffinity:
    added_affinity: dict[str, Any] = attrs.field(factory=dict)


@frozen
class _DefaultPreemption:
    min_candidate_nodes_percentage: int = 10
    min_candidate_nodes_absolute: int = 100


@frozen
class _VolumeBinding:
    bind_timeout_seconds: int = 600


@frozen
class _DynamicResources:
    filter_timeout: str = "10s"
    binding_timeout: str = "10m"


def _fit(given: _NodeResourcesFit) -> Settings:
    strategy, groups = given.scoring_strategy, given.ignored_resource_groups
    if any("/" in group for group in groups):
        raise Malformed("ignoredResourceGroups", "resource group name can't contain '/'")
    ratio, usual = strategy.requested_to_capacity_ratio, Scoring()
    scoring = Scoring(
        Strategy(strategy.type),
        tuple((each.name, each.weight or 1) for each in strategy.resources) or usual.resources,
        tuple((each.utilization, each.score) for each in ratio.shape) if ratio else usual.shape,
    )
    # A name without a slash is not an extended resource and must not be mistaken for a group.
    names = (name for name in given.ignored_resources if "/" in name)
    return {"scoring": scoring, "ignored": frozenset((*names, *groups))}


def _balance(given: _BalancedAllocation) -> Settings:
    weights = sorted((each.name, each.weight or 1) for each in given.resources)
    if weights not in ([], [("cpu", 1), ("memory", 1)]):
        text = (
            "only cpu and memory with weight 1 each are supported: leave this out, or disable "
            "the score"
        )
        raise Malformed("resources", text)
    return {}


def _spread(given: _PodTopologySpread) -> Settings:
    listed = given.default_constraints
    if given.defaulting_type == "System":
        if listed:
            raise Malformed("defaultingType", "must be List when there are defaultConstraints")
        return {}
    if any(min(each.max_skew, each.min_domains) < 1 or not each.topology_key for each in listed):
        text = "each needs a topologyKey, and a maxSkew and minDomains above 0"
        raise Malformed("defaultConstraints", text)
    if len({(each.topology_key, each.when_unsatisfiable) for each in listed}) < len(listed):
        raise Malformed(
            "defaultConstraints", "two constraints have the same topologyKey and whenUnsatisfiable"
        )
    return {"default_spread": tuple(map(_BOUNDARY.write, listed))}


def _pod_affinity(given: _InterPodAffinity) -> Settings:
    return {
        "hard_pod_affinity_weight": given.hard_pod_affinity_weight,
        "scores_existing_pod_terms": not given.ignore_preferred_terms_of_existing_pods,
    }


def _node_affinity(given: _NodeAffinity) -> Settings:
    """Validate ``addedAffinity`` like a pod's node affinity; raises ValueError."""
    found = validate_definition("io.k8s.api.core.v1.NodeAffinity", given.added_affinity)
    faults = [*found.errors, *(f"unknown field {each}" for each in found.unknown)]
    causes = () if faults else affinity({"nodeAffinity": found.obj}, "addedAffinity")
    for fault in (*faults, *(f"{each.field}: {each.message}" for each in causes)):
        raise ValueError(fault)
    return {"added_affinity": found.obj}


def _preemption(given: _DefaultPreemption) -> Settings:
    percent, least = given.min_candidate_nodes_percentage, given.min_candidate_nodes_absolute
    if not (0 <= percent <= 100 and least >= 0 and (percent or least)):
        raise ValueError(
            "minCandidateNodesPercentage must be from 0 to 100, minCandidateNodesAbsolute must "
            "be 0 or more, and they must not both be 0"
        )
    return {"candidates_percent": percent, "candidates_min": least}


def _volumes(given: _VolumeBinding) -> Settings:
    if given != _VolumeBinding():
        text = "a pod always waits 600 seconds for its volumes: leave this out"
        raise Malformed("bindTimeoutSeconds", text)
    return {}


def _devices(given: _DynamicResources) -> Settings:
    if seconds(given.filter_timeout, "filterTimeout") != 10:
        raise Malformed("filterTimeout", "the search is bounded by steps, not time: leave this out")
    if seconds(given.binding_timeout, "bindingTimeout") != 600:
        raise Malformed("bindingTimeout", "devices have no binding conditions: leave this out")
    return {}


_READERS: Mapping[str, tuple[type[Any], Callable[[Any], Settings]]] = {
    "DefaultPreemption": (_DefaultPreemption, _preemption),
    "DynamicResources": (_DynamicResources, _devices),
    "InterPodAffinity": (_InterPodAffinity, _pod_affinity),
    "NodeAffinity": (_NodeAffinity, _node_affinity),
    "NodeResourcesBalancedAllocation": (_BalancedAllocation, _balance),
    "NodeResourcesFit": (_NodeResourcesFit, _fit),
    "PodTopologySpread": (_PodTopologySpread, _spread),
    "VolumeBinding": (_VolumeBinding, _volumes),
}


def settings_of(given: Arguments, path: str) -> Settings:
    """Convert one plugin's arguments into keyword arguments for the scheduling ``Profile``.

    Raises Malformed if they are invalid. ``path`` is the entry's field path, for that error.
    """
    if given.name not in _READERS:
        raise Malformed(f"{path}.name", f"{shown(given.name)} takes no arguments here")
    kind, settings = _READERS[given.name]
    args = {name: value for name, value in given.args.items() if name not in ("apiVersion", "kind")}
    try:
        return settings(_BOUNDARY.read(kind, args))
    except ValueError as error:
        raise Malformed(f"{path}.args", str(error)) from None
