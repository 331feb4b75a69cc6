apiVersion: v1
kind: Namespace
metadata: {name: airflow}
---
apiVersion: v1
kind: ResourceQuota
metadata: {name: compute, namespace: airflow}
spec:
  hard: {requests.cpu: 1200m}
---
apiVersion: v1
kind: Service
metadata: {name: worker, namespace: airflow}
spec:
  selector: {app: worker}
  ports:
  - {name: main, port: 8080, targetPort: 8080}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: worker, namespace: airflow}
spec:
  replicas: 2
  selector:
    matchLabels: {app: worker}
  template:
    metadata:
      labels: {app: worker}
      annotations: {simulate.kube-actors.dev/ready-s: '5'}
    spec:
      topologySpreadConstraints:
      - maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: DoNotSchedule
        nodeTaintsPolicy: Honor
        labelSelector:
          matchLabels: {app: worker}
        matchLabelKeys: [pod-template-hash]
      containers:
      - name: worker
        image: registry.example.com/worker:1.0
        ports:
        - {containerPort: 8080}
        resources:
          requests: {cpu: 500m, memory: 128Mi}
        readinessProbe:
          tcpSocket: {port: 8080}
          periodSeconds: 5
        lifecycle:
          preStop:
            sleep: {seconds: 5}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: worker, namespace: airflow}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: worker}
