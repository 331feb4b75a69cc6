"""A cluster whose store runs on a protocol of the user's choice, and is therefore not trusted.

``choose_protocol`` loads and tries the protocol. ``StoreMonitor`` compares what the members apply,
and says in Kubernetes' terms what a disagreement costs, also one with an earlier run of the same
store. Neither is imported for the default store.
"""

from kube_actors.cluster.custom_consensus.choice import choose_protocol
from kube_actors.cluster.custom_consensus.monitor import STORE_INVARIANTS, StoreMonitor

__all__ = ["STORE_INVARIANTS", "StoreMonitor", "choose_protocol"]
