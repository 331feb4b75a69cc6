# LimitRanger: what it fills in and what it refuses, of pods, their resizing, and claims.
scenes: 150
words:
  small: {cpu?: (10m|100m|0.25), memory?: (1Mi|64Mi|100M), ephemeral-storage??: 1Mi}
  middle: {cpu?: (250m|300m|0.5), memory?: (100M|128Mi), ephemeral-storage??: 1Gi}
  large: {cpu?: (500m|1|2), memory?: (128Mi|0.5Gi|1G), ephemeral-storage??: 2Gi}
  ratio: {cpu?: (1|2|2.5|10), memory?: (1|4)}
  asking: {cpu?: (0|1m|100m|250m|0.3), memory?: (0|1Ki|64Mi|100M), ephemeral-storage??: (1Ki|1Gi)}
  capped: {cpu?: (300m|500m|1|3), memory?: (100M|200Mi|2Gi), ephemeral-storage??: (1Gi|3Gi)}
  resources: {requests?: ~asking, limits?: ~capped}
  range:
    spec:
      limits:
        some:
        - {type: Container, min?: ~small, max?: ~large, default?: ~middle, defaultRequest??: ~middle, maxLimitRequestRatio??: ~ratio}
        - {type: Pod, min?: ~small, max?: ~large, maxLimitRequestRatio??: ~ratio}
        - {type: PersistentVolumeClaim, min?: {storage: (1Gi|1G)}, max: {storage: (2Gi|10G)}}
  a: {name: a, image: i, resources?: ~resources}
  spec:
    automountServiceAccountToken: false
    containers: {one: [[~a], [~a, {name: b, image: i, resources?: ~resources}]]}
    initContainers??: [{name: i, image: i, resources?: ~resources, restartPolicy?: Always}, {name: j, image: i, resources?: ~resources}]
    resources??: {requests: {cpu: (1|600m), memory: 300M}, limits?: {cpu: (3|4), memory?: 2Gi}}
  claim: {accessModes: [ReadWriteOnce], storageClassName: "", resources: {requests: {storage: (1|1G|1Gi|2Gi|5G|1Ti)}}}
given:
- namespaces/$n: {}
- serviceaccounts/default: {}
- limitranges/one: ~range
asked:
- {do: GET limitranges/one, whole: true}
- {times: 8, least: 8, of: {do: "POST pods?dryRun=All", body: {metadata: {name: p}, spec: ~spec}, whole: true}}
- {times: 2, of: {do: "POST persistentvolumeclaims?dryRun=All", body: {metadata: {name: c}, spec: ~claim}}}
- {do: POST pods, body: {metadata: {name: p}, spec: {containers: [{name: a, image: i, resources: {requests: {cpu: 250m, memory: 100M}, limits: {cpu: 500m, memory: 128Mi}}}]}}}
- {times: 3, of: {do: "PATCH pods/p/resize?dryRun=All", body: {spec: {containers: [~a]}}, whole: true}}
