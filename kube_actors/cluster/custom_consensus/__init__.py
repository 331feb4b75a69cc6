"""A cluster whose store runs on a protocol of the user's choice, and is therefore not trusted.

``choose_protocol`` loads and tries the protocol. ``StoreMonitor`` compares what the members apply,
and says in Kubernetes' terms what a disagreement costs, also one with an earlier run of the same
store. Neither is imported for the default store.

A member gives a request to its own protocol node. After a rejection, or half a second without a
result, it tries the leader and then the other nodes; a batch that is committed twice applies once.
A consistent read is a ``read`` of the log's length. Without a majority a member rejects requests at
once, unless the protocol still serves the member's probes, so that a quorum that is too small is
not hidden.
"""

from kube_actors.cluster.custom_consensus.choice import choose_protocol
from kube_actors.cluster.custom_consensus.monitor import STORE_INVARIANTS, StoreMonitor

__all__ = ["STORE_INVARIANTS", "StoreMonitor", "choose_protocol"]
