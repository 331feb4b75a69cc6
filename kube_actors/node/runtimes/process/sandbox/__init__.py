"""The isolation and file system of a container in the process runtime, in three variants.

``MountedPlace`` runs host programs in Linux namespaces with volumes at their real paths, and
``LinkedPlace``, the fallback if the kernel denies namespaces, runs them in a directory with
symbolic links to the volumes. Those two need neither root nor images, while ``BundlePlace`` runs an
OCI image with runc or crun.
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
