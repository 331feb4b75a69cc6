"""Container sandboxes of the process runtime, in three implementations.

``MountedPlace`` has namespaces of its own, where volumes lie at their true paths; ``LinkedPlace``
is a directory with links to them, for kernels that refuse the first. Neither needs root or images:
the machine's programs are there in both. ``Isolation`` knows which it is here. ``BundlePlace`` is
an image's, by runc or crun.
"""

from kube_actors.node.runtimes.process.sandbox.bundle import BundlePlace, oci_program, oci_version
from kube_actors.node.runtimes.process.sandbox.isolation import ISOLATIONS, Isolation
from kube_actors.node.runtimes.process.sandbox.linked import LinkedPlace
from kube_actors.node.runtimes.process.sandbox.mounted import MountedPlace
from kube_actors.node.runtimes.process.sandbox.namespaces import PodNamespaces
from kube_actors.node.runtimes.process.sandbox.sandbox import Place
from kube_actors.node.runtimes.process.sandbox.volumes import Volumes

__all__ = [
    "BundlePlace",
    "ISOLATIONS",
    "Isolation",
    "LinkedPlace",
    "MountedPlace",
    "Place",
    "PodNamespaces",
    "Volumes",
    "oci_program",
    "oci_version",
]
