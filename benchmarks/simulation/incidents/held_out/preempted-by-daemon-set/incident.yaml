source: https://github.com/MaterializeInc/materialize/pull/38445
cause: The database's pods have no priority class, so the rollout of a DaemonSet with a high priority preempts them on full nodes.
names:
- clusterd
- (?<!no )preempt(ed|s|ing)\b|preemption (by|of)|(no|low|lower|without a) priority
