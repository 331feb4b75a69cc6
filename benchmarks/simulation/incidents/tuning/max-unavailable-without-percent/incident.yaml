source: https://github.com/grafana/grafana-operator/issues/381
cause: maxUnavailable is the number 25 and not 25%, so a rollout stops all replicas at once.
names:
- grafana
- max ?Unavailable
