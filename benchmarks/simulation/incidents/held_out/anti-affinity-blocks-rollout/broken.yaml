apiVersion: v1
kind: Service
metadata: {name: haproxy}
spec:
  selector: {app: haproxy}
  ports:
  - {name: main, port: 6379, targetPort: 6379}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: haproxy}
spec:
  replicas: 3
  strategy:
    type: RollingUpdate
    rollingUpdate: {maxSurge: 25%, maxUnavailable: 25%}
  selector:
    matchLabels: {app: haproxy}
  template:
    metadata:
      labels: {app: haproxy}
      annotations: {simulate.kube-actors.dev/ready-s: '5'}
    spec:
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
          - topologyKey: kubernetes.io/hostname
            labelSelector:
              matchLabels: {app: haproxy}
      containers:
      - name: haproxy
        image: registry.example.com/haproxy:1.0
        ports:
        - {containerPort: 6379}
        resources:
          requests: {cpu: 100m, memory: 128Mi}
        readinessProbe:
          tcpSocket: {port: 6379}
          periodSeconds: 5
        lifecycle:
          preStop:
            sleep: {seconds: 5}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: haproxy}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: haproxy}
