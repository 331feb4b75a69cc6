# StatefulSets whose pods come up or never do, in every order and with claims.
workloads: 50
rounds: 7
words:
  probed: {container: {readinessProbe: {tcpSocket: {port: 1}, periodSeconds: 1}}}
  count: {one: [0, 1, 2, 3, 4]}
  strategy: {one: [{type: OnDelete, rollingUpdate: null}, {type: RollingUpdate, rollingUpdate: {partition: ~count}}, {type: RollingUpdate, rollingUpdate: {partition: 0}}]}
  keeping: {whenDeleted: (Retain|Delete), whenScaled: (Retain|Delete)}
  template: {metadata: {annotations: {v: (1|2|3), simulate.kube-actors.dev/ready-s: {one: ["9999", null, null]}}}}
first:
- sts/$n:
    replicas: ~count
    pod: ~probed
    podManagementPolicy?: Parallel
    updateStrategy??: ~strategy
    ordinals??: {start: 2}
    revisionHistoryLimit??: {one: [0, 1]}
    volumeClaimTemplates??: [{metadata: {name: v}, spec: {storageClassName: "", accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}]
    persistentVolumeClaimRetentionPolicy?: ~keeping
then:
- one:
  - patch sts/$n: {spec: {template: ~template}}
  - patch sts/$n: {spec: {template: ~template}}
  - patch sts/$n: {spec: {replicas: ~count}}
  - patch sts/$n: {spec: {replicas: ~count, template: ~template}}
  - patch sts/$n: {spec: {one: [{updateStrategy: ~strategy}, {updateStrategy: ~strategy}, {ordinals: {start: ~count}}, {persistentVolumeClaimRetentionPolicy: ~keeping}]}}
  - clear pod/$n: {}
