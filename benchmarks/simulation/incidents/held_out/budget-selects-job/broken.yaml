apiVersion: v1
kind: Service
metadata: {name: etcd}
spec:
  selector: {app: etcd}
  ports:
  - {name: main, port: 2379, targetPort: 2379}
---
apiVersion: v1
kind: Service
metadata: {name: etcd-peers}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: etcd}
  ports:
  - {name: main, port: 2380, targetPort: 2380}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: etcd}
spec:
  replicas: 3
  serviceName: etcd-peers
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: etcd}
  template:
    metadata:
      labels: {app: etcd, release: store}
      annotations: {simulate.kube-actors.dev/ready-s: '5'}
    spec:
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
          - topologyKey: kubernetes.io/hostname
            labelSelector:
              matchLabels: {app: etcd}
      containers:
      - name: etcd
        image: registry.example.com/etcd:1.0
        ports:
        - {containerPort: 2379}
        resources:
          requests: {cpu: 100m, memory: 128Mi}
        readinessProbe:
          tcpSocket: {port: 2379}
          periodSeconds: 5
        lifecycle:
          preStop:
            sleep: {seconds: 5}
---
apiVersion: batch/v1
kind: Job
metadata: {name: snapshotter}
spec:
  template:
    metadata:
      labels: {release: store}
      annotations: {simulate.kube-actors.dev/run-s: '20'}
    spec:
      restartPolicy: OnFailure
      containers:
      - {name: snapshotter, image: 'registry.example.com/snapshotter:1.0'}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: etcd}
spec:
  minAvailable: 51%
  selector:
    matchLabels: {release: store}
