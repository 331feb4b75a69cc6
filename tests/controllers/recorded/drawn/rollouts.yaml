# Deployments that are changed, scaled and paused while their pods come up, or never do.
workloads: 40
rounds: 7
words:
  probed: {container: {readinessProbe: {tcpSocket: {port: 1}, periodSeconds: 1}}}
  share: {one: [0, 1, 2, "10%", "50%", "100%"]}
  count: {one: [0, 1, 2, 3, 4, 5, 7, 10]}
  strategy: {one: [{}, {type: Recreate}, {rollingUpdate: {maxSurge: ~share, maxUnavailable: {one: [1, 3, "30%"]}}}, {rollingUpdate: {maxSurge: {one: [1, 3, "30%"]}, maxUnavailable: 0}}]}
  template: {metadata: {annotations: {v: (1|2|3), simulate.kube-actors.dev/ready-s: {one: ["9999", null]}}}}
first:
- deploy/$n: {pod: ~probed, replicas: ~count, strategy: ~strategy, revisionHistoryLimit??: {one: [0, 1]}, minReadySeconds??: 1, paused??: true}
then:
- one:
  - patch deploy/$n: {spec: {template: ~template}}
  - patch deploy/$n: {spec: {template: ~template}}
  - patch deploy/$n: {spec: {replicas: ~count}}
  - patch deploy/$n: {spec: {replicas: ~count}}
  - patch deploy/$n: {spec: {replicas: ~count, template: ~template}, metadata??: {annotations: {note: (a|b)}}}
  - patch deploy/$n: {spec: {paused: {one: [true, false, false]}}}
  - clear pod/$n: {}
