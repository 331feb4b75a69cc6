apiVersion: apps/v1
kind: StatefulSet
metadata: {name: bank}
spec:
  serviceName: bank
  selector: {matchLabels: {app: bank}}
  template:
    metadata: {labels: {app: bank}}
    spec:
      containers:
        - name: bank
          image: shop
          command: [flask, --app, bank, run, --host, 0.0.0.0, --port, "8000"]
          readinessProbe: {tcpSocket: {port: 8000}}
          volumeMounts: [{name: data, mountPath: /data}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: v1
kind: Service
metadata: {name: bank}
spec: {selector: {app: bank}, ports: [{port: 80, targetPort: 8000}]}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: orders}
spec:
  serviceName: orders
  selector: {matchLabels: {app: orders}}
  template:
    metadata: {labels: {app: orders}}
    spec:
      containers:
        - name: orders
          image: shop
          command: [uvicorn, "orders:app", --host, 0.0.0.0]
          readinessProbe: {tcpSocket: {port: 8000}}
          volumeMounts: [{name: data, mountPath: /data}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: v1
kind: Service
metadata: {name: orders}
spec: {selector: {app: orders}, ports: [{port: 80, targetPort: 8000}]}
---
apiVersion: coordination.k8s.io/v1
kind: Lease
metadata: {name: payouts}
spec: {leaseDurationSeconds: 10}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: payouts}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: payouts}
rules: [{apiGroups: [coordination.k8s.io], resources: [leases], verbs: [get, update]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: payouts}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: payouts}
subjects: [{kind: ServiceAccount, name: payouts, namespace: default}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: payouts}
spec:
  replicas: 2
  selector: {matchLabels: {app: payouts}}
  template:
    metadata: {labels: {app: payouts}}
    spec:
      serviceAccountName: payouts
      containers: [{name: payouts, image: shop, command: [python, payouts.py]}]
---
apiVersion: v1
kind: Pod
metadata: {name: customer, labels: {app: customer}}
spec:
  containers: [{name: customer, image: shop, command: [python, customer.py]}]
