source: https://github.com/kubernetes/kubernetes/issues/106127
cause: A DoNotSchedule spread constraint counts the cordoned node, so the replacements of evicted pods stay Pending.
names:
- catalog
- topology ?spread|spread constraint|maxSkew|nodeTaintsPolicy
- pending|unschedul|no node|nodes are available|didn't match|cannot be (scheduled|placed)|cordon|nodeTaintsPolicy
