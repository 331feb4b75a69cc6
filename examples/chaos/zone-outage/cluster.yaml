masters: 1
nodeGroups:
- {count: 2, labels: {topology.kubernetes.io/zone: a, disk: ssd}}
- {count: 2, labels: {topology.kubernetes.io/zone: b}}
