source: https://github.com/gke-labs/pod-migration/issues/16
cause: A webhook with failurePolicy Fail has one replica, so other workloads cannot replace their pods while its node is drained or down.
names:
- pod-gate
- webhook
- checkout|creat|admi|reject|refus|failurePolicy
