apiVersion: v1
kind: PersistentVolume
metadata: {name: search-data}
spec:
  storageClassName: network
  capacity: {storage: 1Gi}
  accessModes: [ReadWriteOnce]
  nfs: {server: files.example.com, path: /search}
---
apiVersion: v1
kind: Service
metadata: {name: search}
spec:
  selector: {app: search}
  ports:
  - {name: main, port: 9200, targetPort: 9200}
---
apiVersion: v1
kind: Service
metadata: {name: search-peers}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: search}
  ports:
  - {name: main, port: 9300, targetPort: 9300}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: search}
spec:
  replicas: 1
  serviceName: search-peers
  volumeClaimTemplates:
  - metadata: {name: data}
    spec:
      storageClassName: network
      accessModes: [ReadWriteOnce]
      resources:
        requests: {storage: 1Gi}
  selector:
    matchLabels: {app: search}
  template:
    metadata:
      labels: {app: search}
      annotations: {simulate.kube-actors.dev/ready-s: '15'}
    spec:
      containers:
      - name: search
        image: registry.example.com/search:1.0
        ports:
        - {containerPort: 9200}
        resources:
          requests: {cpu: 100m, memory: 128Mi}
        readinessProbe:
          tcpSocket: {port: 9200}
          periodSeconds: 5
        lifecycle:
          preStop:
            sleep: {seconds: 5}
        volumeMounts:
        - {name: data, mountPath: /data}
