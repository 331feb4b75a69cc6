"""What a kubelet answers: logs, talks with programs, what its pods use.

All of it looks at the node's pods and their runtime, and changes neither.
"""

from kube_actors.node.serving.log_server import LogServer
from kube_actors.node.serving.machine import left_of, written_in
from kube_actors.node.serving.usage import UsageMeter

__all__ = ["LogServer", "UsageMeter", "left_of", "written_in"]
