apiVersion: v1
kind: ConfigMap
metadata: {name: orders}
data:
  DATABASE_URL: postgresql://postgres:example@postgres/postgres?client_encoding=utf8
  REDIS_URL: redis://redis
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec:
  selector: {app: web}
  ports: [{port: 80, targetPort: 8000}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers:
      - name: web
        image: orders
        args: [web]
        envFrom: [{configMapRef: {name: orders}}]
        ports: [{containerPort: 8000}]
        readinessProbe: {tcpSocket: {port: 8000}, periodSeconds: 5}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: worker}
spec:
  selector: {matchLabels: {app: worker}}
  template:
    metadata: {labels: {app: worker}}
    spec:
      containers:
      - name: worker
        image: orders
        args: [worker]
        envFrom: [{configMapRef: {name: orders}}]
        # Celery can wait for ever on a connection to a Redis whose node has died.
        livenessProbe:
          exec: {command: [bash, -c, "(( EPOCHSECONDS - $(</tmp/last-task) < 45 ))"]}
          initialDelaySeconds: 90
          periodSeconds: 20
          timeoutSeconds: 10
          failureThreshold: 2
          terminationGracePeriodSeconds: 5
