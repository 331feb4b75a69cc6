# Services and budgets over pods that are ready or not, named, ending, and relabelled.
workloads: 50
rounds: 6
round_s: 15
kinds: endpoints endpointslices poddisruptionbudgets
told: .(subsets|endpoints|ports|addressType|metadata.labels|status.(?!observed|conditions.*(observed|Time)))
words:
  flag: {one: [true, false]}
  share: {one: [0, 1, 2, "0%", "34%", "50%", "100%"]}
  ports: {one: [[{port: 80}], [{port: 80, targetPort: web}], [{name: a, port: 80, targetPort: web}, {name: b, port: 81, protocol: UDP, appProtocol: x}]]}
  pod:
    hostname?: h
    subdomain?: ($n|other)
    restartPolicy: Never
    terminationGracePeriodSeconds: 999
    container: {ports?: [{name: web, containerPort: {one: [8080, 8081]}}], readinessProbe: {tcpSocket: {port: 1}, periodSeconds: 1}}
    simulate: {one: [{run-s: 999}, {run-s: 999, stop-s: 999}, {run-s: 999, ready-s: 999}, {run-s: 1}]}
  mine: {metadata: {labels: {a: $n}}}
first:
- svc/$n: {selector: {a: $n}, ports: ~ports, clusterIP??: None, publishNotReadyAddresses??: true, top: {metadata: {labels??: {l: m}}}}
- pdb/$n: {one: [{minAvailable: ~share}, {maxUnavailable: ~share}]}
- one: [{deploy/$n: {replicas: {one: [1, 3]}}}, {sts/$n: {replicas: 2, serviceName: $n}}, {cm/$n: {}}]
- pod/$n-a: ~pod
- pod/$n-b: ~pod
then:
- one:
  - patch pod/$n-(a|b): ~mine
  - patch pod/$n-(a|b): ~mine
  - patch pod/$n-(a|b): ~mine
  - delete pod/$n-(a|b): Background
  - patch svc/$n: {spec: {one: [{ports: ~ports}, {publishNotReadyAddresses: ~flag}, {trafficDistribution: PreferSameNode}, {selector: {a: ($n|none)}}]}}
  - patch pdb/$n: {spec: {one: [{minAvailable: ~share, maxUnavailable: null}, {maxUnavailable: ~share, minAvailable: null}]}}
