# Validating policies and their bindings: whom they are about, their parameters, and what they say.
scenes: 100
words:
  selector: {one: [{matchLabels: {a: b}}, {matchExpressions: [{key: a, operator: (Exists|DoesNotExist)}]}]}
  rule: {apiGroups: [(||apps|*)], apiVersions: [(v1|*)], operations: {one: [["*"], ["*"], [CREATE], [UPDATE, DELETE]]}, resources: [(*|*|*/*|configmaps|pods|pods/*|*/status|*/scale)], resourceNames??: [old], scope: Namespaced}
  own: {apiGroups: [""], apiVersions: [v1], operations: [UPDATE], resources: [namespaces], scope?: (Namespaced|Cluster)}
  test: "(false|false|true|object.data.a == 'x'|oldObject == null|object == null|params.data.a == 'x'|params == null|request.dryRun|namespaceObject.metadata.name == 'x'|authorizer.requestResource.check('get').allowed()|1 / 0 > 0)"
  told: "(request.operation + ' ' + request.kind.kind + ' ' + request.resource.resource|request.?subResource.orValue('-') + request.userInfo.username|request.options.kind|object.kind|params.metadata.name|''|'a\\nb'|namespaceObject.status.phase)"
given:
- namespaces/$n: {metadata: {labels: {a?: b}}}
- serviceaccounts/default: {}
- configmaps/old: {metadata: {labels?: {a: b}}, data: {a: (x|y)}}
- configmaps/other: {metadata: {labels?: {a: b}}, data: {a: (x|y)}}
- pods/old: {metadata: {labels?: {a: b}}, spec: {containers: [{name: a, image: i}]}}
- deployments/old: {spec: {selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}}, spec: {containers: [{name: a, image: i}]}}}}
- validatingadmissionpolicies/$n:
    spec:
      failurePolicy?: (Fail|Ignore)
      paramKind?: {apiVersion: v1, kind: (ConfigMap|ConfigMap|ConfigMap|ConfigMap|ConfigMap|Absent)}
      matchConstraints:
        namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: $n}}
        resourceRules: [{times: 3, of: {one: [~rule, ~rule, ~rule, ~own]}}]
        excludeResourceRules??: [~rule]
        objectSelector??: ~selector
      matchConditions??: [{name: m, expression: "(true|false|object.data.a == 'x'|request.operation != 'CREATE')"}]
      validations: [{times: 2, of: {expression: ~test, message?: said, messageExpression?: "string(~told)", reason??: (Forbidden|Unauthorized|RequestEntityTooLarge)}}]
      auditAnnotations??: [{key: k, valueExpression: "(null|'a'|string(object.data.a))"}]
- validatingadmissionpolicybindings/$n:
    spec:
      policyName: $n
      validationActions: {one: [[Deny], [Deny], [Warn], [Warn, Audit]]}
      paramRef?: {one: [{name: (old|old|absent), namespace??: $n, parameterNotFoundAction: (Allow|Deny)}, {selector: ~selector, parameterNotFoundAction: (Allow|Deny)}]}
      matchResources??: {resourceRules?: [~rule], namespaceSelector??: ~selector, objectSelector??: ~selector}
asked:
- {do: "POST configmaps?dryRun=All", body: {metadata: {name: new, labels?: {a: b}}, data: {a: (x|y)}}}
- {do: "MERGE configmaps/old?dryRun=All", body: {metadata: {labels?: {a: {one: [b, null]}}}, data: {a: (x|y)}}}
- {do: "DELETE (configmaps/old|pods/old|deployments/old)?dryRun=All"}
- {do: "MERGE (pods|deployments)/old/status?dryRun=All", body: {status: {}}}
- {do: "MERGE deployments/old/scale?dryRun=All", body: {spec: {replicas: 2}}}
- {do: "POST pods/old/binding?dryRun=All", body: {metadata: {name: old}, target: {name: node}}}
- {do: "POST pods/old/eviction?dryRun=All", body: {apiVersion: policy/v1, kind: Eviction, metadata: {name: old}}}
- {do: "MERGE namespaces/$n?dryRun=All", body: {metadata: {labels: {c: d}}}}
- {do: "DELETE deployments"}
