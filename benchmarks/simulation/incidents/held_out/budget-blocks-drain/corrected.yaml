apiVersion: v1
kind: Service
metadata: {name: memcached}
spec:
  selector: {app: memcached}
  ports:
  - {name: main, port: 11211, targetPort: 11211}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: memcached}
spec:
  replicas: 2
  selector:
    matchLabels: {app: memcached}
  template:
    metadata:
      labels: {app: memcached}
      annotations: {simulate.kube-actors.dev/ready-s: '5'}
    spec:
      topologySpreadConstraints:
      - maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: DoNotSchedule
        nodeTaintsPolicy: Honor
        labelSelector:
          matchLabels: {app: memcached}
        matchLabelKeys: [pod-template-hash]
      containers:
      - name: memcached
        image: registry.example.com/memcached:1.0
        ports:
        - {containerPort: 11211}
        resources:
          requests: {cpu: 100m, memory: 128Mi}
        readinessProbe:
          tcpSocket: {port: 11211}
          periodSeconds: 5
        lifecycle:
          preStop:
            sleep: {seconds: 5}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: memcached}
spec:
  minAvailable: 1
  selector:
    matchLabels: {app: memcached}
