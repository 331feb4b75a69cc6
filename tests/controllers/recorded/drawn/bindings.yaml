# Claims and volumes that fit each other or not, are promised to each other, and go.
workloads: 80
rounds: 6
round_s: 20
kinds: persistentvolumes persistentvolumeclaims
told: .(status.(phase|capacity|accessModes)|spec.(volumeName|claimRef.(name|uid))|metadata.(annot|finalizers|deletionTimestamp))
words:
  modes: {one: [[ReadWriteOnce], [ReadWriteOnce], [ReadWriteOnce, ReadOnlyMany], [ReadOnlyMany]]}
  claim: {storageClassName: $n, accessModes: ~modes, resources: {requests: {storage: (1|1|2|3)Gi}}, volumeName??: $n-(a|b|c), selector??: {matchLabels: {l: m}}, volumeMode: (Filesystem|Filesystem|Filesystem|Filesystem|Block)}
  promise: {namespace: t, name: $n-(x|y)}
  labelled: {metadata: {labels?: {l: m}}}
first:
- pv/$n-a: {storageClassName: $n, accessModes: ~modes, capacity: {storage: 1Gi}, claimRef??: ~promise, top: ~labelled}
- pv/$n-b: {storageClassName: $n, accessModes: ~modes, capacity: {storage: 2Gi}, volumeMode??: Block, top: ~labelled}
- pv/$n-c: {storageClassName: $n, accessModes: ~modes, capacity: {storage: 3Gi}, top: ~labelled}
then:
- one:
  - pvc/$n-(x|y|z): ~claim
  - pvc/$n-(x|y|z): ~claim
  - pvc/$n-(x|y|z): ~claim
  - delete (pvc/$n-x|pvc/$n-y|pv/$n-a|pv/$n-b): Background
  - patch pv/$n-(a|b|c): {spec: {claimRef: null}}
