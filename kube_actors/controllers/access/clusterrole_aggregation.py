"""ClusterRole aggregation controller: fills in the rules of roles with an ``aggregationRule``.

Any role may be selected by any other, so every change enqueues all aggregating roles; there are
few. Aggregation can nest: a role's own update enqueues the roles that select it. Source:
pkg/controller/clusterroleaggregation.
"""

from collections.abc import Mapping

import orjson

from kube_actors._base.frozen import frozen
from kube_actors.api import Object
from kube_actors.api.manifest import kept_json
from kube_actors.api.selectors import aggregated_rules
from kube_actors.controllers.loop import (
    CachedObject,
    Controller,
    Effect,
    Key,
    Round,
    View,
    Watch,
    identity,
    labels_of,
)


@frozen
class RoleRecord(CachedObject):
    """A ClusterRole's labels, rules (JSON) and aggregation selectors (empty if it has none)."""

    labels: Mapping[str, str]
    rules: bytes
    selectors: bytes


@frozen
class AggregationState:
    """An aggregating ClusterRole and its desired rules."""

    role: RoleRecord
    wanted: bytes


def role_record(obj: Object) -> RoleRecord:
    """Build the cache record of a ClusterRole."""
    rule = obj.get("aggregationRule")
    selectors = kept_json(rule.get("clusterRoleSelectors") or []) if rule is not None else b""
    return RoleRecord(*identity(obj), labels_of(obj), kept_json(obj.get("rules") or []), selectors)


def _gathers(role: RoleRecord) -> tuple[str, ...]:
    return ("yes",) if role.selectors else ()


def gathering_keys(view: View, old: RoleRecord | None, new: RoleRecord | None) -> tuple[Key, ...]:
    """Return the names of all aggregating ClusterRoles, to reconcile them when any role changes."""
    if old == new:
        return ()
    return tuple(role.name for role in view.indexed("clusterroles", "gathers", "yes"))


def gather(view: View, key: Key) -> AggregationState | None:
    """Collect an aggregating ClusterRole and the rules of all roles that its selectors match."""
    role = view.get("clusterroles", "", key)
    if role is None or not role.selectors:
        return None
    known = (
        (each.name, each.labels, orjson.loads(each.rules)) for each in view.values("clusterroles")
    )
    return AggregationState(
        role, kept_json(aggregated_rules(role.name, orjson.loads(role.selectors), known))
    )


def reconcile(state: AggregationState, _round: Round) -> tuple[Effect, ...]:
    """Replace the role's rules if they differ from the aggregated ones."""
    role = state.role
    if role.rules == state.wanted:
        return ()
    return (role.patch("ClusterRole", rules=orjson.loads(state.wanted)),)


CLUSTERROLE_AGGREGATION: Controller[AggregationState] = Controller(
    name="clusterrole-aggregation",
    account="clusterrole-aggregation-controller",
    watches=(Watch("clusterroles", role_record, gathering_keys, {"gathers": _gathers}),),
    gather=gather,
    reconcile=reconcile,
)
