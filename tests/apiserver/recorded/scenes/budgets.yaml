# Eviction: which pods a budget holds back, what it says then, and what it notes.
scenes: 200
words:
  count: {one: [0, 1, 1, 2]}
  pod:
    metadata: {labels: {a: (b|b|b|c)}, finalizers??: [a.b/c]}
    spec: {containers: [{name: c, image: i}], automountServiceAccountToken: false, nodeName?: node}
    status: {phase: (Running|Running|Running|Running|Pending|Succeeded|Failed), conditions?: [{type: Ready, status: (True|True|False)}]}
  budget:
    spec:
      selector: {one: [{matchLabels: {a: b}}, {matchLabels: {a: b}}, {}, null]}
      minAvailable: 1
      unhealthyPodEvictionPolicy?: (AlwaysAllow|IfHealthyBudget)
    status: {observedGeneration: {one: [1, 1, 1, 1, 0]}, disruptionsAllowed: ~count, currentHealthy: ~count, desiredHealthy: ~count, expectedPods: 2}
  options: {gracePeriodSeconds??: {one: [0, 7]}, dryRun??: [All], preconditions??: {(uid|resourceVersion): "1"}}
given:
- namespaces/$n: {}
- serviceaccounts/default: {}
- pods/a: ~pod
- pods/b: ~pod
- poddisruptionbudgets/one: ~budget
- one: [{configmaps/a: {}}, {configmaps/a: {}}, {configmaps/a: {}}, {configmaps/a: {}}, {poddisruptionbudgets/two: ~budget}]
asked:
- {times: 2, of: {do: "POST pods/a/eviction(|||?dryRun=All)", body: {apiVersion: policy/v1(|||beta1), kind: Eviction, metadata: {name: a}, deleteOptions?: ~options}, whole: true}}
- {do: POST pods/b/eviction, body: {apiVersion: policy/v1, kind: Eviction, metadata: {name: b}}}
- {do: GET pods/a, whole: true}
- {do: GET poddisruptionbudgets/one, whole: true}
