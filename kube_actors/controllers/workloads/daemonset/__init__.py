"""The DaemonSet controller, which keeps one pod on every eligible node.

Node eligibility, pod changes and pod construction are separate steps.
"""
