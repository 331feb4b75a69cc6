source: docs/chaos-run.md
cause: Without a preStop sleep, a pod stops while the nodes still send it requests.
names:
- web
- pre-?Stop|stopped pod
