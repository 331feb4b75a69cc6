# The benchmark fills in the store and the bug, and adds the ConfigMap with the source files.
apiVersion: v1
kind: Service
metadata: {name: store}
spec:
  selector: {app: store}
  ports: [{port: 7000}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: store}
spec:
  serviceName: store
  selector:
    matchLabels: {app: store}
  template:
    metadata:
      labels: {app: store}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
        - name: main
          image: python
          command: [python, -SBu, /app/server.py, $STORE, $BUG]
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: source, mountPath: /app}
      volumes:
        - name: source
          configMap: {name: source}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 64Mi}
