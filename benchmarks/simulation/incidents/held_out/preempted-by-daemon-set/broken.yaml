apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata: {name: node-agents}
value: 1000000
---
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata: {name: databases}
value: 100000
---
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata: {name: reports}
value: 1000
---
apiVersion: v1
kind: Service
metadata: {name: clusterd}
spec:
  selector: {app: clusterd}
  ports:
  - {name: main, port: 2100, targetPort: 2100}
---
apiVersion: v1
kind: Service
metadata: {name: clusterd-peers}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: clusterd}
  ports:
  - {name: main, port: 2100, targetPort: 2100}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: clusterd}
spec:
  replicas: 3
  serviceName: clusterd-peers
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: clusterd}
  template:
    metadata:
      labels: {app: clusterd}
      annotations: {simulate.kube-actors.dev/ready-s: '40'}
    spec:
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
          - topologyKey: kubernetes.io/hostname
            labelSelector:
              matchLabels: {app: clusterd}
      containers:
      - name: clusterd
        image: registry.example.com/clusterd:1.0
        ports:
        - {containerPort: 2100}
        resources:
          requests: {cpu: 2500m, memory: 128Mi}
        readinessProbe:
          tcpSocket: {port: 2100}
          periodSeconds: 5
        lifecycle:
          preStop:
            sleep: {seconds: 5}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: clusterd}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: clusterd}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: reporter}
spec:
  replicas: 3
  strategy:
    type: RollingUpdate
    rollingUpdate: {maxSurge: 0, maxUnavailable: 1}
  selector:
    matchLabels: {app: reporter}
  template:
    metadata:
      labels: {app: reporter}
      annotations: {simulate.kube-actors.dev/ready-s: '5'}
    spec:
      priorityClassName: reports
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
          - topologyKey: kubernetes.io/hostname
            labelSelector:
              matchLabels: {app: reporter}
      containers:
      - name: reporter
        image: registry.example.com/reporter:1.0
        ports:
        - {containerPort: 8080}
        resources:
          requests: {cpu: 700m, memory: 128Mi}
        readinessProbe:
          tcpSocket: {port: 8080}
          periodSeconds: 5
        lifecycle:
          preStop:
            sleep: {seconds: 5}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: agent}
spec:
  updateStrategy:
    type: RollingUpdate
    rollingUpdate: {maxSurge: 1, maxUnavailable: 0}
  selector:
    matchLabels: {app: agent}
  template:
    metadata:
      labels: {app: agent}
      annotations: {simulate.kube-actors.dev/ready-s: '5'}
    spec:
      priorityClassName: node-agents
      containers:
      - name: agent
        image: registry.example.com/agent:1.0
        ports:
        - {containerPort: 8080}
        resources:
          requests: {cpu: 600m, memory: 128Mi}
        readinessProbe:
          tcpSocket: {port: 8080}
          periodSeconds: 5
        lifecycle:
          preStop:
            sleep: {seconds: 5}
