"""The StatefulSet controller: ordered pods with stable names and their own PVCs.

Each ordinal's revision, pod construction, PVC ownership and the next step are computed separately.
"""
