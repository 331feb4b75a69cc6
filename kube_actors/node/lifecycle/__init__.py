"""Pod lifecycle logic: pure functions that compute a pod's next actions and its status.

From a pod and its observed state, ``compute_pod_actions`` computes what the kubelet does next and
``compute_status`` what it reports, while ``NodeAllocation`` rejects pods that do not fit the node.
Nothing here is async, so every rule has a table test.

The order of evictions is decided here too.
"""
