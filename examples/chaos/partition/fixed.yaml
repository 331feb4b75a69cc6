# The front page waits for half a second.
apiVersion: v1
kind: Service
metadata: {name: front}
spec:
  selector: {app: front}
  ports: [{port: 80, targetPort: 8080}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: front}
spec:
  replicas: 1
  selector: {matchLabels: {app: front}}
  template:
    metadata: {labels: {app: front}}
    spec:
      containers:
      - name: front
        image: example
        command: [python, front.py, --timeout]
---
apiVersion: v1
kind: Service
metadata: {name: offers}
spec:
  selector: {app: offers}
  ports: [{port: 80, targetPort: 8080}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: offers}
spec:
  replicas: 1
  selector: {matchLabels: {app: offers}}
  template:
    metadata: {labels: {app: offers}}
    spec:
      containers:
      - name: offers
        image: example
        command: [python, -m, http.server, "8080"]
