source: https://github.com/CloudPirates-io/helm-charts/issues/985
cause: With OrderedReady, only the first pod starts after all have stopped, and it cannot become ready without a peer.
names:
- rabbitmq
- OrderedReady|podManagementPolicy|\bParallel\b
