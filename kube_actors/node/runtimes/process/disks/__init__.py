"""Volumes that are file systems of their own, and so can fill up and lose power.

Root gets ext4 on a loop device. Other users, and whoever asks for it, get a directory that is
served through FUSE, where disk faults reach it too. Both are mounted only in the launcher's mount
namespace, so nothing stays on the host, even if this process is killed.
"""

from kube_actors.node.runtimes.process.disks.ext4 import disks_unavailable
from kube_actors.node.runtimes.process.disks.volumes import DiskVolumes

__all__ = ["DiskVolumes", "disks_unavailable"]
