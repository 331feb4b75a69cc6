"""The kubelet API: logs, exec, attach, port-forward and resource usage.

It reads the node's pods and runtime, and changes neither.
"""
