"""Stand-ins for the programs with which a test suite starts its own Kubernetes.

The suite starts a small script in place of ``kube-apiserver``, ``etcd`` or ``kind``. That script
only relays its command line, and this process does the work. So the clusters of all suites share
one interpreter, and on skipped time the tracer does not stop them at their system calls.
Stand-ins need a POSIX system.
"""

from kube_actors.cluster.stand_ins.envtest import Envtest
from kube_actors.cluster.stand_ins.kind.commands import Kind
from kube_actors.cluster.stand_ins.server import Program, Tool, serving

__all__ = ["Envtest", "Kind", "Program", "Tool", "serving"]
