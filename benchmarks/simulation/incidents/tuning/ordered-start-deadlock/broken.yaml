apiVersion: v1
kind: Service
metadata: {name: rabbitmq}
spec:
  selector: {app: rabbitmq}
  ports:
  - {name: main, port: 5672, targetPort: 5672}
---
apiVersion: v1
kind: Service
metadata: {name: rabbitmq-peers}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: rabbitmq}
  ports:
  - {name: main, port: 4369, targetPort: 4369}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: rabbitmq}
spec:
  replicas: 3
  serviceName: rabbitmq-peers
  podManagementPolicy: OrderedReady
  volumeClaimTemplates:
  - metadata: {name: data}
    spec:
      accessModes: [ReadWriteOnce]
      resources:
        requests: {storage: 1Gi}
  selector:
    matchLabels: {app: rabbitmq}
  template:
    metadata:
      labels: {app: rabbitmq}
      annotations: {simulate.kube-actors.dev/ready-s: '30'}
    spec:
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
          - topologyKey: kubernetes.io/hostname
            labelSelector:
              matchLabels: {app: rabbitmq}
      containers:
      - name: rabbitmq
        image: registry.example.com/rabbitmq:1.0
        ports:
        - {containerPort: 5672}
        resources:
          requests: {cpu: 100m, memory: 128Mi}
        readinessProbe:
          exec:
            command: [rabbitmq-diagnostics, check_running]
          periodSeconds: 10
        lifecycle:
          preStop:
            sleep: {seconds: 5}
        volumeMounts:
        - {name: data, mountPath: /data}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: rabbitmq}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: rabbitmq}
