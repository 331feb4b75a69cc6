# RBAC: who may, why, what a refusal says, and who may hand which rights on.
scenes: 150
words:
  verbs: [{times: 3, of: (get|list|create|update|patch|delete|deletecollection|watch|*|bind|escalate|impersonate)}]
  rule:
    one:
    - {apiGroups: [(|*)], resources: [{times: 2, of: (pods|pods/status|pods/*|*/status|*|configmaps|namespaces|nodes)}], verbs: ~verbs, resourceNames??: [(a|b|$n|*)]}
    - {apiGroups: [{times: 2, of: (|apps|*)}], resources: [{times: 2, of: (deployments|deployments/scale|*/scale|pods|*)}], verbs: ~verbs, resourceNames??: [a, b]}
    - {apiGroups: [rbac.authorization.k8s.io], resources: [{times: 2, of: (roles|clusterroles|*)}], verbs: [{times: 2, of: (bind|escalate|get)}], resourceNames?: [(a|$n-a|view)]}
  page: {nonResourceURLs: [{times: 2, of: (/metrics|/logs/*|/logs|*|/a*|/a/b)}], verbs: [(get|post|*)]}
  rules: [{times: 3, of: ~rule}]
  wider: [{times: 3, of: {one: [~rule, ~rule, ~page]}}]
  subjects:
  - times: 2
    of:
      one:
      - {kind: User, name: $n-(ann|bob)}
      - {kind: Group, name: ($n-team|system:serviceaccounts:$n)}
      - {kind: ServiceAccount, name: robot, namespace: $n}
      - {kind: User, name: "system:serviceaccount:$n:robot"}
  who: ($n-ann|$n-ann $n-team|$n-bob|system:serviceaccount:$n:robot)
  role: {one: [{kind: Role, name: (a|b|b|absent)}, {kind: ClusterRole, name: ($n-a|$n-b|$n-absent)}]}
  cluster_role: {kind: ClusterRole, name: $n-(a|b|b|absent)}
  attributes:
    verb: (get|list|create|update|delete|*|bind)
    group: (|||apps|*)
    resource: (pods|pods|configmaps|deployments|namespaces|*)
    subresource??: (status|scale|*)
    name?: (a|b|$n)
    namespace?: ($n|$n|default)
given:
- namespaces/$n: {}
- roles/a: {rules: ~rules}
- roles/b: {rules: ~rules}
- clusterroles/$n-a: {rules: ~wider}
- clusterroles/$n-b: {rules: ~wider}
- rolebindings/one: {roleRef: ~role, subjects: ~subjects}
- clusterrolebindings/$n: {roleRef: ~cluster_role, subjects: ~subjects}
- clusterroles/$n-writer: {rules: [{apiGroups: [rbac.authorization.k8s.io], resources: ["*"], verbs: [create, patch]}]}
- clusterrolebindings/$n-writer: {roleRef: {kind: ClusterRole, name: $n-writer}, subjects: [{kind: User, name: $n-ann}, {kind: ServiceAccount, name: robot, namespace: $n}]}
asked:
- times: 24
  least: 24
  of:
    one:
    - {do: POST subjectaccessreviews, body: {spec: {user: $n-(ann|bob), groups?: [$n-team], resourceAttributes: ~attributes}}, whole: true}
    - {do: POST subjectaccessreviews, body: {spec: {user: "system:serviceaccount:$n:robot", nonResourceAttributes: {verb: (get|post), path: (/metrics|/logs|/logs/|/logs/a|/ab|/a/b|/a/b/c)}}}, whole: true}
    - {as: ~who, do: POST selfsubjectaccessreviews, body: {spec: {resourceAttributes: ~attributes}}, whole: true}
    - {as: ~who, do: "(GET|GET|DELETE) (pods|configmaps|deployments)(|/a|/b|?fieldSelector=metadata.name=a|/a/status|/a/scale)"}
    - {as: ~who, do: "GET (pods@|pods@?fieldSelector=metadata.name=a|namespaces/$n|namespaces/$n/status|nodes/a|/a/b|/ab)"}
    - {as: ~who, do: "POST roles?dryRun=All", body: {metadata: {name: c}, rules: [~rule]}}
    - {as: ~who, do: "MERGE roles/(a|b)?dryRun=All", body: {one: [{rules: [~rule]}, {metadata: {labels: {a: b}}}, {metadata: {finalizers: [a.b/c]}}]}}
    - {as: ~who, do: "POST clusterroles?dryRun=All", body: {metadata: {name: c}, rules: [{one: [~rule, ~page]}], aggregationRule??: {clusterRoleSelectors: [{matchLabels: {a: b}}]}}}
    - {as: ~who, do: "POST rolebindings?dryRun=All", body: {metadata: {name: c}, roleRef: ~role, subjects: ~subjects}}
    - {as: ~who, do: "MERGE rolebindings/one?dryRun=All", body: {subjects: ~subjects}}
    - {as: ~who, do: "POST clusterrolebindings?dryRun=All", body: {metadata: {name: c}, roleRef: ~cluster_role, subjects: ~subjects}}
- {as: ~who, do: POST selfsubjectrulesreviews, body: {spec: {namespace: $n}}, whole: true}
