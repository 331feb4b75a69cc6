# Pods whose fields contradict each other or are warned of, and what may change in one that is there.
scenes: 120
words:
  flag: {one: [true, false]}
  label: (a|a|beta.kubernetes.io/os|failure-domain.beta.kubernetes.io/zone|node-role.kubernetes.io/master|beta.kubernetes.io/instance-type)
  amounts: {cpu?: (0|100m|1), memory?: (100m|1Mi|1Gi), ephemeral-storage??: (1Mi|1.5), hugepages-2Mi??: (2Mi|3Mi), a.b/c??: (1|500m)}
  resources: {requests?: ~amounts, limits?: ~amounts}
  port: {containerPort: {one: [80, 80, 81]}, name??: (a|b), hostPort??: {one: [80, 81]}, hostIP??: (1.2.3.4|0.0.0.0), protocol??: UDP}
  term: {matchExpressions?: [{key: ~label, operator: (In|Exists|Gt), values?: [(1|a|-a)]}], matchFields??: [{key: metadata.name, operator: In, values: [node]}]}
  beside: {topologyKey: ~label, labelSelector?: {matchLabels: {(a|b): b}}, matchLabelKeys??: [(a|b)], mismatchLabelKeys??: [(a|b)]}
  toleration: {key?: k, operator: Exists, effect?: NoExecute, tolerationSeconds??: {one: [1, 2]}}
  profile: {one: [{type: RuntimeDefault}, {type: Unconfined}, {type: Localhost, localhostProfile: p}]}
  context:
    one:
    - {seccompProfile?: ~profile, appArmorProfile?: ~profile}
    - {runAsUser?: 1, runAsGroup?: 1, seLinuxOptions??: {type: t}}
  hook: {one: [{sleep: {seconds: {one: [0, 5, 99]}}}, {tcpSocket: {port: 1}}, {exec: {command: [a]}}]}
  box:
    one:
    - {name: a, image: i, resources: ~resources}
    - {name: a, image: i, ports: [{times: 3, of: ~port}]}
    - {name: a, image: i, securityContext: ~context}
    - {name: a, image: i, securityContext: {privileged??: ~flag, capabilities??: {}, readOnlyRootFilesystem??: ~flag, allowPrivilegeEscalation??: true, procMount??: Default}}
    - {name: a, image: i, lifecycle: {(preStop|postStart): ~hook}}
    - {name: a, image: i, env: [{times: 3, of: {name: (A|B), value?: "(x|$(A)|$(B)x)"}}]}
    - {name: a, image: i}
  item: {key: k, path: (a|a/b|b)}
  volume:
    one:
    - {name: v, configMap: {name: c, items: [{times: 3, of: ~item}]}}
    - {name: v, secret: {secretName: c, items: [{times: 2, of: ~item}]}}
    - {name: v, downwardAPI: {items: [{times: 2, of: {path: (a|a/b), fieldRef: {fieldPath: metadata.name}}}]}}
    - {name: v, projected: {sources: [{times: 3, of: {one: [{secret: {name: s, items: [~item]}}, {configMap: {name: c, items: [~item]}}, {serviceAccountToken: {path: (a|a/b)}}]}}]}}
    - {name: v, ephemeral: {volumeClaimTemplate: {spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: (1|100m)}}}}}}
  notes:
    one:
    - {seccomp.security.alpha.kubernetes.io/pod: (unconfined|runtime/default|docker/default|localhost/p|localhost/../p|x)}
    - {container.seccomp.security.alpha.kubernetes.io/(a|z): (unconfined|runtime/default|localhost/p|x)}
    - {container.apparmor.security.beta.kubernetes.io/(a|a|z): (unconfined|runtime/default|localhost/p|localhost/|x|)}
    - {(scheduler.alpha.kubernetes.io/critical-pod|security.alpha.kubernetes.io/sysctls|security.alpha.kubernetes.io/unsafe-sysctls|kubernetes.io/config.mirror): x}
    - {controller.kubernetes.io/pod-deletion-cost: (1|-1|+1|01|x|9999999999)}
  spec:
    containers: {one: [[~box], [~box], [~box, {name: b, image: i, ports?: [~port], securityContext??: ~context}]]}
    initContainers??: [{name: i, image: i, ports?: [~port], resources??: ~resources, restartPolicy?: Always}]
    automountServiceAccountToken: false
    securityContext??: ~context
    os??: {name: (linux|windows)}
    (hostNetwork|hostPID|hostUsers|shareProcessNamespace)??: ~flag
    resources??: {requests: {cpu: (100m|2), memory?: 1Gi, hugepages-2Mi??: 2Mi}, limits?: ~amounts}
    volumes??: [~volume]
    nodeSelector??: {~label: x}
    terminationGracePeriodSeconds??: {one: [-1, 0, 10]}
    dnsConfig??: {nameservers: [(1.2.3.4|01.2.3.4|::ffff:1.2.3.4|2001:DB8::1)]}
    hostAliases??: [{ip: (1.2.3.4|01.2.3.4), hostnames: [a]}]
    topologySpreadConstraints??: [{maxSkew: 1, topologyKey: ~label, whenUnsatisfiable: DoNotSchedule, labelSelector?: {matchLabels: {(a|b): b}}, matchLabelKeys??: [(a|b)]}]
    affinity??:
      one:
      - nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [~term]}}
      - nodeAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [{weight: 1, preference: ~term}]}
      - (podAffinity|podAntiAffinity): {requiredDuringSchedulingIgnoredDuringExecution: [~beside]}
      - (podAffinity|podAntiAffinity): {preferredDuringSchedulingIgnoredDuringExecution: [{weight: 1, podAffinityTerm: ~beside}]}
  sizes: {requests?: {cpu?: (100m|1), memory?: (1Mi|1Gi), ephemeral-storage??: 1Mi}, limits?: {cpu?: (1|2), memory?: (1Gi|2Gi)}}
  required: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{times: 2, of: {matchExpressions: [{times: 2, of: {key: (a|b), operator: Exists}}]}}]}}}
given:
- namespaces/$n: {}
- serviceaccounts/default: {automountServiceAccountToken: false}
- pods/old:
    metadata: {annotations??: {(kubernetes.io/config.mirror|container.apparmor.security.beta.kubernetes.io/a): unconfined}}
    spec:
      containers: [{name: a, image: i, resources?: ~sizes}]
      initContainers: [{name: i, image: i, resources?: ~sizes, restartPolicy: Always}]
      schedulingGates?: [{name: a}, {name: b}]
      nodeName??: node
      nodeSelector?: {a: x}
      affinity?: ~required
      activeDeadlineSeconds?: 10
      tolerations?: [{key: k, operator: Exists, effect: NoExecute, tolerationSeconds: 1}]
asked:
- times: 16
  least: 16
  of:
    one:
    - &pod {do: "POST pods?dryRun=All", body: {metadata: {name: (p|p|p|p|p.q), labels: {a: b}, annotations??: ~notes}, spec: ~spec}, whole: true}
    - *pod
    - {do: "POST deployments?dryRun=All", body: {metadata: {name: (p|p|p|p|p.q)}, spec: {selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}, annotations?: ~notes}, spec: ~spec}}}}
- times: 10
  least: 10
  of:
    one:
    - {do: "MERGE pods/old?dryRun=All", body: {spec: {one: [{schedulingGates: {some: [{name: a}, {name: c}]}}, {nodeSelector: {(a|b): {one: [x, y, null]}}}, {affinity: {one: [~required, null]}}, {activeDeadlineSeconds: {one: [5, 20, null]}}]}}}
    - {do: "MERGE pods/old?dryRun=All", body: {metadata: {annotations: {one: [~notes, null]}}}}
    - {do: "PATCH pods/old/resize?dryRun=All", body: {spec: {containers: [{name: a, resources: {one: [~sizes, ~sizes, {(limits|requests): {(cpu|memory): null}}]}}]}}, whole: true}
    - {do: "PATCH pods/old/resize?dryRun=All", body: {spec: {initContainers: [{name: i, resources: {(requests|limits): {cpu: (100m|1|2)}}}]}}}
    - {do: "PATCH pods/old/ephemeralcontainers?dryRun=All", body: {spec: {ephemeralContainers: [{name: (e|e|a), image: i, targetContainerName?: (a|i|z), securityContext??: ~context}]}}}
