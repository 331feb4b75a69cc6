# Valid objects of the kinds that the recordings lack. `$name` is the name of the sequence.
- apiVersion: autoscaling/v1
  kind: HorizontalPodAutoscaler
  spec: {scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: a}, maxReplicas: 3, targetCPUUtilizationPercentage: 50}
  status: {currentReplicas: 1, desiredReplicas: 1}
- apiVersion: admissionregistration.k8s.io/v1
  kind: MutatingAdmissionPolicy
  spec:
    matchConstraints:
      resourceRules: [{apiGroups: [a.b], apiVersions: [v1], operations: [CREATE], resources: [x]}]
    mutations: [{patchType: JSONPatch, jsonPatch: {expression: "[]"}}]
    reinvocationPolicy: Never
- apiVersion: admissionregistration.k8s.io/v1
  kind: MutatingAdmissionPolicyBinding
  spec: {policyName: none}
- apiVersion: resource.k8s.io/v1
  kind: DeviceTaintRule
  spec: {deviceSelector: {driver: a.b}, taint: {key: a, effect: NoSchedule, timeAdded: "2020-01-01T00:00:00Z"}}
- apiVersion: storagemigration.k8s.io/v1
  kind: StorageVersionMigration
  spec: {resource: {group: a.b, resource: things}}
- apiVersion: networking.k8s.io/v1
  kind: IPAddress
  metadata: {name: $address}
  spec: {parentRef: {group: a.b, resource: things, name: a}}
- apiVersion: v1
  kind: LimitRange
  spec: {limits: [{type: Container, max: {cpu: "1"}}]}
- apiVersion: v1
  kind: ResourceQuota
  spec: {hard: {pods: "1"}, scopes: [Terminating]}
  status: {hard: {pods: "1"}, used: {pods: "0"}}
- apiVersion: example.com/v1
  kind: Thing
  spec: {replicas: 1}
  status: {replicas: 1}
- apiVersion: example.com/v1
  kind: Shape
  spec: {replicas: 1, map: {a: b}, atom: {a: b}, set: [a], list: [a], keyed: [{name: a}], free: {a: 1}}
  status: {replicas: 1, set: [a]}

# The API server itself writes the status of these a moment later, so all their writes are dry runs.
- apiVersion: flowcontrol.apiserver.k8s.io/v1
  kind: FlowSchema
  spec:
    priorityLevelConfiguration: {name: a}
    rules:
    - subjects: [{kind: User, user: {name: a}}]
      resourceRules: [{verbs: [get], apiGroups: [a.b], resources: [x], namespaces: [a]}]
      nonResourceRules: [{verbs: [get], nonResourceURLs: [/a]}]
- apiVersion: apiregistration.k8s.io/v1
  kind: APIService
  metadata: {name: v1.$name.example.com}
  spec: {group: $name.example.com, version: v1, groupPriorityMinimum: 1, versionPriority: 1, service: {namespace: a, name: a}}
- apiVersion: apiextensions.k8s.io/v1
  kind: CustomResourceDefinition
  metadata: {name: as.$name.example.com}
  spec:
    group: $name.example.com
    scope: Namespaced
    names: {plural: as, kind: A}
    versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]
