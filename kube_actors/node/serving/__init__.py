"""The kubelet API: logs, exec, attach, port-forward and resource usage.

It reads the node's pods and runtime, and changes neither.
"""

from kube_actors.node.serving.log_server import LogServer
from kube_actors.node.serving.machine import available_and_capacity, disk_usage_of
from kube_actors.node.serving.usage import UsageMeter

__all__ = ["LogServer", "UsageMeter", "available_and_capacity", "disk_usage_of"]
