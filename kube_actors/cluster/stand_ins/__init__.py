"""Stand-ins for the programs with which a test suite starts its own Kubernetes.

The suite starts a small script in place of ``kube-apiserver``, ``etcd`` or ``kind``. That script
only relays its command line, and this process does the work. So a cluster starts without a new
interpreter, and on skipped time the tracer does not stop it at its system calls. Only envtest's
parallel control planes get processes of their own. Stand-ins need a POSIX system.
"""

from kube_actors.cluster.stand_ins.envtest import Envtest
from kube_actors.cluster.stand_ins.kind.commands import Kind
from kube_actors.cluster.stand_ins.server import Program, Tool, serving

__all__ = ["Envtest", "Kind", "Program", "Tool", "serving"]
