"""The kubelet and its container runtimes.

``run_kubelet`` is the actor ``kubelet/<node>``. ``lifecycle`` computes a pod's actions and status
in pure functions; ``pods`` executes them on a real or simulated runtime from ``runtimes``.
Containers outlive the kubelet and are adopted by the next one.

The top-level modules cover Node registration, addresses, pods' DNS settings, eviction, shutdown,
path confinement, and a pod without a node.
"""

from typing import TYPE_CHECKING

from kube_actors._base.lazy import lazy_exports
from kube_actors.node.config import DEFAULT_CAPACITY, KUBELET_SUFFIX, ExtraMount, KubeletConfig
from kube_actors.node.images import BUILTIN_IMAGES, Catalogue, Image
from kube_actors.node.kubelet import run_kubelet
from kube_actors.node.name_files import hostname_of, names_of
from kube_actors.node.pods import PodCondition, PodFaults
from kube_actors.node.registration import HEARTBEAT_SLOTS, has_own_kubelet
from kube_actors.node.runtimes import ContainerRuntime, Script, SimulatedRuntime, Stage
from kube_actors.node.thresholds import Threshold, read_soft_thresholds, read_thresholds
from kube_actors.node.timestamps import format_timestamp

if TYPE_CHECKING:
    from kube_actors.node.runtimes import ProcessRuntime
    from kube_actors.node.standalone_pod import StandalonePod, find_image, find_images
else:
    __getattr__, __dir__ = lazy_exports(
        __name__,
        {
            "kube_actors.node.runtimes": ["ProcessRuntime"],
            "kube_actors.node.standalone_pod": ["StandalonePod", "find_image", "find_images"],
        },
    )

__all__ = [
    "BUILTIN_IMAGES",
    "Catalogue",
    "ContainerRuntime",
    "DEFAULT_CAPACITY",
    "HEARTBEAT_SLOTS",
    "Image",
    "KUBELET_SUFFIX",
    "KubeletConfig",
    "ExtraMount",
    "PodCondition",
    "PodFaults",
    "ProcessRuntime",
    "Script",
    "SimulatedRuntime",
    "Stage",
    "StandalonePod",
    "Threshold",
    "find_image",
    "find_images",
    "hostname_of",
    "names_of",
    "read_soft_thresholds",
    "read_thresholds",
    "format_timestamp",
    "has_own_kubelet",
    "run_kubelet",
]
