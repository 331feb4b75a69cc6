"""The Deployment controller, which rolls out pod templates through ReplicaSets.

ReplicaSet sizes, revisions and the status are computed separately.
"""
