"""Volume plugins: VolumeRestrictions, NodeVolumeLimits, VolumeBinding and VolumeZone.

``pre_filter_volumes`` finds failures that rule out every node, ``rules_of_volumes`` returns the
per-node filters, and ``choose_volumes`` returns the volume bindings to write before the pod is
bound. Pods without claims or disks skip these plugins.
"""

from kube_actors.scheduler.cache.snapshot import Snapshot
from kube_actors.scheduler.plugins.rule import Rule
from kube_actors.scheduler.plugins.volumes import (
    binding,
    limits,
    restrictions,
    zone,
)
from kube_actors.scheduler.plugins.volumes.binding import (
    VolumeChoice,
    choose_volumes,
    pre_filter_volumes,
)
from kube_actors.scheduler.pods.pod import PodInfo
from kube_actors.scheduler.pods.volumes import NO_VOLUMES

VOLUME_PLUGINS = ("VolumeRestrictions", "NodeVolumeLimits", "VolumeBinding", "VolumeZone")

__all__ = [
    "VOLUME_PLUGINS",
    "VolumeChoice",
    "choose_volumes",
    "pre_filter_volumes",
    "rules_of_volumes",
]


def rules_of_volumes(pod: PodInfo, snapshot: Snapshot) -> list[Rule]:
    """Return the volume filters for a pod, in kube-scheduler's order."""
    if pod.volumes is NO_VOLUMES:
        return []
    return [
        *restrictions.rules(pod, snapshot),
        *limits.rules(pod, snapshot),
        *binding.rules(pod, snapshot),
        *zone.rules(pod, snapshot),
    ]
