deploy/far:
  pod: &far
    nodeSelector: {kubernetes.io/hostname: node-2}
    tolerations: [{key: node.kubernetes.io/unreachable, effect: NoExecute, tolerationSeconds: 1, operator: Exists}]
sts/far: {selector: {matchLabels: {a: far}}, pod: *far}
pod/lone: *far
ds/all: {}
svc/all: {selector: {a: all}, ports: [{port: 80}]}
pod/big: {container: {resources: {requests: {cpu: "999"}}}}
pod/gated: {schedulingGates: [{name: g}]}
pod/ghost: {nodeName: ghost}
pod/anti: {affinity: {podAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {a: nobody}}}]}}}
pod/spread: {topologySpreadConstraints: [{maxSkew: 1, topologyKey: nokey, whenUnsatisfiable: DoNotSchedule}]}
priorityclass/high: {top: {value: 100}}
pod/low: {nodeSelector: {kubernetes.io/hostname: node-1}, container: {ports: [{containerPort: 1, hostPort: 9}]}}
deviceclass/gpu: {selectors: []}
resourceslice/s: {driver: a.b, nodeName: node-1, pool: {name: p, generation: 1, resourceSliceCount: 1}, devices: [{name: d}]}
resourceclaimtemplate/g: {spec: {devices: {requests: [{name: r, exactly: {deviceClassName: gpu}}]}}}
pod/dra: {resourceClaims: [{name: g, resourceClaimTemplateName: g}]}
wait: 15
---
pod/high: {priorityClassName: high, nodeSelector: {kubernetes.io/hostname: node-1}, container: {ports: [{containerPort: 1, hostPort: 9}]}}
wait: 15
---
kill: node/node-2
wait: 110
