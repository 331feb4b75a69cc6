# Valid objects that have most of what their kinds can have. Names are those of the tests.
# What stands below `status` is written through that subresource.
apiVersion: v1
kind: Pod
metadata: {name: container}
spec:
  automountServiceAccountToken: false
  containers:
  - name: c
    image: web:1
    ports: [{name: http, containerPort: 80, hostPort: 8080}]
    env:
    - {name: A, value: a}
    - {name: B, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
    - {name: C, valueFrom: {resourceFieldRef: {resource: limits.cpu, divisor: 1m}}}
    - {name: D, valueFrom: {secretKeyRef: {name: s, key: k}}}
    - {name: E, valueFrom: {fileKeyRef: {volumeName: v, path: p, key: K}}}
    envFrom: [{configMapRef: {name: m}}]
    resources: {requests: {cpu: 100m}, limits: {cpu: "1", memory: 1Gi}, claims: [{name: gpu}]}
    resizePolicy: [{resourceName: cpu, restartPolicy: RestartContainer}]
    restartPolicy: Never
    restartPolicyRules: [{action: Restart, exitCodes: {operator: In, values: [42]}}]
    volumeMounts: [{name: v, mountPath: /v, readOnly: true, recursiveReadOnly: IfPossible}]
    volumeDevices: [{name: d, devicePath: /dev/d}]
    livenessProbe: {httpGet: {port: 80, httpHeaders: [{name: A, value: b}]}}
    readinessProbe: {grpc: {port: 81}}
    startupProbe: {exec: {command: [x]}}
    lifecycle: {preStop: {sleep: {seconds: 1}}, postStart: {tcpSocket: {port: http}}}
    securityContext:
      allowPrivilegeEscalation: false
      capabilities: {add: [NET_ADMIN]}
      seccompProfile: {type: Localhost, localhostProfile: p}
      appArmorProfile: {type: Localhost, localhostProfile: p}
  initContainers: [{name: i, image: web:1}]
  volumes: [{name: v, emptyDir: {}}, {name: d, persistentVolumeClaim: {claimName: c}}]
  resourceClaims: [{name: gpu, resourceClaimName: gpu}]
---
apiVersion: v1
kind: Pod
metadata: {name: placed, labels: {a: b, c: d}}
spec:
  automountServiceAccountToken: false
  containers: [{name: c, image: web:1, resources: {requests: {cpu: 100m}}}]
  resources: {limits: {cpu: "1", memory: 1Gi}}
  nodeSelector: {a: b}
  affinity:
    nodeAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
        nodeSelectorTerms:
        - matchExpressions: [{key: a, operator: In, values: [b]}]
          matchFields: [{key: metadata.name, operator: In, values: [node]}]
      preferredDuringSchedulingIgnoredDuringExecution:
      - {weight: 1, preference: {matchExpressions: [{key: a, operator: Gt, values: ["1"]}]}}
    podAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
      - {topologyKey: zone, labelSelector: {matchLabels: {e: f}}, namespaces: [a], matchLabelKeys: [a], mismatchLabelKeys: [c]}
  tolerations: [{key: a, value: b, effect: NoExecute, tolerationSeconds: 1}]
  topologySpreadConstraints:
  - {maxSkew: 1, topologyKey: zone, whenUnsatisfiable: DoNotSchedule, minDomains: 2, labelSelector: {matchLabels: {e: f}}, matchLabelKeys: [a]}
  schedulingGates: [{name: a}]
  readinessGates: [{conditionType: a}]
  hostAliases: [{ip: 10.0.0.1, hostnames: [a]}]
  dnsConfig: {nameservers: [10.0.0.1], searches: [a], options: [{name: a}]}
  imagePullSecrets: [{name: a}]
  os: {name: linux}
  hostnameOverride: other
  shareProcessNamespace: true
  securityContext:
    sysctls: [{name: net.ipv4.tcp_syncookies, value: "1"}]
    seccompProfile: {type: RuntimeDefault}
    appArmorProfile: {type: RuntimeDefault}
    supplementalGroups: [1]
status:
  conditions: [{type: a, status: "True"}]
  podIP: 10.0.0.1
  podIPs: [{ip: 10.0.0.1}]
---
apiVersion: v1
kind: PodTemplate
metadata: {name: volumes}
template:
  spec:
    containers: [{name: c, image: web:1}]
    volumes:
    - {name: a, hostPath: {path: /a}}
    - {name: b, secret: {secretName: s, items: [{key: k, path: p}]}}
    - {name: c, downwardAPI: {items: [{path: p, resourceFieldRef: {containerName: c, resource: limits.memory}}]}}
    - name: d
      projected:
        sources:
        - configMap: {name: m, items: [{key: k, path: p}]}
        - downwardAPI: {items: [{path: q, fieldRef: {fieldPath: metadata.name}}]}
        - serviceAccountToken: {path: t}
    - {name: e, ephemeral: {volumeClaimTemplate: {spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}}}
    - {name: f, csi: {driver: a.example.com, nodePublishSecretRef: {name: s}}}
    - {name: g, nfs: {server: s, path: /p}}
    - {name: h, image: {reference: web:1}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: deployment}
spec:
  selector: {matchLabels: {a: b}, matchExpressions: [{key: a, operator: In, values: [b]}]}
  strategy: {type: RollingUpdate, rollingUpdate: {maxSurge: 1, maxUnavailable: 0}}
  template: {metadata: {labels: {a: b}}, spec: {containers: [{name: c, image: web:1}]}}
status: {replicas: 2, readyReplicas: 2, availableReplicas: 2, updatedReplicas: 2}
---
apiVersion: apps/v1
kind: ReplicaSet
metadata: {name: replicaset}
spec:
  selector: {matchLabels: {a: b}}
  template: {metadata: {labels: {a: b}}, spec: {containers: [{name: c, image: web:1}]}}
status: {replicas: 2, readyReplicas: 2, availableReplicas: 2, fullyLabeledReplicas: 2}
---
apiVersion: v1
kind: ReplicationController
metadata: {name: replicationcontroller}
spec:
  selector: {a: b}
  template: {metadata: {labels: {a: b}}, spec: {containers: [{name: c, image: web:1}]}}
status: {replicas: 2, readyReplicas: 2, availableReplicas: 2, fullyLabeledReplicas: 2}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: daemonset}
spec:
  selector: {matchLabels: {a: b}}
  updateStrategy: {type: RollingUpdate, rollingUpdate: {maxSurge: 1, maxUnavailable: 0}}
  template: {metadata: {labels: {a: b}}, spec: {containers: [{name: c, image: web:1}]}}
status: {numberReady: 1}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: statefulset}
spec:
  selector: {matchLabels: {a: b}}
  serviceName: s
  ordinals: {start: 1}
  updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 1}}
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Delete}
  template: {metadata: {labels: {a: b}}, spec: {containers: [{name: c, image: web:1}]}}
  volumeClaimTemplates: [{metadata: {name: v}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}]
status: {replicas: 2, readyReplicas: 2, availableReplicas: 2, currentReplicas: 2, updatedReplicas: 2}
---
apiVersion: batch/v1
kind: Job
metadata: {name: job}
spec:
  completionMode: Indexed
  completions: 3
  backoffLimitPerIndex: 1
  maxFailedIndexes: 1
  successPolicy: {rules: [{succeededIndexes: 0-1, succeededCount: 1}]}
  podFailurePolicy:
    rules:
    - {action: FailIndex, onExitCodes: {containerName: c, operator: In, values: [1]}}
    - {action: Ignore, onPodConditions: [{type: DisruptionTarget}]}
  template: {spec: {restartPolicy: Never, containers: [{name: c, image: web:1}]}}
status: {active: 1, uncountedTerminatedPods: {succeeded: [a]}}
---
apiVersion: batch/v1
kind: CronJob
metadata: {name: cronjob}
spec:
  schedule: "* * * * *"
  jobTemplate: {spec: {template: {spec: {restartPolicy: Never, containers: [{name: c, image: web:1}]}}}}
---
apiVersion: v1
kind: Service
metadata: {name: service}
spec:
  selector: {a: b}
  ports: [{name: a, port: 80, targetPort: http}]
  sessionAffinity: ClientIP
  sessionAffinityConfig: {clientIP: {timeoutSeconds: 10}}
---
apiVersion: v1
kind: Service
metadata: {name: balancer}
spec: {type: LoadBalancer, ports: [{port: 80}], loadBalancerSourceRanges: [10.0.0.0/8], externalTrafficPolicy: Local}
status: {loadBalancer: {ingress: [{ip: 10.0.0.1}, {hostname: a}]}}
---
apiVersion: v1
kind: Service
metadata: {name: alias}
spec: {type: ExternalName, externalName: example.com}
---
apiVersion: v1
kind: Endpoints
metadata: {name: endpoints}
subsets: [{addresses: [{ip: 10.0.0.1}], ports: [{port: 80}]}]
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: endpointslice}
addressType: IPv4
endpoints: [{addresses: [10.0.0.1], hints: {forZones: [{name: a}], forNodes: [{name: a}]}}]
ports: [{port: 80}]
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: ingress}
spec:
  defaultBackend: {resource: {kind: A, name: a}}
  tls: [{hosts: [a.example.com], secretName: s}]
  rules: [{host: a.example.com, http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: s, port: {number: 80}}}}]}}]
status: {loadBalancer: {ingress: [{ip: 10.0.0.1}]}}
---
apiVersion: networking.k8s.io/v1
kind: IngressClass
metadata: {name: ingressclass}
spec: {controller: example.com/a, parameters: {kind: A, name: a, scope: Namespace, namespace: a}}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: networkpolicy}
spec:
  podSelector: {matchLabels: {a: b}}
  ingress: [{ports: [{port: 80, endPort: 90}], from: [{ipBlock: {cidr: 10.0.0.0/8, except: [10.1.0.0/16]}}]}]
  egress: [{to: [{namespaceSelector: {}}]}]
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: configmap
  labels: {a: b}
  annotations: {a: b}
  finalizers: [example.com/a]
  ownerReferences: [{apiVersion: v1, kind: Pod, name: a, uid: a, controller: true}]
data: {a: b}
---
apiVersion: v1
kind: Secret
metadata: {name: secret}
type: kubernetes.io/basic-auth
stringData: {username: b}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: serviceaccount}
secrets: [{name: a}]
---
apiVersion: v1
kind: Namespace
metadata: {name: namespace}
spec: {finalizers: [example.com/a]}
status: {phase: Active}
---
apiVersion: v1
kind: Node
metadata: {name: node}
spec: {podCIDR: 10.1.0.0/24, podCIDRs: [10.1.0.0/24], providerID: a, taints: [{key: a, effect: NoSchedule}]}
status: {capacity: {cpu: "1"}, addresses: [{type: InternalIP, address: 10.0.0.1}]}
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: persistentvolume}
spec:
  capacity: {storage: 1Gi}
  accessModes: [ReadWriteOnce]
  csi: {driver: a.example.com, volumeHandle: a, nodePublishSecretRef: {name: a, namespace: a}}
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: a, operator: Exists}]}]}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: persistentvolumeclaim}
spec:
  storageClassName: a
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: 1Gi}}
  dataSource: {kind: PersistentVolumeClaim, name: a}
status: {capacity: {storage: 1Gi}}
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: storageclass}
provisioner: example.com/a
parameters: {a: b}
allowedTopologies: [{matchLabelExpressions: [{key: a, values: [b]}]}]
---
apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata: {name: csidriver}
spec: {tokenRequests: [{audience: a}]}
---
apiVersion: storage.k8s.io/v1
kind: CSINode
metadata: {name: csinode}
spec: {drivers: [{name: a.example.com, nodeID: a, topologyKeys: [a], allocatable: {count: 1}}]}
---
apiVersion: storage.k8s.io/v1
kind: VolumeAttachment
metadata: {name: volumeattachment}
spec: {attacher: a.example.com, nodeName: a, source: {persistentVolumeName: a}}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: autoscaler}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: a}
  maxReplicas: 3
  metrics:
  - {type: Resource, resource: {name: cpu, target: {type: Utilization, averageUtilization: 50}}}
  - {type: ContainerResource, containerResource: {name: cpu, container: c, target: {type: AverageValue, averageValue: "1"}}}
  - {type: Pods, pods: {metric: {name: a}, target: {type: AverageValue, averageValue: "1"}}}
  - {type: Object, object: {describedObject: {kind: A, name: a}, metric: {name: a}, target: {type: Value, value: "1"}}}
  - {type: External, external: {metric: {name: a}, target: {type: Value, value: "1"}}}
  behavior: {scaleUp: {policies: [{type: Pods, value: 1, periodSeconds: 10}]}}
status: {desiredReplicas: 1}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: budget}
spec: {minAvailable: 1, selector: {matchLabels: {a: b}}}
status: {disruptionsAllowed: 1}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: clusterrole}
rules: [{apiGroups: [""], resources: [pods], verbs: [get]}, {nonResourceURLs: [/a], verbs: [get]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: rolebinding}
roleRef: {kind: Role, name: a}
subjects: [{kind: ServiceAccount, name: a}, {kind: User, name: a}]
---
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata: {name: priorityclass}
value: 5
---
apiVersion: coordination.k8s.io/v1
kind: Lease
metadata: {name: lease}
spec: {holderIdentity: a}
---
apiVersion: node.k8s.io/v1
kind: RuntimeClass
metadata: {name: runtimeclass}
handler: a
overhead: {podFixed: {cpu: "1"}}
scheduling: {nodeSelector: {a: b}, tolerations: [{key: a}]}
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingWebhookConfiguration
metadata: {name: webhooks}
webhooks:
- name: a.example.com
  admissionReviewVersions: [v1]
  sideEffects: None
  clientConfig: {service: {namespace: a, name: a}}
  rules: [{apiGroups: [example.com], apiVersions: [v1], resources: [as], operations: [CREATE]}]
---
apiVersion: resource.k8s.io/v1
kind: DeviceClass
metadata: {name: deviceclass}
spec: {selectors: [{cel: {expression: "device.driver == 'a'"}}], config: [{opaque: {driver: a.example.com, parameters: {}}}]}
---
apiVersion: resource.k8s.io/v1
kind: ResourceClaim
metadata: {name: resourceclaim}
spec:
  devices:
    requests:
    - {name: a, exactly: {deviceClassName: a, count: 2}}
    - {name: b, firstAvailable: [{name: c, deviceClassName: a, allocationMode: All}]}
    constraints: [{requests: [a], matchAttribute: example.com/a}]
status:
  allocation: {devices: {results: [{request: a, driver: a.example.com, pool: a, device: a}]}}
  reservedFor: [{resource: pods, name: a, uid: a}]
---
apiVersion: resource.k8s.io/v1
kind: ResourceSlice
metadata: {name: resourceslice}
spec:
  driver: a.example.com
  nodeName: a
  pool: {name: a, generation: 1, resourceSliceCount: 1}
  devices: [{name: a, attributes: {a: {version: 1.0.0}}, capacity: {b: {value: "1"}}}]
