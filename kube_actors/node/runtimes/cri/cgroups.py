"""The parent cgroups of CRI pods.

The engine creates a missing parent, but leaves its CPU weight and its removal to the kubelet. So a
pod gets a parent of its own only where this process can manage it: with the cgroupfs driver and
write access. Otherwise all pods share one, in which their containers' own weights apply.
"""

import os
from contextlib import suppress
from pathlib import Path

from kube_actors.node.runtimes.security import Limits

MOUNT = Path("/sys/fs/cgroup")


def parent_of(pod_uid: str, *, systemd: bool) -> str:
    """Return a sandbox's ``cgroup_parent``, in the syntax of the engine's cgroup driver."""
    if systemd:
        return "/kubepods.slice"
    is_writable = any(os.access(path / "cgroup.procs", os.W_OK) for path in (MOUNT, MOUNT / "cpu"))
    return f"/kubepods/pod{pod_uid}" if is_writable else "/kubepods"


def set_weight(pod_uid: str, limits: Limits) -> None:
    """Give a pod's own cgroup the weight of the pod's CPU request. Raises OSError."""
    pod = limits.pod or Limits()
    for directory in _directories(pod_uid):
        for name, value in (("cpu.shares", pod.shares), ("cpu.weight", pod.weight)):
            if (directory / name).exists():
                (directory / name).write_text(str(value))


def remove(pod_uid: str) -> None:
    """Remove a pod's own cgroup, unless it is still in use."""
    for directory in _directories(pod_uid):
        with suppress(OSError):
            directory.rmdir()


def _directories(pod_uid: str) -> list[Path]:
    """Find the pod's cgroup in the unified hierarchy, or in each one of cgroups v1."""
    if "/" in pod_uid:
        return []
    parents = (*MOUNT.glob("kubepods"), *MOUNT.glob("*/kubepods"))
    return [parent / f"pod{pod_uid}" for parent in parents]
