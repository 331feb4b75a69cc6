# What admission fills into a pod or a claim, or holds against it: accounts, priorities, runtime classes, tolerations, classes.
scenes: 100
fixed:
- priorityclasses/meek: {value: 5, preemptionPolicy: Never}
- priorityclasses/bold: {value: 7}
words:
  flag: {one: [true, false]}
  toleration:
    one:
    - {operator: Exists, effect?: (NoExecute|NoSchedule)}
    - {key: node.kubernetes.io/(not-ready|unreachable), operator: Exists, effect?: (NoExecute|NoSchedule)}
    - {key: (k|node.kubernetes.io/not-ready), operator: Exists, effect: NoExecute, tolerationSeconds?: {one: [1, 9]}}
    - {key: k, operator?: Equal, value: (a|b), effect?: NoSchedule}
  mount: {name: v, mountPath: (/v|/var/run/secrets/kubernetes.io/serviceaccount|/var/run/secrets/kubernetes.io/serviceaccount/)}
  spec:
    containers:
    - {name: a, image: i, volumeMounts??: [~mount], env??: [{name: E, valueFrom: {secretKeyRef: {name: (s|t), key: k}}}], envFrom??: [{secretRef: {name: (s|t)}}]}
    initContainers??: [{name: i, image: i, volumeMounts?: [~mount], envFrom??: [{secretRef: {name: (s|t)}}]}]
    volumes: [{one: [{name: v, emptyDir: {}}, {name: v, secret: {secretName: (s|t)}}, {name: v, projected: {sources: [{one: [{serviceAccountToken: {path: t}}, {secret: {name: t}}]}]}}]}]
    serviceAccountName?: (default|own|own|own|absent)
    serviceAccount??: own
    automountServiceAccountToken??: ~flag
    imagePullSecrets??: [{name: (pull|other)}]
    priorityClassName??: (meek|bold|absent|system-node-critical|system-cluster-critical)
    priority??: {one: [0, 0, 5, 7]}
    preemptionPolicy??: (Never|PreemptLowerPriority)
    runtimeClassName?: $n(|||||-absent)
    overhead??: {cpu: (0.1|100m|1)}
    nodeSelector?: {a?: (x|x|y), c?: z}
    tolerations?: [{times: 3, of: ~toleration}]
    nodeName??: node
given:
- namespaces/$n: {}
- serviceaccounts/default: {automountServiceAccountToken??: ~flag}
- serviceaccounts/own:
    metadata: {annotations?: {kubernetes.io/enforce-mountable-secrets: (true|true|false|1)}}
    automountServiceAccountToken?: ~flag
    secrets?: [{name: s}]
    imagePullSecrets?: [{name: pull}]
- runtimeclasses/$n: {handler: h, overhead?: {podFixed: {cpu: 100m}}, scheduling?: {nodeSelector?: {a: x, b?: y}, tolerations?: [{times: 2, of: ~toleration}]}}
asked:
- times: 15
  least: 15
  of: {do: "POST pods?dryRun=All", body: {metadata: {name: p, annotations??: {kubernetes.io/config.mirror: x}}, spec: ~spec}, whole: true}
