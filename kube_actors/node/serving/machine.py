"""Measures free disk space, inodes and PIDs, and a pod's disk usage.

These calls block: run them in a thread.
"""

import os
import re
import stat
from collections import Counter
from collections.abc import Iterator, Mapping
from contextlib import suppress
from pathlib import Path

from kube_actors.node.lifecycle.eviction import STORAGE, DiskUsage
from kube_actors.node.runtimes import ContainerStats

_BLOCK_BYTES = 512


def available_and_capacity(resource: str, directory: Path) -> tuple[int, int]:
    """Return the available and total amount of PIDs, or of a file system's bytes or inodes.

    A file system without inode counts gives (0, 0). Raises OSError.
    """
    if resource == "pids":
        most = min(int(Path("/proc/sys/kernel", n).read_text()) for n in ("pid_max", "threads-max"))
        return most - int(Path("/proc/loadavg").read_text().split()[3].partition("/")[2]), most
    disk = os.statvfs(next(each for each in (directory, *directory.parents) if each.exists()))
    if resource == STORAGE:
        return disk.f_bavail * disk.f_frsize, disk.f_blocks * disk.f_frsize
    return disk.f_ffree, disk.f_files


def disk_usage_of(directory: Path, elsewhere: Mapping[str, ContainerStats]) -> DiskUsage:
    """Measure a pod's disk usage by walking its directory.

    A CRI engine also stores container data outside that directory. Its size is taken from
    ``elsewhere``, the runtime's statistics by container name, and added to the result.
    """
    volumes = Counter[str]()
    containers = Counter({name: each.written_bytes for name, each in elsewhere.items()})
    inodes, linked = sum(each.written_inodes for each in elsewhere.values()), set[int]()
    for part, sums in (("volumes", volumes), ("containers", containers), ("logs", containers)):
        for place in (directory / part).glob("*"):
            for found in _below(place):
                if found.st_nlink > 1 and not stat.S_ISDIR(found.st_mode):
                    if found.st_ino in linked:
                        continue
                    linked.add(found.st_ino)
                sums[place.name] += found.st_blocks * _BLOCK_BYTES
                inodes += 1
    return DiskUsage(volumes.total() + containers.total(), inodes, volumes, containers)


def _below(top: Path) -> Iterator[os.stat_result]:
    """Yield the stat of each file below ``top``, skipping link targets and other file systems."""
    overlay_work = re.compile(rf"{re.escape(str(top))}/\d+/layers/overlays/work")
    todo, device = [str(top)], None
    while todo:
        with suppress(OSError):
            found = os.lstat(place := todo.pop())
            device = found.st_dev if device is None else device
            if found.st_dev == device or not stat.S_ISDIR(found.st_mode):
                yield found
                # The work directories of overlay mounts hold nothing that a container wrote.
                if stat.S_ISDIR(found.st_mode) and not overlay_work.fullmatch(place):
                    todo += (f"{place}/{name}" for name in os.listdir(place))
