deploy/web: {replicas: 3, pod: {container: {ports: [{name: http, containerPort: 80}]}}}
svc/web: {selector: {a: web}, ports: [{name: p, port: 80, targetPort: http, appProtocol: http}], top: {metadata: {labels: {l: m}}}}
svc/missing: {selector: {a: web}, ports: [{port: 80, targetPort: missing}]}
svc/none: {selector: {a: nobody}, ports: [{port: 80}]}
svc/ext: {type: ExternalName, externalName: a.b, selector: {a: web}}
svc/sts: {clusterIP: None, selector: {a: sts}, publishNotReadyAddresses: true}
sts/sts: {replicas: 2, serviceName: sts}
svc/manual: {ports: [{port: 80}]}
endpoints/manual:
  top:
    metadata: {annotations: {x: z, w: v}, labels: {q: r}}
    subsets: [{addresses: [{ip: 1.2.3.4, hostname: h}], notReadyAddresses: [{ip: 1.2.3.5}], ports: [{port: 80}]}]
pdb/web: {maxUnavailable: 1}
pdb/nobody: {minAvailable: 1}
job/done: {}
pdb/done: {minAvailable: 1}
job/running: {pod: {simulate: {run-s: 999}}}
pdb/running: {minAvailable: 50%}
pod/bare: {}
pdb/bare: {maxUnavailable: 1}
deploy/up: {pod: {simulate: {cpu: 300m}, container: &asks {resources: {requests: {cpu: 100m}}}}}
deploy/least: {pod: {simulate: {cpu: 80m}, container: *asks}}
deploy/noreq: {}
deploy/zero: {replicas: 0}
wait: 30
---
hpa/up: {maxReplicas: 3}
hpa/least: {minReplicas: 2, maxReplicas: 2}
hpa/noreq: {maxReplicas: 3}
hpa/zero: {maxReplicas: 2}
hpa/nope: {maxReplicas: 2}
patch endpoints/manual: {metadata: {annotations: {w: null, u: t}}}
wait: 85
