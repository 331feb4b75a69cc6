# What release ed526687 wrote for the class Backup of test_class_fields.py.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: backups.example.com}
spec:
  group: example.com
  names:
    kind: Backup
    plural: backups
    shortNames: []
  scope: Namespaced
  versions:
  - name: v1
    served: true
    storage: true
    schema:
      openAPIV3Schema:
        type: object
        properties:
          metadata: {type: object}
          spec:
            type: object
            properties:
              keepDays: {type: integer, default: 30}
              note: {type: string}
              owner: {type: string}
              total: {type: integer, default: 0}
          status:
            type: object
            properties:
              note: {type: string, default: new}
            default: {note: new}
        required: [spec]
    subresources:
      status: {}
---
metadata: {name: old}
spec: {keepDays: 30, note: note}
status: {note: new}
apiVersion: example.com/v1
kind: Backup
