"""TTL controller: annotates nodes with the kubelet's Secret and ConfigMap cache TTL.

The TTL grows with the cluster; upstream kubelets use it when polling instead of watching. Size
ranges overlap so that one node more or less does not rewrite every node (pkg/controller/ttl).

The annotation is for upstream kubelets; this project's kubelets watch what they mount and ignore
it. It costs a second write per Node, and a write for every Node whenever the cluster grows past a
size step.
"""

import math
from collections.abc import Sequence

from kube_actors._base.frozen import frozen
from kube_actors.api import Object
from kube_actors.controllers.loop import (
    CachedObject,
    Controller,
    Effect,
    Key,
    Patch,
    Round,
    Together,
    View,
    Watch,
    identity,
)

ANNOTATION = "node.alpha.kubernetes.io/ttl"
_SIZES = {
    "0": (0, 100),
    "15": (90, 500),
    "30": (450, 1000),
    "60": (900, 2000),
    "300": (1800, math.inf),
}
_AT_ONCE = 512
_UNDER_WAY = 16
"""Maximum concurrent patches; kept low because each holds 30 kB and none is urgent."""


@frozen
class NodeTtl(CachedObject):
    """A cached Node; ``ttl`` is its TTL annotation, or "" if that is missing or non-standard."""

    ttl: str


@frozen
class Outdated:
    """The nodes whose TTL annotation must change, and the value that suits the cluster's size."""

    ttl: str
    nodes: Sequence[NodeTtl]


def node_ttl(obj: Object) -> NodeTtl:
    """Build a Node's cache record with its TTL annotation."""
    given = (obj["metadata"].get("annotations") or {}).get(ANNOTATION, "")
    return NodeTtl(*identity(obj), given if given in _SIZES else "")


def gather(view: View, _key: Key) -> Outdated | None:
    """Find the nodes whose TTL annotation does not suit the cluster's size.

    If two TTL values suit that size, the one that more nodes already have is chosen.
    """
    counts = {ttl: view.count("nodes", "ttl", ttl) for ttl in ("", *_SIZES)}
    size = sum(counts.values())
    suiting = (ttl for ttl, (least, most) in _SIZES.items() if least <= size <= most)
    wanted = max(suiting, key=counts.__getitem__)
    nodes = [node for ttl in counts if ttl != wanted for node in view.indexed("nodes", "ttl", ttl)]
    return Outdated(wanted, nodes) if nodes else None


def reconcile(state: Outdated, _round: Round) -> tuple[Effect, ...]:
    """Annotate a batch of nodes; the resulting events trigger the next batch."""
    body = {"metadata": {"annotations": {ANNOTATION: state.ttl}}}
    patches = (Patch("Node", "", node.name, body, gone_ok=True) for node in state.nodes[:_AT_ONCE])
    return (Together(tuple(patches), at_most=_UNDER_WAY),)


def _keys(_view: View, old: NodeTtl | None, new: NodeTtl | None) -> tuple[Key, ...]:
    return () if old and new and old.ttl == new.ttl else ("nodes",)


NODE_TTL = Controller(
    name="ttl",
    account="ttl-controller",
    watches=(Watch("nodes", node_ttl, _keys, {"ttl": lambda node: (node.ttl,)}),),
    gather=gather,
    reconcile=reconcile,
    workers=1,
    interval_s=1.0,
)
