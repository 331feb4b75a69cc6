"""Container sandboxes of the process runtime, in three implementations.

``MountedPlace`` uses Linux namespaces and mounts volumes at their real paths. ``LinkedPlace``, the
fallback if the kernel denies namespaces, is a directory with symbolic links to the volumes. Both
run host programs and need neither root nor images; ``Isolation`` detects which to use.
``BundlePlace`` runs an OCI image with runc or crun.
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
