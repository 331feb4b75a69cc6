format: 1
faults:
- {at_s: 2s, for_s: 20s, fault: clock-skew, targets: [pod/worker-1], offset_s: 1m}
