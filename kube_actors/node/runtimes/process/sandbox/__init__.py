"""The isolation and file system of a container in the process runtime, in four variants.

``MountedSandbox`` runs host programs in Linux namespaces with volumes at their real paths, and
``LinkedSandbox``, the fallback if the kernel denies namespaces, runs them in a directory with
symbolic links to the volumes. Those two need neither root nor images, while ``BundleSandbox`` runs
an OCI image with runc or crun, and ``SingleUserSandbox`` one that those cannot run without root.
``sandbox_prefix`` gives the first to a command without a node, and ``pod_command`` the last to a
pod without a node.
"""

from kube_actors.host.features import oci_program
from kube_actors.node.runtimes.process.sandbox.bundle import BundleSandbox, oci_version
from kube_actors.node.runtimes.process.sandbox.commands import (
    covering_prefix,
    sandbox_obstacle,
    sandbox_prefix,
)
from kube_actors.node.runtimes.process.sandbox.image_pod import pod_command
from kube_actors.node.runtimes.process.sandbox.isolation import (
    Isolation,
    namespaces_unavailable,
)
from kube_actors.node.runtimes.process.sandbox.launching import Launcher
from kube_actors.node.runtimes.process.sandbox.linked import LinkedSandbox
from kube_actors.node.runtimes.process.sandbox.mounted import MountedSandbox
from kube_actors.node.runtimes.process.sandbox.namespaces import PodNamespaces
from kube_actors.node.runtimes.process.sandbox.sandbox import ContainerSandbox
from kube_actors.node.runtimes.process.sandbox.single_user import SingleUserSandbox
from kube_actors.node.runtimes.process.sandbox.volumes import Volumes

__all__ = [
    "covering_prefix",
    "pod_command",
    "sandbox_obstacle",
    "sandbox_prefix",
    "BundleSandbox",
    "ContainerSandbox",
    "Isolation",
    "Launcher",
    "LinkedSandbox",
    "MountedSandbox",
    "PodNamespaces",
    "SingleUserSandbox",
    "Volumes",
    "namespaces_unavailable",
    "oci_program",
    "oci_version",
]
