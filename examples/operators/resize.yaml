apiVersion: example.com/v1
kind: Database
metadata: {name: main}
spec: {size: 3}
