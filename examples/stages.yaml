# kube-actors up --nodes 0 --stages examples/stages.yaml
# Nodes that you create with the annotation kwok.x-k8s.io/node=fake then live by these, and so do their pods.
apiVersion: kwok.x-k8s.io/v1alpha1
kind: Stage
metadata: {name: node-boots}
spec:
  resourceRef: {kind: Node}
  selector:
    matchExpressions:
    - {key: '.status.conditions.[] | select(.type == "Ready").status', operator: NotIn, values: ["True"]}
  next:
    statusTemplate: |
      allocatable: {cpu: "8", memory: 32Gi, pods: "110"}
      conditions: {{ YAML NodeConditions 1 }}
---
apiVersion: kwok.x-k8s.io/v1alpha1
kind: Stage
metadata: {name: pod-starts}
spec:
  resourceRef: {kind: Pod}
  selector:
    matchExpressions:
    - cel: {expression: self.status.phase == "Pending" && !has(self.metadata.deletionTimestamp)}
  delay:
    durationMilliseconds: 2000
    durationFrom: {jq: {expression: .metadata.annotations.starts}}
  steps:
  - event: {reason: Started, message: It has no containers to start.}
  - patch:
      subresource: status
      root: status
      template: |
        phase: Running
        podIP: {{ PodIPWith .spec.nodeName false .metadata.uid .metadata.name .metadata.namespace }}
        conditions: [{type: Ready, status: "True", lastTransitionTime: {{ Now | Quote }}}]
---
apiVersion: kwok.x-k8s.io/v1alpha1
kind: Stage
metadata: {name: pod-goes}
spec:
  resourceRef: {kind: Pod}
  selector:
    matchExpressions: [{key: .metadata.deletionTimestamp, operator: Exists}]
  next: {delete: true}
