# The first pod is healthy and renews the Lease, so nothing may take it away.
kind: Lease
metadata: {name: worker}
spec: {holderIdentity: worker-0}
