source: https://github.com/kubernetes/kubernetes/issues/65496
cause: The preStop hook takes longer than the grace period, so the container is killed before it has shut down.
names:
- uploader
- grace ?period
- pre-?Stop|hook|SIGKILL|killed
