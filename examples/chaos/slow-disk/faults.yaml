format: 1
faults:
- {at_s: 2s, for_s: 20s, fault: disk-slow, targets: ["pod[app=visits]"], delay_s: 3s}
