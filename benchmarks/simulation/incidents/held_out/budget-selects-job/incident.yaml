source: https://github.com/bitnami/charts/pull/17001
cause: A budget with a percentage also selects the pod of a backup Job, which has no scale, so it allows no eviction.
names:
- etcd
- budget|\bpdb\b
- \bjobs?\b|snapshotter|scale subresource
