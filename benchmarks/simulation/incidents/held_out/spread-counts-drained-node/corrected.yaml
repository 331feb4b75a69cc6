apiVersion: v1
kind: Service
metadata: {name: catalog}
spec:
  selector: {app: catalog}
  ports:
  - {name: main, port: 8080, targetPort: 8080}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: catalog}
spec:
  replicas: 6
  selector:
    matchLabels: {app: catalog}
  template:
    metadata:
      labels: {app: catalog}
      annotations: {simulate.kube-actors.dev/ready-s: '5'}
    spec:
      topologySpreadConstraints:
      - maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: DoNotSchedule
        nodeTaintsPolicy: Honor
        labelSelector:
          matchLabels: {app: catalog}
        matchLabelKeys: [pod-template-hash]
      containers:
      - name: catalog
        image: registry.example.com/catalog:1.0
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
metadata: {name: catalog}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: catalog}
