"""``kube-actors demo``: a scripted scenario that sends real requests while injecting faults.

Every result it prints was observed. A step that fails its check ends the demo.
"""
