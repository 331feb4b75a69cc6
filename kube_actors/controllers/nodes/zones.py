"""Per-zone eviction rate limiting: adds ``NoExecute`` taints to failed nodes one at a time.

Eviction slows or stops when most of a zone is unhealthy, and stops everywhere when no node is
ready, since the fault is then probably in the control plane. Rates are those of
pkg/controller/nodelifecycle.
"""

import sys
from collections.abc import Mapping, Sequence
from typing import Any

from kube_actors._base.frozen import frozen
from kube_actors.api import Object, find_condition
from kube_actors.controllers.loop import (
    CachedObject,
    Controller,
    Effect,
    Patch,
    Remember,
    RequeueAfter,
    Round,
    Together,
    View,
    Watch,
    identity,
    seconds,
)
from kube_actors.controllers.nodes.taints import evicting, evicts, is_eviction, lost_key

EVICTION_S = 10.0
"""Seconds between node evictions in a zone (``--node-eviction-rate`` of 0.1 per second)."""
SLOW_EVICTION_S = 100.0
"""Seconds between evictions in a large unhealthy zone: ``--secondary-node-eviction-rate``."""
LARGE_ZONE_NODES = 50
"""A zone with more nodes than this counts as large: ``--large-cluster-size-threshold``."""
LOST_SHARE = 0.55
"""Fraction of failed nodes that makes a zone unhealthy: ``--unhealthy-zone-threshold``."""
LOST_MIN = 3
_PLACE = ("topology.kubernetes.io/region", "topology.kubernetes.io/zone")


@frozen
class ZoneNode(CachedObject):
    """A node's zone, Ready status with its transition time, and taints.

    An ``excluded`` node is evicted like others but does not count towards its zone's health.
    """

    zone: str
    ready: str
    since_s: float
    taints: tuple[Mapping[str, Any], ...]
    deleting: bool
    excluded: bool = False


@frozen
class Zone:
    """The health of one zone's nodes, which decides how fast its failed nodes are evicted.

    ``well`` counts its healthy nodes. ``waiting`` lists the failed nodes that have no NoExecute
    taint yet, and ``emptied`` those that have one. ``well_anywhere`` is true if any zone has a
    healthy node.
    """

    well: int
    waiting: Sequence[ZoneNode]
    emptied: Sequence[ZoneNode]
    well_anywhere: bool


def zone_node(obj: Object) -> ZoneNode:
    """Build a Node's cache record with its zone, Ready status and taints."""
    meta = obj["metadata"]
    labels = meta.get("labels") or {}
    ready = find_condition((obj.get("status") or {}).get("conditions"), "Ready") or {}
    return ZoneNode(
        *identity(obj),
        zone=sys.intern("/".join(labels.get(key, "") for key in _PLACE)),
        ready=sys.intern(ready.get("status", "")),
        since_s=seconds(ready.get("lastTransitionTime")) or 0.0,
        taints=tuple((obj.get("spec") or {}).get("taints") or ()),
        deleting=bool(meta.get("deletionTimestamp")),
        excluded="node.kubernetes.io/exclude-disruption" in labels,
    )


def eviction_interval_s(well: int, lost: int) -> float | None:
    """Return the seconds between node evictions in a zone; None if eviction is suspended.

    ``well`` and ``lost`` are the numbers of healthy and failed nodes in the zone.
    """
    if well == 0 or lost < LOST_MIN or lost / (well + lost) < LOST_SHARE:
        return EVICTION_S
    return SLOW_EVICTION_S if well + lost > LARGE_ZONE_NODES else None


def reconcile(zone: Zone, round_: Round) -> tuple[Effect, ...]:
    """Add a NoExecute taint to the node that failed first, if the zone's rate limit allows.

    If no zone has a healthy node, remove these taints instead.
    """
    if not zone.well_anywhere:
        spared = tuple(_tainted(node, round_, evict=False) for node in zone.emptied)
        return (Together(spared),) if spared else ()
    pause_s = eviction_interval_s(
        zone.well, sum(not node.excluded for node in (*zone.waiting, *zone.emptied))
    )
    if not zone.waiting or pause_s is None:
        return ()
    last_s, last_name = round_.memory or (None, "")
    left_s = 0.0 if last_s is None else last_s + pause_s - round_.now_s
    if left_s > 0:
        return (RequeueAfter(left_s),)
    queue = sorted(zone.waiting, key=lambda node: (node.since_s, node.name))
    # If the last node still waits, its taint was rejected: it must not hold up the others.
    turn = next((place + 1 for place, node in enumerate(queue) if node.name == last_name), 0)
    first = queue[turn % len(queue)]
    later = (RequeueAfter(pause_s),) if len(zone.waiting) > 1 else ()
    return (_tainted(first, round_, evict=True), Remember((round_.now_s, first.name)), *later)


def _tainted(node: ZoneNode, round_: Round, *, evict: bool) -> Patch:
    taints = [taint for taint in node.taints if not is_eviction(taint)]
    if evict:
        key = lost_key(node.ready)
        taints.append({"key": key, "effect": "NoExecute", "timeAdded": round_.timestamp})
    return node.patch("Node", spec={"taints": taints})


def _well(node: ZoneNode) -> tuple[str, ...]:
    return ("anywhere", node.zone) if node.ready == "True" and not node.excluded else ()


def _waiting(node: ZoneNode) -> tuple[str, ...]:
    lost = evicts(node.ready) and not node.deleting
    return (node.zone,) if lost and not evicting(node.taints) else ()


def _emptied(node: ZoneNode) -> tuple[str, ...]:
    return (node.zone,) if evicts(node.ready) and evicting(node.taints) else ()


def gather(view: View, key: str) -> Zone | None:
    """Collect a zone's failed nodes and count its healthy ones; None if no node has failed."""
    waiting, emptied = (view.indexed("nodes", index, key) for index in ("waiting", "emptied"))
    if not waiting and not emptied:
        return None
    well, anywhere = (view.count("nodes", "well", value) for value in (key, "anywhere"))
    return Zone(well, waiting, emptied, anywhere > 0)


def _zone_keys(view: View, old: ZoneNode | None, new: ZoneNode | None) -> list[str]:
    """Enqueue a node's zone, or all zones if the healthy node count leaves or reaches zero."""
    before, after = (node is not None and bool(_well(node)) for node in (old, new))
    if old == new:
        return []
    if before != after and view.count("nodes", "well", "anywhere") == after:
        return list(dict.fromkeys(node.zone for node in view.values("nodes")))
    return list(dict.fromkeys(node.zone for node in (old, new) if node is not None))


NODE_EVICTION: Controller[Zone] = Controller(
    name="node-eviction",
    account="node-controller",
    watches=(
        Watch(
            "nodes",
            zone_node,
            _zone_keys,
            {"well": _well, "waiting": _waiting, "emptied": _emptied},
        ),
    ),
    gather=gather,
    reconcile=reconcile,
    workers=1,
    interval_s=0.5,
)
