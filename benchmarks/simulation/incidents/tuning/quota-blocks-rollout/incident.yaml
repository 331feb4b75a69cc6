source: https://github.com/astronomer/astronomer/issues/764
cause: The namespace's ResourceQuota leaves no room for one more pod, so a rollout cannot create its first new pod.
names:
- worker
- quota
