source: https://github.com/argoproj/argo-cd/issues/16627
cause: Three replicas with required anti-affinity fill three nodes and maxUnavailable rounds to 0, so a rollout's new pod stays Pending.
names:
- haproxy
- anti-?affinity
- roll|surge|maxUnavailable
- stuck|stall|block|never|not (finish|end|complete)|pending|unschedul|no node|nodes are available|cannot be (scheduled|placed)
