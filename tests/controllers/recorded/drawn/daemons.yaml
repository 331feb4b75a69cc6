# DaemonSets that are rolled with and without surge, and moved to other nodes.
workloads: 25
rounds: 7
words:
  probed: {container: {readinessProbe: {tcpSocket: {port: 1}, periodSeconds: 1}}}
  strategy:
    one:
    - {type: OnDelete}
    - {type: RollingUpdate, rollingUpdate: {maxSurge: 0, maxUnavailable: {one: [1, 2, "50%", "100%"]}}}
    - {type: RollingUpdate, rollingUpdate: {maxUnavailable: 0, maxSurge: {one: [1, 2, "50%", "100%"]}}}
  template: {metadata: {annotations: {v: (1|2|3), simulate.kube-actors.dev/ready-s: {one: ["9999", null, null]}}}}
first:
- ds/$n: {pod: ~probed, updateStrategy: ~strategy, revisionHistoryLimit??: {one: [0, 1]}, minReadySeconds??: 1}
then:
- one:
  - patch ds/$n: {spec: {template: ~template}}
  - patch ds/$n: {spec: {template: ~template}}
  - patch ds/$n: {spec: {template: ~template}}
  - patch ds/$n: {spec: {updateStrategy: ~strategy}}
  - patch ds/$n: {spec: {template: {spec: {nodeSelector: {kubernetes.io/hostname: {one: [null, null, node-1, none]}}}}}}
  - clear pod/$n: {}
