"""CPU and memory limits with cgroups v1 or v2; requires root.

A container gets a cgroup only if it has limits or its pod requests CPU, because moving a process
into a cgroup waits for every CPU. Its parent is the pod's cgroup, with the pod-level limits. All
pods share a parent with the weight of one process per CPU, so a small request competes with larger
requests rather than with every process on the machine.

With v1 this tree is below our own cgroup, so our limits apply to it too. With v2 it is at the root,
because v2 allows no limited cgroups below one that contains processes.
"""

import errno
import os
import threading
from collections.abc import Iterable, Sequence
from contextlib import suppress
from pathlib import Path

from kube_actors.host.features import CGROUP_ROOT, CONTROLLERS
from kube_actors.node.runtimes.protocol import Mount
from kube_actors.node.runtimes.security import CPU_PERIOD_US, Limits

_SHARED = threading.Lock()
"""Prevents the removal of an empty parent cgroup while a new child is being created."""


class Cgroup:
    """One container's cgroup, created only when limits are first set."""

    def __init__(self, parents: Iterable[Path], pod: str, name: str) -> None:
        self._directories = [
            each / f"kube-actors.{os.getpid()}.pods/{pod}/{name}" for each in parents
        ]
        self._made: list[Path] = []
        self.limits = Limits()

    def limit(self, limits: Limits) -> None:
        """Apply the limits. Raises OSError, e.g. for a memory limit below current usage."""
        if limits == self.limits or not self._directories:
            return
        self._made = self._directories
        with _SHARED:
            for place in self._directories:
                place.mkdir(parents=True, exist_ok=True)
        if len(self._directories) == 1:
            # Enable the controllers, as runc does: systemd delegates only those requested.
            for above in reversed(self._directories[0].parents[:3]):
                (above / "cgroup.subtree_control").write_text("+memory +cpu")
        every = Limits(request_m=1000 * (os.cpu_count() or 1))
        _set_cpu_weight([each.parents[1] for each in self._directories], every)
        # In v1 a child's CPU quota cannot exceed its parent's. Set the pod's both before (for an
        # increase) and after (for a decrease) the container's.
        self._limit_pod(limits.pod)
        _write(self._directories, limits)
        if len(self._directories) == 1:
            # As in the kubelet since 1.28, an OOM kill terminates all of a container's processes.
            (self._directories[0] / "memory.oom.group").write_text("1")
        self._limit_pod(limits.pod)
        self.limits = limits

    def read_only_mounts(self, limits: Limits) -> list[Mount]:
        """Return the read-only mounts that let a container see its own cgroup in /sys/fs/cgroup.

        The result is empty if ``limits`` sets nothing, since the container then gets no cgroup.
        """
        names = CONTROLLERS if self._directories[1:] else ("",)
        found = zip(names, self._directories, strict=False) if limits != Limits() else ()
        return [Mount(f"{CGROUP_ROOT}/{name}", place, True) for name, place in found]

    def _limit_pod(self, limits: Limits | None) -> None:
        try:
            if limits:
                _write([each.parent for each in self._directories], limits)
        except OSError as error:
            if error.errno != errno.EINVAL:
                raise

    def ended(self) -> None:
        """Clear the CPU quota of an exited container's cgroup.

        With cgroups v1, that quota would otherwise prevent lowering the pod's quota.
        """
        for cpu in self._made[1:]:
            with suppress(OSError):
                (cpu / "cpu.cfs_quota_us").write_text("-1")

    def add_process(self, pid: int) -> None:
        """Move a process, and thus its future children, into the cgroup. Raises OSError."""
        for place in self._made:
            with suppress(ProcessLookupError):
                (place / "cgroup.procs").write_text(str(pid))

    def was_oom_killed(self) -> bool:
        """Check whether a process in this cgroup was OOM-killed."""
        name = "memory.events" if len(self._made) == 1 else "memory.oom_control"
        with suppress(OSError, IndexError):
            return (self._made[0] / name).read_text().partition("oom_kill ")[2].split()[0] != "0"
        return False

    def remove(self) -> None:
        """Remove the cgroup if it is empty, along with any parents that become empty."""
        for place in self._made:
            with suppress(OSError), _SHARED:
                for group in (place, *place.parents[:2]):
                    group.rmdir()


def _set_cpu_weight(places: Sequence[Path], limits: Limits) -> None:
    name, value = ("cpu.shares", limits.shares) if places[1:] else ("cpu.weight", limits.weight)
    (places[-1] / name).write_text(str(value))


def _write(places: Sequence[Path], limits: Limits) -> None:
    memory, cpu = places[0], places[-1]
    _set_cpu_weight(places, limits)
    if memory == cpu:
        (memory / "memory.max").write_text(str(limits.memory_bytes or "max"))
        (cpu / "cpu.max").write_text(f"{limits.quota_us or 'max'} {CPU_PERIOD_US}")
    else:
        (memory / "memory.limit_in_bytes").write_text(str(limits.memory_bytes or -1))
        (cpu / "cpu.cfs_quota_us").write_text(str(limits.quota_us or -1))
    with suppress(OSError):
        (memory / ("memory.swap.max" if memory == cpu else "memory.swappiness")).write_text("0")
