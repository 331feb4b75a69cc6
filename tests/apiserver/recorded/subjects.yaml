# What requests are about. The first eight are asked in every way: one for each way to be written.
- {apiVersion: v1, kind: ConfigMap}
- apiVersion: v1
  kind: Pod
  spec: {nodeName: n, automountServiceAccountToken: false, containers: [{name: c, image: i}]}
- {apiVersion: v1, kind: Service, spec: {clusterIP: None, ports: [{port: 80}]}}
- {apiVersion: v1, kind: Namespace}
- apiVersion: apps/v1
  kind: Deployment
  spec:
    selector: {matchLabels: {a: b}}
    template: {metadata: {labels: {a: b}}, spec: {containers: [{name: c, image: i}]}}
- {apiVersion: coordination.k8s.io/v1, kind: Lease}
- {apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole}
- {apiVersion: example.com/v1, kind: Thing, spec: {replicas: 1}, status: {replicas: 1}}

# These, and the other kinds of objects.yaml, are asked what differs from kind to kind.
- {apiVersion: v1, kind: Event, involvedObject: {namespace: default}}
- apiVersion: events.k8s.io/v1
  kind: Event
  eventTime: "2020-01-01T00:00:00.000000Z"
  regarding: {namespace: default}
  reportingController: a.b/c
  reportingInstance: i
  action: a
  reason: r
  type: Normal
- {apiVersion: v1, kind: LimitRange, spec: {limits: []}}
- {apiVersion: v1, kind: ResourceQuota, spec: {}}
- {apiVersion: apps/v1, kind: ControllerRevision, data: {a: b}, revision: 1}
- {apiVersion: rbac.authorization.k8s.io/v1, kind: Role}
- apiVersion: rbac.authorization.k8s.io/v1
  kind: ClusterRoleBinding
  roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: view}
- {apiVersion: admissionregistration.k8s.io/v1, kind: MutatingWebhookConfiguration}
- {apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingWebhookConfiguration}
- apiVersion: admissionregistration.k8s.io/v1
  kind: ValidatingAdmissionPolicy
  spec:
    matchConstraints:
      resourceRules: [{apiGroups: [a.b], apiVersions: [v1], operations: [CREATE], resources: [x]}]
    validations: [{expression: "true"}]
- apiVersion: admissionregistration.k8s.io/v1
  kind: ValidatingAdmissionPolicyBinding
  spec: {policyName: none, validationActions: [Deny]}
- apiVersion: flowcontrol.apiserver.k8s.io/v1
  kind: PriorityLevelConfiguration
  spec: {type: Limited, limited: {nominalConcurrencyShares: 0, limitResponse: {type: Reject}}}
- {apiVersion: networking.k8s.io/v1, kind: ServiceCIDR, spec: {cidrs: [10.200.0.0/24]}}
- {apiVersion: scheduling.k8s.io/v1, kind: PriorityClass, value: 1}
- {apiVersion: storage.k8s.io/v1, kind: CSIStorageCapacity, storageClassName: a}
- {apiVersion: storage.k8s.io/v1, kind: VolumeAttributesClass, driverName: a.b, parameters: {a: b}}
- {apiVersion: resource.k8s.io/v1, kind: ResourceClaimTemplate, spec: {spec: {}}}
