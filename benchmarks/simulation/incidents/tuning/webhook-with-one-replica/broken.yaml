apiVersion: v1
kind: Namespace
metadata: {name: migration}
---
apiVersion: v1
kind: Namespace
metadata: {name: shop}
---
apiVersion: v1
kind: Service
metadata: {name: pod-gate, namespace: migration}
spec:
  selector: {app: pod-gate}
  ports:
  - {name: main, port: 9443, targetPort: 9443}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: pod-gate, namespace: migration}
spec:
  replicas: 1
  selector:
    matchLabels: {app: pod-gate}
  template:
    metadata:
      labels: {app: pod-gate}
      annotations: {simulate.kube-actors.dev/ready-s: '20'}
    spec:
      topologySpreadConstraints:
      - maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: DoNotSchedule
        nodeTaintsPolicy: Honor
        labelSelector:
          matchLabels: {app: pod-gate}
        matchLabelKeys: [pod-template-hash]
      containers:
      - name: pod-gate
        image: registry.example.com/pod-gate:1.0
        ports:
        - {containerPort: 9443}
        resources:
          requests: {cpu: 100m, memory: 128Mi}
        readinessProbe:
          tcpSocket: {port: 9443}
          periodSeconds: 5
        lifecycle:
          preStop:
            sleep: {seconds: 5}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: pod-gate, namespace: migration}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: pod-gate}
---
apiVersion: v1
kind: Service
metadata: {name: checkout, namespace: shop}
spec:
  selector: {app: checkout}
  ports:
  - {name: main, port: 8080, targetPort: 8080}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: checkout, namespace: shop}
spec:
  replicas: 3
  selector:
    matchLabels: {app: checkout}
  template:
    metadata:
      labels: {app: checkout}
      annotations: {simulate.kube-actors.dev/ready-s: '5'}
    spec:
      topologySpreadConstraints:
      - maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: DoNotSchedule
        nodeTaintsPolicy: Honor
        labelSelector:
          matchLabels: {app: checkout}
        matchLabelKeys: [pod-template-hash]
      containers:
      - name: checkout
        image: registry.example.com/checkout:1.0
        ports:
        - {containerPort: 8080}
        resources:
          requests: {cpu: 100m, memory: 128Mi}
        readinessProbe:
          tcpSocket: {port: 8080}
          periodSeconds: 5
        lifecycle:
          preStop:
            sleep: {seconds: 5}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: checkout, namespace: shop}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: checkout}
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingWebhookConfiguration
metadata: {name: pod-gate}
webhooks:
- name: pod-gate.example.com
  admissionReviewVersions: [v1]
  sideEffects: None
  failurePolicy: Fail
  namespaceSelector:
    matchLabels: {kubernetes.io/metadata.name: shop}
  clientConfig:
    service: {namespace: migration, name: pod-gate, port: 9443}
  rules:
  - apiGroups: ['']
    apiVersions: [v1]
    operations: [CREATE]
    resources: [pods]
