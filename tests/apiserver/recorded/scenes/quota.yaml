# ResourceQuota without its controller: what is charged, to which scopes, and what is refused.
scenes: 200
fixed:
- priorityclasses/quota-high: {value: 10}
- priorityclasses/quota-low: {value: 1}
- runtimeclasses/quota-heavy: {handler: h, overhead: {podFixed: {cpu: 100m, memory: 10Mi}}}
words:
  asking: {cpu?: (0|100m|0.3), memory?: (64Mi|100M), ephemeral-storage??: 1Gi}
  capped: {cpu?: (300m|1), memory?: (100M|200Mi), ephemeral-storage??: 1Gi, a.b/c??: (1|2), hugepages-2Mi??: 4Mi}
  resources: {one: [{requests?: ~asking, limits?: ~capped}, {limits: {cpu: (300m|1), memory: (100M|200Mi)}}, {requests: {cpu: 100m, memory: 64Mi}, limits: {cpu: 300m, memory: 100M}}]}
  term: {topologyKey: k, namespaces?: [x], namespaceSelector??: {}}
  a: {name: a, image: i, resources: ~resources}
  pod:
    containers: {one: [[~a], [~a], [{name: a, image: i}], [~a, {name: b, image: i, resources: ~resources}]]}
    initContainers??: [{name: i, image: i, resources: ~resources, restartPolicy?: Always}]
    activeDeadlineSeconds??: 100
    priorityClassName?: quota-(high|low)
    runtimeClassName??: quota-heavy
    affinity??: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [~term]}}
  service:
    one:
    - {ports: [{port: 1}]}
    - {type: NodePort, ports: [{name: a, port: 1}, {name: b, port: 2}]}
    - {type: LoadBalancer, ports: [{port: 1}], allocateLoadBalancerNodePorts?: false}
  claim: {accessModes: [ReadWriteOnce], storageClassName: (gold|slow), volumeAttributesClassName??: fast, resources: {requests: {storage: (1.5|1G|2Gi)}}}
  requirement:
    one:
    - {scopeName: PriorityClass, operator: (In|NotIn), values: [quota-high]}
    - {scopeName: PriorityClass, operator: (Exists|DoesNotExist)}
    - {scopeName: (Terminating|NotBestEffort|CrossNamespacePodAffinity), operator: Exists}
  computing: {pods?: (1|3), cpu??: "1", memory??: 300Mi, requests.cpu??: 500m, requests.memory??: 1Gi, limits.cpu??: "2", limits.memory??: 500M}
  counting:
    count/pods??: "2"
    requests.a.b/c??: "2"
    hugepages-2Mi??: 6Mi
    requests.ephemeral-storage??: 1Gi
    limits.ephemeral-storage??: 1Gi
    services??: "2"
    services.nodeports?: "2"
    services.loadbalancers??: "1"
    count/services??: "1"
    configmaps??: (0|1)
    count/configmaps??: "1"
    count/deployments.apps??: (0|1)
    persistentvolumeclaims??: "2"
    requests.storage?: 3Gi
    gold.storageclass.storage.k8s.io/requests.storage?: 2Gi
    gold.storageclass.storage.k8s.io/persistentvolumeclaims??: "1"
given:
- namespaces/$n: {}
- serviceaccounts/default: {}
- resourcequotas/computing: {spec: {hard: ~computing, scopes??: [(Terminating|NotTerminating|NotBestEffort|PriorityClass)], scopeSelector??: {matchExpressions: [~requirement]}}}
- one:
  - resourcequotas/counting: {spec: {hard: ~counting}}
  - resourcequotas/counting: {spec: {hard: ~counting}}
  - resourcequotas/counting: {spec: {hard: {pods: "1"}, scopes: [BestEffort]}}
  - resourcequotas/counting: {spec: {hard: {requests.storage: 2Gi}, scopeSelector: {matchExpressions: [{scopeName: VolumeAttributesClass, operator: (In|NotIn), values: [fast]}]}}}
asked:
- times: 14
  least: 14
  of:
    one:
    - &pod {do: "POST pods(|||?dryRun=All)", body: {metadata: {name: o$i}, spec: ~pod}}
    - *pod
    - *pod
    - {do: POST pods, body: {metadata: {name: whole-$i}, spec: {containers: [~a], resources: {requests: {cpu: "2", memory?: 1G}, limits?: {cpu: "3", memory?: 2Gi}}}}}
    - {do: PATCH pods/o(0|1|2|3)/resize, body: {spec: {containers: [~a]}}}
    - {do: MERGE pods/o(0|1|2|3), body: {spec: {activeDeadlineSeconds: 50}}}
    - {do: POST services, body: {metadata: {name: o$i}, spec: ~service}}
    - {do: MERGE services/o(0|1|2|3), body: {spec: ~service}}
    - {do: POST configmaps, body: {metadata: {name: o$i}}}
    - {do: POST persistentvolumeclaims, body: {metadata: {name: o$i}, spec: ~claim}}
- {do: GET resourcequotas/computing, whole: true}
- {do: GET resourcequotas/counting, whole: true}
