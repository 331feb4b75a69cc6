"""Node controllers: node lifecycle, taints, pod eviction, pod GC, IPAM and TTL.

``liveness`` detects dead nodes; ``lifecycle`` updates their conditions and taints and marks their
pods not ready; ``zones`` rate limits NoExecute taints; ``taint_eviction`` deletes pods when their
tolerations expire. ``pod_garbage`` deletes the pods of deleted nodes.
"""

from kube_actors.controllers.nodes.ipam import first_block, node_ipam
from kube_actors.controllers.nodes.lifecycle import node_lifecycle
from kube_actors.controllers.nodes.liveness import Grace
from kube_actors.controllers.nodes.pod_garbage import pod_garbage_collector
from kube_actors.controllers.nodes.taint_eviction import TAINT_EVICTION
from kube_actors.controllers.nodes.ttl import NODE_TTL
from kube_actors.controllers.nodes.zones import NODE_EVICTION

__all__ = [
    "first_block",
    "node_ipam",
    "Grace",
    "NODE_EVICTION",
    "NODE_TTL",
    "TAINT_EVICTION",
    "node_lifecycle",
    "pod_garbage_collector",
]
