# A thread writes the access log.
apiVersion: v1
kind: Service
metadata: {name: visits}
spec:
  selector: {app: visits}
  ports: [{port: 80, targetPort: 8080}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: visits}
spec:
  replicas: 1
  selector: {matchLabels: {app: visits}}
  template:
    metadata: {labels: {app: visits}}
    spec:
      volumes: [{name: log, emptyDir: {}}]
      containers:
      - name: visits
        image: example
        command: [python, visits.py, --background]
        volumeMounts: [{name: log, mountPath: /log}]
