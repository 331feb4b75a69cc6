"""CPU and memory limits with cgroups v1 or v2; requires root.

Only a container with limits, or of a pod that requests processor time, gets a group: to move a
process into one waits for every processor. It lies in one of its pod, which has the limits of the
whole; those lie in one that weighs as much as a process on each processor, so that a small request
loses against larger ones, not against every process of the machine.
Version 1 has those below this process's own, so that what limits that limits them too. Version 2
allows no groups with limits below one that has processes: there they lie at the top.
"""

import errno
import os
import threading
from collections.abc import Iterable, Sequence
from contextlib import suppress
from pathlib import Path

from kube_actors.node.runtimes.protocol import Mount
from kube_actors.node.runtimes.security import CPU_PERIOD_US, Limits

_TOP = Path("/sys/fs/cgroup")
_NEEDED = ("memory", "cpu")
_SHARED = threading.Lock()
"""The group of all pods goes with the last, but not while the next is made."""


def find_parents(top: Path = _TOP) -> tuple[Path, ...]:
    """Return where groups can be made, for memory and for the processor; nothing if nowhere.

    Those of nodes that were killed are removed.
    """
    try:
        if (top / "cgroup.controllers").exists():
            parents = (top,) * _can_delegate(top)
        else:
            lines = (
                line.split(":", 2) for line in Path("/proc/self/cgroup").read_text().splitlines()
            )
            ours = {name: path for _, names, path in lines for name in names.split(",")}
            parents = tuple(top / name / ours[name].lstrip("/") for name in _NEEDED)
    except (OSError, KeyError):
        return ()
    for left in (each for parent in parents for each in parent.glob("kube-actors.*.*")):
        if not Path("/proc", left.name.split(".")[1]).exists():
            with suppress(OSError):
                for group in (*filter(Path.is_dir, (*left.glob("*/*"), *left.iterdir())), left):
                    group.rmdir()
    return parents if all(os.access(each, os.W_OK) for each in parents) else ()


def _can_delegate(top: Path) -> bool:
    """The top that a container sees is not the machine's, and may not have processes itself."""
    if not _has_needed(top / "cgroup.controllers"):
        return False
    return not (top / "cgroup.type").exists() or not (top / "cgroup.procs").read_text()


def _has_needed(listed: Path) -> bool:
    return set(_NEEDED).issubset(listed.read_text().split())


class Cgroup:
    """One container's; it is not there before it has ``limits``."""

    def __init__(self, parents: Iterable[Path], pod: str, name: str) -> None:
        self._places = [each / f"kube-actors.{os.getpid()}.pods/{pod}/{name}" for each in parents]
        self._made: list[Path] = []
        self.limits = Limits()

    def limit(self, limits: Limits) -> None:
        """Set them. Raises OSError, as for less memory than is in use."""
        if limits == self.limits or not self._places:
            return
        self._made = self._places
        with _SHARED:
            for place in self._places:
                place.mkdir(parents=True, exist_ok=True)
        if len(self._places) == 1:
            # As runc does: systemd hands down only the controllers that somebody has asked for.
            for above in reversed(self._places[0].parents[:3]):
                (above / "cgroup.subtree_control").write_text("+memory +cpu")
        every = Limits(request_m=1000 * (os.cpu_count() or 1))
        _weigh([each.parents[1] for each in self._places], every)
        # Version 1 lets no group have more time than the one above it: the pod's grows before
        # that of its first container, and shrinks after that of its last.
        self._limit_pod(limits.pod)
        _write(self._places, limits)
        if len(self._places) == 1:
            # As kubelets have it since 1.28: no container goes on with some of its processes.
            (self._places[0] / "memory.oom.group").write_text("1")
        self._limit_pod(limits.pod)
        self.limits = limits

    def seen(self, limits: Limits) -> list[Mount]:
        """Return where a container that starts with these limits finds its group."""
        names = _NEEDED if self._places[1:] else ("",)
        found = zip(names, self._places, strict=False) if limits != Limits() else ()
        return [Mount(f"{_TOP}/{name}", place, True) for name, place in found]

    def _limit_pod(self, limits: Limits | None) -> None:
        try:
            if limits:
                _write([each.parent for each in self._places], limits)
        except OSError as error:
            if error.errno != errno.EINVAL:
                raise

    def ended(self) -> None:
        """Give up its time, which in version 1 would keep the pod's from shrinking."""
        for cpu in self._made[1:]:
            with suppress(OSError):
                (cpu / "cpu.cfs_quota_us").write_text("-1")

    def take(self, pid: int) -> None:
        """Move a process in, and so all that it starts. Raises OSError."""
        for place in self._made:
            with suppress(ProcessLookupError):
                (place / "cgroup.procs").write_text(str(pid))

    def has_killed(self) -> bool:
        """Check whether a process was killed in here for want of memory."""
        name = "memory.events" if len(self._made) == 1 else "memory.oom_control"
        with suppress(OSError, IndexError):
            return (self._made[0] / name).read_text().partition("oom_kill ")[2].split()[0] != "0"
        return False

    def remove(self) -> None:
        """Take it away, if nobody is in there; the pod's goes with the last."""
        for place in self._made:
            with suppress(OSError), _SHARED:
                for group in (place, *place.parents[:2]):
                    group.rmdir()


def _weigh(places: Sequence[Path], limits: Limits) -> None:
    name, value = ("cpu.shares", limits.shares) if places[1:] else ("cpu.weight", limits.weight)
    (places[-1] / name).write_text(str(value))


def _write(places: Sequence[Path], limits: Limits) -> None:
    memory, cpu = places[0], places[-1]
    _weigh(places, limits)
    if memory == cpu:
        (memory / "memory.max").write_text(str(limits.memory_bytes or "max"))
        (cpu / "cpu.max").write_text(f"{limits.quota_us or 'max'} {CPU_PERIOD_US}")
    else:
        (memory / "memory.limit_in_bytes").write_text(str(limits.memory_bytes or -1))
        (cpu / "cpu.cfs_quota_us").write_text(str(limits.quota_us or -1))
    with suppress(OSError):
        (memory / ("memory.swap.max" if memory == cpu else "memory.swappiness")).write_text("0")
