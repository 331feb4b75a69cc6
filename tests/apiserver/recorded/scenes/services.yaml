# Services that change their type and what belongs to it, and the other kinds of the network.
scenes: 120
words:
  flag: {one: [true, false]}
  address: (1.2.3.4|1.2.3.4|01.2.3.4|::ffff:1.2.3.4|2001:DB8::1|2001:db8::1|169.254.0.1)
  block: (1.2.3.0/24|1.2.3.4/24|01.2.3.0/24|2001:DB8::/64|2001:db8::1/64)
  spec:
    type?: (ClusterIP|NodePort|LoadBalancer|ExternalName)
    ports: {one: [[{port: 1}], [{port: 1}], [{name: a, port: 1}, {name: b, port: 1, protocol: UDP}], [{port: 2, targetPort: (a|b)}], []]}
    selector?: {a: b}
    clusterIP??: (None|None|)
    externalName??: (a.b|a.b.)
    externalIPs??: [~address]
    externalTrafficPolicy??: (Local|Cluster)
    internalTrafficPolicy??: (Local|Cluster)
    sessionAffinity??: (ClientIP|None)
    sessionAffinityConfig??: {clientIP?: {timeoutSeconds?: 9}}
    allocateLoadBalancerNodePorts??: ~flag
    loadBalancerClass??: a.b/(c|d)
    loadBalancerIP??: ~address
    loadBalancerSourceRanges??: [~block]
    ipFamilyPolicy??: (SingleStack|PreferDualStack)
    trafficDistribution??: (PreferClose|PreferSameNode|x)
  notes: {(service.kubernetes.io/topology-aware-hints|service.kubernetes.io/topology-mode): Auto}
given:
- namespaces/$n: {}
- services/old:
    spec:
      one:
      - {ports: [{port: 1}], selector?: {a: b}, clusterIP??: None, sessionAffinity?: ClientIP, externalIPs??: [1.2.3.4]}
      - {type: NodePort, ports: [{port: 1}], externalTrafficPolicy?: Local}
      - {type: LoadBalancer, ports: [{port: 1}], externalTrafficPolicy?: Local, loadBalancerClass??: a.b/c, allocateLoadBalancerNodePorts??: false}
      - {type: ExternalName, externalName: a.b}
asked:
- times: 20
  least: 20
  of:
    one:
    - {do: "POST services?dryRun=All", body: {metadata: {name: s, annotations??: ~notes}, spec: ~spec}, whole: true}
    - {do: "PUT services/old?dryRun=All", body: {metadata: {name: old}, spec: ~spec}, whole: true}
    - {do: "MERGE services/old?dryRun=All", body: {spec: ~spec}, whole: true}
    - {do: "MERGE services/old?dryRun=All", body: {spec: {type: (ClusterIP|NodePort|LoadBalancer|ExternalName), externalName?: a.b}}, whole: true}
    - {do: "MERGE services/old/status?dryRun=All", body: {status: {loadBalancer: {ingress: [{ip?: ~address, hostname?: (a.b|1.2.3.4), ipMode??: (VIP|Proxy)}]}}}, whole: true}
    - one:
      - {do: "POST endpoints?dryRun=All", body: {metadata: {name: e, labels??: {endpoints.kubernetes.io/managed-by: endpoint-controller}}, subsets: [{(addresses|notReadyAddresses): [{ip: ~address}], ports: [{port: 1}]}]}}
      - {do: "POST endpointslices?dryRun=All", body: {metadata: {name: e}, addressType: (IPv4|IPv6|FQDN), endpoints: [{addresses: [{one: [~address, a.b]}]}]}}
      - {do: "POST networkpolicies?dryRun=All", body: {metadata: {name: e}, spec: {(ingress|egress): [{(from|to): [{ipBlock: {cidr: ~block, except??: [~block]}}]}]}}}
      - {do: "POST ingresses?dryRun=All", body: {metadata: {name: e, annotations?: {kubernetes.io/ingress.class: (a|b)}}, spec: {ingressClassName?: a, defaultBackend: {service: {name: s, port: {number: 1}}}}}}
      - {do: "POST nodes?dryRun=All", body: {metadata: {name: e}, spec: {podCIDRs?: [{times: 2, of: ~block}], configSource??: {}}}}
