format: 1
faults:
- {at_s: 2s, for_s: 20s, fault: partition, targets: ["pod[app=front]", "pod[app=offers]"]}
