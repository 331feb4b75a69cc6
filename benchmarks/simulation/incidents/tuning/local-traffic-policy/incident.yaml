source: https://github.com/kubernetes/kubernetes/issues/50977
cause: With externalTrafficPolicy Local, the load balancer still sends requests to a drained node that has lost its pod.
names:
- ingress
- traffic ?policy
