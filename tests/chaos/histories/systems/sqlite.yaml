apiVersion: v1
kind: Service
metadata: {name: sqlite}
spec:
  selector: {app: sqlite}
  ports: [{port: 7000}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: sqlite}
spec:
  serviceName: sqlite
  selector: {matchLabels: {app: sqlite}}
  template:
    metadata: {labels: {app: sqlite}}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
      - name: sqlite
        image: python
        command:
        - python3
        - -c
        - |
          import socketserver, sqlite3, threading

          database = sqlite3.connect("/data/db", isolation_level=None, check_same_thread=False)
          database.execute("pragma journal_mode=WAL")
          database.execute("pragma synchronous=FULL")
          database.execute("create table if not exists items (value text primary key)")
          assert database.execute("pragma integrity_check").fetchall() == [("ok",)]
          lock = threading.Lock()

          class Handler(socketserver.StreamRequestHandler):
              def handle(self):
                  for line in self.rfile:
                      with lock:
                          rows = database.execute(line.decode()).fetchall()
                      self.wfile.write(" ".join(row[0] for row in rows).encode() + b"\n")

          socketserver.ThreadingTCPServer.allow_reuse_address = True
          socketserver.ThreadingTCPServer(("", 7000), Handler).serve_forever(60)
        readinessProbe: {tcpSocket: {port: 7000}, periodSeconds: 5}
        volumeMounts: [{name: data, mountPath: /data}]
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 64Mi}}}
