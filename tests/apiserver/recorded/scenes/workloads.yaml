# Jobs, CronJobs and sets whose fields depend on each other; what a Job's status may say; volumes and claims that change.
scenes: 120
fixed:
- storageclasses/growing: {provisioner: a.b/c, allowVolumeExpansion: true}
- storageclasses/rigid: {provisioner: a.b/c}
words:
  flag: {one: [true, false]}
  few: {one: [0, 1, 2, 3]}
  name: (j|j|j|j|j.k|j23456789012345678901234567890123456789012345678901234567890123|j234567890123456789012345678901234567890123456789012345)
  pod: {containers: [{name: a, image: i}], restartPolicy: (Never|Never|Never|OnFailure)}
  rule: {action: (Ignore|FailJob|FailIndex|Count), onExitCodes?: {containerName??: (a|z), operator: (In|NotIn), values: [{times: 2, of: ~few}]}, onPodConditions??: [{type: DisruptionTarget}]}
  job:
    template: {metadata??: {labels: {(a|job-name|controller-uid|batch.kubernetes.io/job-name): b}}, spec: ~pod}
    completionMode?: (Indexed|Indexed|NonIndexed)
    completions?: {one: [0, 2, 3, 200000]}
    parallelism?: {one: [0, 2, 3, 20000]}
    backoffLimitPerIndex??: ~few
    maxFailedIndexes??: ~few
    podReplacementPolicy??: (Failed|TerminatingOrFailed)
    podFailurePolicy??: {rules: [~rule]}
    successPolicy??: {rules: [{succeededIndexes?: "(0|0-1|1,0|0-9)", succeededCount?: ~few}]}
    manualSelector??: ~flag
    selector??: {matchLabels: {a: b}}
    suspend??: ~flag
  time: "2020-01-0(1|2)T00:00:00Z"
  condition: {type: (Complete|Failed|FailureTarget|SuccessCriteriaMet|Suspended), status: (True|True|True|False)}
  status:
    conditions?: [{times: 2, of: ~condition}]
    (active|ready|terminating|succeeded|failed)?: ~few
    startTime?: ~time
    completionTime??: ~time
    completedIndexes??: (0|0-1|1,0|7)
    failedIndexes??: (0|1|)
    uncountedTerminatedPods??: {succeeded?: [u], failed?: [(u|v)]}
  size: (1Gi|2Gi|3Gi|100m)
  template: {metadata: {labels: {a: b}}, spec: {containers: [{name: a, image: i, volumeMounts??: [{name: v, mountPath: /v}]}], restartPolicy??: (Always|Never), activeDeadlineSeconds??: 1}}
  share: {one: [0, 1, "0%", "50%", "101%"]}
  claim: {accessModes: [ReadWriteOnce], resources: {requests: {storage: ~size}}}
  set:
    selector: {matchLabels: {a: b}}
    template: ~template
    serviceName?: s
    podManagementPolicy??: Parallel
    revisionHistoryLimit??: {one: [-1, 1]}
    updateStrategy??: {type?: (OnDelete|RollingUpdate), rollingUpdate?: {partition: 1}}
    volumeClaimTemplates?: [{metadata: {name: v}, spec: ~claim}]
given:
- namespaces/$n: {}
- jobs/old:
    spec: {one: [{template: {spec: ~pod}, suspend?: true}, {template: {spec: ~pod}, completionMode: Indexed, completions: 2, parallelism: 2, backoffLimitPerIndex?: 1, successPolicy??: {rules: [{succeededCount: 1}]}}]}
    status?: {startTime: "2020-01-01T00:00:00Z", succeeded?: 1, conditions??: [{type: (FailureTarget|SuccessCriteriaMet), status: "True"}]}
- statefulsets/old: {spec: {selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}}, spec: {containers: [{name: a, image: i}]}}}}
- persistentvolumeclaims/old:
    spec: {accessModes: [ReadWriteOnce], storageClassName: (growing|growing|rigid|), volumeName?: v, volumeAttributesClassName??: a, resources: {requests: {storage: 2Gi}}}
    status?: {phase: Bound, capacity: {storage: (1Gi|2Gi|500Mi)}, currentVolumeAttributesClassName??: a}
asked:
- times: 24
  least: 24
  of:
    one:
    - {do: "POST jobs?dryRun=All", body: {metadata: {name: ~name}, spec: ~job}, whole: true}
    - {do: "POST cronjobs?dryRun=All", body: {metadata: {name: ~name}, spec: {schedule: "(* * * * *|* * * * *|@hourly|TZ=UTC * * * * *)", timeZone??: (UTC|Local), jobTemplate: {spec: ~job}}}}
    - {do: "MERGE jobs/old?dryRun=All", body: {spec: {completions?: ~few, parallelism?: ~few, suspend??: ~flag, backoffLimit??: 1, maxFailedIndexes??: 1, template??: {one: [{spec: {nodeSelector: {a: b}}}, {metadata: {annotations: {a: b}}}, {spec: {hostname: a}}]}}}}
    - {do: "MERGE jobs/old/status?dryRun=All", body: {status: ~status}}
    - {do: "POST statefulsets?dryRun=All", body: {metadata: {name: ~name}, spec: ~set}, whole: true}
    - {do: "MERGE statefulsets/old?dryRun=All", body: {spec: ~set}}
    - {do: "POST (deployments|replicasets|replicationcontrollers)?dryRun=All", body: {metadata: {name: ~name}, spec: {selector?: {matchLabels: {a: b}}, template: ~template, minReadySeconds??: 600}}}
    - {do: "POST daemonsets?dryRun=All", body: {metadata: {name: ~name}, spec: {selector: {matchLabels: {a: b}}, template: ~template, updateStrategy: {rollingUpdate: {maxSurge?: ~share, maxUnavailable?: ~share}}}}}
    - {do: "MERGE persistentvolumeclaims/old?dryRun=All", body: {spec: {resources?: {requests: {storage: ~size}}, volumeName??: w, storageClassName??: rigid, volumeAttributesClassName??: {one: [b, "", null]}}}}
    - one:
      - {do: "POST persistentvolumeclaims?dryRun=All", body: {metadata: {name: c, annotations?: {volume.beta.kubernetes.io/storage-class: a}}, spec: ~claim}}
      - {do: "POST persistentvolumes?dryRun=All", body: {metadata: {name: v, annotations??: {volume.beta.kubernetes.io/storage-class: a}}, spec: {accessModes: [ReadWriteOnce], capacity: {storage: ~size}, hostPath: {path: /a}, persistentVolumeReclaimPolicy?: Recycle, nodeAffinity?: {required: {nodeSelectorTerms: [{matchExpressions: [{key: (a|beta.kubernetes.io/os), operator: Exists}]}]}}}}}
      - {do: "POST storageclasses?dryRun=All", body: {metadata: {name: c}, provisioner: a.b/c, allowedTopologies: [{matchLabelExpressions: [{key: (a|failure-domain.beta.kubernetes.io/zone), values: [a]}]}]}}
      - {do: "POST runtimeclasses?dryRun=All", body: {metadata: {name: c}, handler: h, scheduling: {nodeSelector: {(a|beta.kubernetes.io/arch): a}}}}
      - {do: "POST resourcequotas?dryRun=All", body: {metadata: {name: c}, spec: {hard: {(cpu|requests.cpu|requests.memory): "(1|3)", limits.(cpu|memory): "2"}}}}
      - {do: "POST secrets?dryRun=All", body: {metadata: {name: c}, type: kubernetes.io/tls, stringData: {tls.crt: (a|), tls.key: (a|)}}}
