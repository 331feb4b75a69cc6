apiVersion: v1
kind: Service
metadata: {name: uploader}
spec:
  selector: {app: uploader}
  ports:
  - {name: main, port: 8080, targetPort: 8080}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: uploader}
spec:
  replicas: 2
  selector:
    matchLabels: {app: uploader}
  template:
    metadata:
      labels: {app: uploader}
      annotations: {simulate.kube-actors.dev/ready-s: '5'}
    spec:
      topologySpreadConstraints:
      - maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: DoNotSchedule
        nodeTaintsPolicy: Honor
        labelSelector:
          matchLabels: {app: uploader}
        matchLabelKeys: [pod-template-hash]
      terminationGracePeriodSeconds: 30
      containers:
      - name: uploader
        image: registry.example.com/uploader:1.0
        ports:
        - {containerPort: 8080}
        resources:
          requests: {cpu: 100m, memory: 128Mi}
        readinessProbe:
          tcpSocket: {port: 8080}
          periodSeconds: 5
        lifecycle:
          preStop:
            exec:
              command: [sleep, '60']
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: uploader}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: uploader}
