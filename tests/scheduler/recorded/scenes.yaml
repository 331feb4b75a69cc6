# Four nodes with pods on them, and pods that are tried there one by one; the last may preempt.
scenes: 200
words:
  app: (a|b|c)
  topology: ($n/zone|$n/zone|$n/host|$n/rack)
  selector: {one: [{matchLabels: {app: ~app}}, {matchLabels: {app: ~app}}, {matchExpressions: [{key: app, operator: (In|NotIn), values: [a, b]}]}, {}]}
  near: {topologyKey: ~topology, labelSelector: ~selector, (matchLabelKeys|mismatchLabelKeys)??: [v], namespaces??: [(default|$n)]}
  weight: {one: [1, 10, 50, 100]}
  side: {one: [{requiredDuringSchedulingIgnoredDuringExecution: [{times: 2, of: ~near}]}, {preferredDuringSchedulingIgnoredDuringExecution: [{times: 2, of: {weight: ~weight, podAffinityTerm: ~near}}]}]}
  term: {matchExpressions: [{one: [{key: $n/zone, operator: (In|NotIn), values: [(x|y)]}, {key: $n/rack, operator: (Exists|DoesNotExist)}, {key: $n/rack, operator: (Gt|Lt), values: [(1|2)]}]}]}
  asking: {requests: {cpu?: (100m|500m|1|1500m), memory?: (100Mi|512Mi|1Gi), a.b/c??: "0"}}
  box: {name: c, image: (i|j|k), resources?: ~asking, ports??: [{containerPort: 80, hostPort: 80, hostIP?: (1.1.1.1|1.1.1.2), protocol??: UDP}]}
  node:
    metadata: {labels: {scene: $n, $n/zone: (x|y|x|y|z), $n/rack?: (1|2|3)}}
    spec: {taints: {one: [[], [], [], [], [{key: t, effect: (NoSchedule|PreferNoSchedule)}], [{key: t, effect: PreferNoSchedule}, {key: u, effect: PreferNoSchedule}]]}, unschedulable: {one: [false, false, false, false, false, false, false, false, false, true]}}
    status: {allocatable: {cpu: (2|3|4|8), memory: (2Gi|4Gi|8Gi), pods: (3|9|9|9)}, images??: [{one: [{names: ["i:latest"], sizeBytes: 900000000}, {names: ["j:latest"], sizeBytes: 4000000000}]}]}
  labels: {app: ~app, v: (1|2)}
  bound:
    metadata: {labels: ~labels}
    spec: {containers: [~box], priorityClassName?: (low|middle), affinity??: {(podAffinity|podAntiAffinity): ~side}}
  tried:
    metadata: {labels: ~labels}
    spec:
      containers: [~box]
      initContainers??: [{name: i, image: i, resources: ~asking, restartPolicy?: Always}]
      nodeSelector: {scene: $n}
      tolerations??: [{key: (t|u|node.kubernetes.io/unschedulable), operator: Exists, effect?: (NoSchedule|PreferNoSchedule)}]
      affinity?:
        podAffinity??: ~side
        podAntiAffinity?: ~side
        nodeAffinity?: {requiredDuringSchedulingIgnoredDuringExecution??: {nodeSelectorTerms: [{times: 2, of: ~term}]}, preferredDuringSchedulingIgnoredDuringExecution: [{times: 2, of: {weight: ~weight, preference: ~term}}]}
      topologySpreadConstraints?: {one: [[~hard], [~soft], [~hard, ~soft]]}
  hard: {whenUnsatisfiable: DoNotSchedule, maxSkew: {one: [1, 1, 2]}, topologyKey: ~topology, labelSelector: ~selector, matchLabelKeys??: [v], nodeAffinityPolicy??: Ignore, nodeTaintsPolicy??: Honor, minDomains??: 3}
  soft: {whenUnsatisfiable: ScheduleAnyway, maxSkew: {one: [1, 1, 3]}, topologyKey: ~topology, labelSelector: ~selector, nodeAffinityPolicy??: Ignore, nodeTaintsPolicy??: Honor}
nodes: [{times: 4, least: 4, of: ~node}]
bound: [{times: 10, least: 3, of: {node: {one: [0, 1, 2, 3]}, pod: ~bound}}]
budget?: {app: ~app, allowed: {one: [0, 0, 1]}}
tried: [{times: 6, least: 6, of: ~tried}]
pressing:
  metadata: {labels: ~labels}
  spec:
    priorityClassName: (middle|high|high)
    nodeSelector: {scene: $n}
    containers: [{name: c, image: i, resources: {requests: {cpu: (2|3|4|7500m), memory?: (2Gi|4Gi)}}, ports??: [{containerPort: 80, hostPort: 80}]}]
    affinity?: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [~near]}}
    topologySpreadConstraints??: [~hard]
