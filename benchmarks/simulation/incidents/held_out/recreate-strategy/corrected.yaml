apiVersion: v1
kind: Service
metadata: {name: nextcloud}
spec:
  selector: {app: nextcloud}
  ports:
  - {name: main, port: 8080, targetPort: 8080}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: nextcloud}
spec:
  replicas: 2
  strategy:
    type: RollingUpdate
    rollingUpdate: {maxSurge: 1, maxUnavailable: 0}
  selector:
    matchLabels: {app: nextcloud}
  template:
    metadata:
      labels: {app: nextcloud}
      annotations: {simulate.kube-actors.dev/ready-s: '25'}
    spec:
      topologySpreadConstraints:
      - maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: DoNotSchedule
        nodeTaintsPolicy: Honor
        labelSelector:
          matchLabels: {app: nextcloud}
        matchLabelKeys: [pod-template-hash]
      containers:
      - name: nextcloud
        image: registry.example.com/nextcloud:1.0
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
metadata: {name: nextcloud}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: nextcloud}
