source: https://github.com/helm/charts/issues/7127
cause: A budget with minAvailable 1 covers a single replica, so its node can never be drained.
names:
- memcached
- budget|\bpdb\b
- block|refus|holds? up|held up|stuck|never|forbid|allows no|no (eviction|disruption)|cannot (be )?(evict|drain)
