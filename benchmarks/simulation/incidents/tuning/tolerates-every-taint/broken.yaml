apiVersion: v1
kind: Service
metadata: {name: config-operator}
spec:
  selector: {app: config-operator}
  ports:
  - {name: main, port: 8443, targetPort: 8443}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: config-operator}
spec:
  replicas: 1
  selector:
    matchLabels: {app: config-operator}
  template:
    metadata:
      labels: {app: config-operator}
      annotations: {simulate.kube-actors.dev/ready-s: '5'}
    spec:
      tolerations:
      - {operator: Exists}
      containers:
      - name: config-operator
        image: registry.example.com/config-operator:1.0
        ports:
        - {containerPort: 8443}
        resources:
          requests: {cpu: 100m, memory: 128Mi}
        readinessProbe:
          tcpSocket: {port: 8443}
          periodSeconds: 5
        lifecycle:
          preStop:
            sleep: {seconds: 5}
