# What the stored fixtures hold. It must stay valid for every release, and may only grow.
apiVersion: v1
kind: List
items:
- apiVersion: v1
  kind: Namespace
  metadata: {name: shop}
- apiVersion: v1
  kind: ConfigMap
  metadata: {name: settings, namespace: shop}
  data: {greeting: "grüß dich"}
  binaryData: {blob: AP8A}
- apiVersion: v1
  kind: Secret
  metadata: {name: login, namespace: shop}
  stringData: {password: example}
- apiVersion: v1
  kind: ServiceAccount
  metadata: {name: shop, namespace: shop}
- apiVersion: rbac.authorization.k8s.io/v1
  kind: RoleBinding
  metadata: {name: shop, namespace: shop}
  roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: view}
  subjects: [{kind: ServiceAccount, name: shop, namespace: shop}]
- apiVersion: v1
  kind: Service
  metadata: {name: web, namespace: shop}
  spec: {type: NodePort, selector: {app: web}, ports: [{port: 8080}]}
- apiVersion: v1
  kind: Service
  metadata: {name: db, namespace: shop}
  spec: {clusterIP: None, selector: {app: db}, ports: [{port: 5432}]}
- apiVersion: apps/v1
  kind: Deployment
  metadata: {name: web, namespace: shop}
  spec:
    replicas: 2
    selector: {matchLabels: {app: web}}
    template:
      metadata: {labels: {app: web}}
      # Many fields with defaults: a release that fills in one more must not start a rollout.
      spec: &rich
        serviceAccountName: shop
        hostNetwork: false
        securityContext: {runAsNonRoot: false, runAsUser: 0}
        tolerations: [{key: dedicated, operator: Exists}]
        containers:
          - name: main
            image: example/main:1
            stdin: false
            ports: [{name: http, containerPort: 8080}]
            env:
              - {name: EMPTY, value: ""}
              - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
              - {name: CPU, valueFrom: {resourceFieldRef: {resource: limits.cpu}}}
            resources: {requests: {cpu: 0.1, memory: 0.0625Gi}, limits: {cpu: "1000m"}}
            readinessProbe: {httpGet: {port: http}, initialDelaySeconds: 0}
            livenessProbe: {tcpSocket: {port: 8080}}
            lifecycle: {preStop: {httpGet: {port: 8080}}}
            volumeMounts: [{name: settings, mountPath: /etc/settings, readOnly: false}]
        volumes:
          - {name: settings, configMap: {name: settings}}
          - {name: login, secret: {secretName: login}}
          - {name: scratch, emptyDir: {sizeLimit: 1024Mi}}
          - {name: bare}
          - name: about
            downwardAPI: {items: [{path: name, fieldRef: {fieldPath: metadata.name}}]}
          - name: projected
            projected: {sources: [{configMap: {name: settings}}]}
- apiVersion: apps/v1
  kind: StatefulSet
  metadata: {name: db, namespace: shop}
  spec:
    replicas: 2
    serviceName: db
    selector: {matchLabels: {app: db}}
    template:
      metadata: {labels: {app: db}}
      spec: *rich
- apiVersion: apps/v1
  kind: DaemonSet
  metadata: {name: agent, namespace: shop}
  spec:
    selector: {matchLabels: {app: agent}}
    template:
      metadata: {labels: {app: agent}}
      spec: *rich
- apiVersion: apps/v1
  kind: StatefulSet
  metadata: {name: canary-set, namespace: shop}
  spec:
    replicas: 2
    serviceName: canary
    updateStrategy: {rollingUpdate: {partition: 1}}
    selector: {matchLabels: {app: canary}}
    template:
      metadata: {labels: {app: canary}}
      spec: {containers: [{name: main, image: "example/main:1"}]}
- apiVersion: batch/v1
  kind: Job
  metadata: {name: done, namespace: shop}
  spec:
    completions: 2
    template:
      metadata: {annotations: {simulate.kube-actors.dev/run-s: "0.1"}}
      spec: {restartPolicy: Never, containers: [{name: main, image: "example/job:1"}]}
- apiVersion: batch/v1
  kind: Job
  metadata: {name: busy, namespace: shop}
  spec:
    template:
      metadata: {annotations: {simulate.kube-actors.dev/run-s: "1000000"}}
      spec: {<<: *rich, restartPolicy: OnFailure}
- apiVersion: v1
  kind: Pod
  metadata: {name: alone, namespace: shop}
  spec: *rich
- apiVersion: apps/v1
  kind: StatefulSet
  metadata: {name: claims, namespace: shop}
  spec:
    replicas: 0
    serviceName: claims
    selector: {matchLabels: {app: claims}}
    template:
      metadata: {labels: {app: claims}}
      spec: *rich
    volumeClaimTemplates:
      - metadata: {name: data}
        spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1024Mi}}}
