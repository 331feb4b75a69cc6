# PodSecurity: levels, versions and modes, against pods, templates and namespaces that hold pods.
scenes: 150
words:
  level: (privileged|baseline|baseline|restricted|restricted)
  version: (latest|v1.0|v1.8|v1.19|v1.22|v1.23|v1.25|v1.27|v1.29|v1.31|v1.32|v1.34)
  flag: {one: [true, false]}
  labels:
    pod-security.kubernetes.io/enforce?: ~level
    pod-security.kubernetes.io/enforce-version?: ~version
    pod-security.kubernetes.io/warn?: ~level
    pod-security.kubernetes.io/warn-version?: ~version
    pod-security.kubernetes.io/audit??: ~level
  profile: {one: [{type: RuntimeDefault}, {type: RuntimeDefault}, {type: Unconfined}, {type: Localhost, localhostProfile: p}]}
  selinux: {type?: (container_t|container_engine_t|spc_t|other_t), user??: u, role??: r, level??: s0}
  context:
    privileged??: ~flag
    allowPrivilegeEscalation?: {one: [false, false, true]}
    capabilities?: {add?: {some: [NET_BIND_SERVICE, CHOWN, NET_RAW, SYS_TIME]}, drop?: {some: [ALL, KILL]}}
    runAsNonRoot??: ~flag
    runAsUser??: {one: [0, 1]}
    seccompProfile??: ~profile
    appArmorProfile??: ~profile
    seLinuxOptions??: ~selinux
  handler: {one: [{httpGet: {port: 80, host?: (a|b)}}, {tcpSocket: {port: 80, host?: (a|c)}}]}
  a: {name: a, image: i, securityContext?: ~context, ports??: [{containerPort: 80, hostPort?: 80}], livenessProbe??: ~handler}
  b: {name: b, image: i, securityContext?: ~context, ports??: [{containerPort: 81, hostPort: 81}, {containerPort: 9, hostPort: 9}], lifecycle??: {preStop: ~handler}}
  spec:
    containers: {one: [[~a], [~a, ~b]]}
    initContainers??: [{name: i, image: i, securityContext: ~context}]
    hostNetwork??: ~flag
    hostPID??: ~flag
    hostIPC??: ~flag
    os??: {name: (linux|linux|windows)}
    volumes?:
      some:
      - {name: h, hostPath: {path: /h}}
      - {name: e, emptyDir: {}}
      - {name: nfs, nfs: {server: s, path: /p}}
      - {name: g, hostPath: {path: /g}}
      - {name: c, csi: {driver: d}}
    securityContext?:
      runAsNonRoot?: {one: [true, true, false]}
      runAsUser??: {one: [0, 1]}
      seccompProfile?: ~profile
      appArmorProfile??: ~profile
      seLinuxOptions??: ~selinux
      sysctls??: {some: [{name: kernel.shm_rmid_forced, value: "1"}, {name: net.ipv4.ip_local_reserved_ports, value: "1"}, {name: net.ipv4.tcp_keepalive_time, value: "1"}, {name: net.ipv4.tcp_rmem, value: "1"}, {name: kernel.msgmax, value: "1"}]}
  notes:
    container.apparmor.security.beta.kubernetes.io/a??: (unconfined|runtime/default|localhost/p)
    seccomp.security.alpha.kubernetes.io/pod??: (unconfined|runtime/default)
    container.seccomp.security.alpha.kubernetes.io/a??: (unconfined|docker/default)
  template: {metadata: {labels: {a: b}, annotations??: ~notes}, spec: ~spec}
given:
- namespaces/$n: {metadata: {labels: {pod-security.kubernetes.io/enforce: privileged}}}
- serviceaccounts/default: {}
- pods/old-1: {spec: ~spec}
- pods/old-2: {spec: {containers: [{name: a, image: i}]}}
- pods/old-3: {spec: {containers: [{name: a, image: i}]}}
- pods/old-4: {spec: ~spec}
- namespaces/$n-new: {metadata: {labels: ~labels}}
- serviceaccounts@$n-new/default: {}
asked:
- times: 12
  least: 12
  of:
    one:
    - &pod {do: "POST pods@$n-new?dryRun=All", body: {metadata: {name: p, annotations??: ~notes}, spec: ~spec}}
    - *pod
    - *pod
    - {do: "POST deployments@$n-new?dryRun=All", body: {metadata: {name: p}, spec: {selector: {matchLabels: {a: b}}, template: ~template}}}
    - {do: "POST podtemplates@$n-new?dryRun=All", body: {metadata: {name: p}, template: ~template}}
- {do: "MERGE namespaces/$n?dryRun=All", body: {metadata: {labels: ~labels}}}
- {do: "MERGE namespaces/$n?dryRun=All", body: {metadata: {labels: {pod-security.kubernetes.io/(enforce|warn|audit-version|other): (x|v1|1.2|baseline|v1.99)}}}}
