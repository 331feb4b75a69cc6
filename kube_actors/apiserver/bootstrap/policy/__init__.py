"""Default RBAC roles and bindings: Kubernetes' bootstrap policy and a few of our own.

They are defined in text tables, and ``template`` encodes them once per process. ``reconciled`` adds
missing rules and subjects to those that are already stored. Nothing here does I/O.
"""
