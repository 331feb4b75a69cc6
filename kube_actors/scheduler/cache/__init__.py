"""The scheduler's cache of the cluster's state, updated incrementally and never rescanned.

``Snapshot`` holds the nodes and their pods, the pod counts per topology domain, and the plugin
results that pods of one template can share. Every scheduling decision reads the cache and updates
it immediately.

It tracks volumes and disruption budgets too.
"""
