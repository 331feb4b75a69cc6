deploy/dep: {replicas: 3, minReadySeconds: 1, top: {metadata: {annotations: {a: b}}}}
deploy/recreate: {replicas: 2, strategy: {type: Recreate}, revisionHistoryLimit: 0}
deploy/paused: {replicas: 2}
deploy/stuck: {replicas: 4, progressDeadlineSeconds: 10}
deploy/nosa: {progressDeadlineSeconds: 5, pod: {serviceAccountName: nope}}
deploy/orphan: {}
deploy/fore: {}
deploy/none: {replicas: 0}
rs/release: {}
rc/rc: {replicas: 1}
sts/sts: {replicas: 2, serviceName: sts, top: {metadata: {annotations: {kubernetes.io/change-cause: x}}}}
sts/part: {replicas: 3, ordinals: {start: 5}, podManagementPolicy: Parallel, updateStrategy: {rollingUpdate: {partition: 2}}}
sts/ondel: {updateStrategy: {type: OnDelete}}
ds/ds: {}
ds/surge: {updateStrategy: {rollingUpdate: {maxSurge: 1, maxUnavailable: 0}}}
ds/nowhere: {pod: {nodeSelector: {q: r}}}
ds/host: {pod: {hostNetwork: true}}
ds/moved: {updateStrategy: {type: OnDelete}}
quota/q: {hard: {pods: "99", count/deployments.apps: "20", configmaps: "9", count/nope.a.b: "1"}}
quota/be: {hard: {pods: "99"}, scopes: [BestEffort]}
cm/badowner: {top: {metadata: {ownerReferences: [{apiVersion: v1, kind: Pod, name: x, uid: "1"}]}}}
wait: 30
---
patch deploy/paused: {spec: {paused: true}}
image deploy/paused: i:2
image deploy/dep: i:2
image deploy/recreate: i:2
image sts/sts: i:2
image sts/part: i:2
image sts/ondel: i:2
image ds/ds: i:2
image ds/surge: i:2
patch deploy/stuck: {spec: {template: {metadata: {annotations: {simulate.kube-actors.dev/pull-failure: "true"}}}}}
patch ds/moved: {spec: {template: {spec: {nodeSelector: {kubernetes.io/hostname: node-2}}}}}
patch pod/release*: {metadata: {labels: {a: out}}}
delete deploy/orphan: Orphan
delete deploy/fore: Foreground
wait: 25
---
patch deploy/stuck: {spec: {replicas: 8}}
patch deploy/paused: {spec: {replicas: 3}}
wait: 35
