source: https://github.com/openshift/cluster-kube-controller-manager-operator/pull/246
cause: The pod tolerates every taint without a time limit, so it is never moved off a dead node.
names:
- config-operator
- tolerat
- (every|all|any) (NoExecute )?taint|for ?ever|never|indefinite|unlimited|(no|without( a)?) (time limit|limit|tolerationSeconds)|Exists
