apiVersion: v1
kind: Service
metadata: {name: extension}
spec:
  selector: {app: extension}
  ports:
  - {name: main, port: 8080, targetPort: 8080}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: extension}
spec:
  replicas: 2
  selector:
    matchLabels: {app: extension}
  template:
    metadata:
      labels: {app: extension, release: shoot-dns}
      annotations: {simulate.kube-actors.dev/ready-s: '5'}
    spec:
      topologySpreadConstraints:
      - maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: DoNotSchedule
        nodeTaintsPolicy: Honor
        labelSelector:
          matchLabels: {app: extension}
        matchLabelKeys: [pod-template-hash]
      containers:
      - name: extension
        image: registry.example.com/extension:1.0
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
metadata: {name: extension}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {release: shoot-dns}
---
apiVersion: v1
kind: Service
metadata: {name: dns-manager}
spec:
  selector: {app: dns-manager}
  ports:
  - {name: main, port: 8080, targetPort: 8080}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: dns-manager}
spec:
  replicas: 2
  selector:
    matchLabels: {app: dns-manager}
  template:
    metadata:
      labels: {app: dns-manager, release: dns-manager}
      annotations: {simulate.kube-actors.dev/ready-s: '5'}
    spec:
      topologySpreadConstraints:
      - maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: DoNotSchedule
        nodeTaintsPolicy: Honor
        labelSelector:
          matchLabels: {app: dns-manager}
        matchLabelKeys: [pod-template-hash]
      containers:
      - name: dns-manager
        image: registry.example.com/dns-manager:1.0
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
metadata: {name: dns-manager}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: dns-manager}
