"""The code that a process has mapped from files, and the reads of the cycle counter in it."""

import mmap
import os
import struct
from collections.abc import Iterator
from contextlib import suppress
from typing import NamedTuple

from kube_actors.host.time_skipping import executables
from kube_actors.host.time_skipping.counter_reads import Window, find_reads, window_at
from kube_actors.host.time_skipping.processes import Process
from kube_actors.host.time_skipping.search_cache import SearchCache


class Mapping(NamedTuple):
    """A line of /proc/PID/maps. Its ``file`` is a device and an inode."""

    addresses: range
    rights: bytes
    offset: int
    file: tuple[bytes, int]
    path: str


class Code(NamedTuple):
    """The reads of the cycle counter in a mapping.

    Attributes:
        windows: The reads that have room for a jump.
        is_complete: Whether all of them have.
        start: The position of the mapping's first byte, as the windows count.
        spare: The number of unused bytes at its end.
    """

    windows: list[Window]
    is_complete: bool
    start: int = 0
    spare: int = 0


def mappings(pid: int) -> Iterator[Mapping]:
    """Return those of a process, in the order of their addresses. Raises OSError."""
    with open(f"/proc/{pid}/maps", "rb") as file:
        lines = file.read().splitlines()
    for line in lines:
        addresses, rights, offset, device, inode, *path = line.split(None, 5)
        start, stop = (int(address, 16) for address in addresses.split(b"-"))
        name = os.fsdecode(b"".join(path))
        yield Mapping(range(start, stop), rights, int(offset, 16), (device, int(inode)), name)


def _open(pid: int, mapping: Mapping) -> int | None:
    """Open the file of a mapping. The first way needs root, and the next two a name."""
    own, name = f"/proc/{pid}", f"{mapping.addresses.start:x}-{mapping.addresses.stop:x}"
    with suppress(OSError):
        return os.open(f"{own}/map_files/{name}", os.O_RDONLY)
    for path in (f"{own}/root{mapping.path}", mapping.path, f"{own}/exe"):
        with suppress(OSError):
            if os.stat(path).st_ino == mapping.file[1]:
                return os.open(path, os.O_RDONLY)
    return None


def _search(file: executables.Bytes, mapped: range) -> Code:
    try:
        parts, spare = executables.code_ranges(file), executables.spare_bytes(file, mapped)
    except (struct.error, IndexError, TypeError, OverflowError):
        parts, spare = [mapped], 0
    stop = min(mapped.stop, len(file))
    inside = (range(max(part.start, mapped.start), min(part.stop, stop)) for part in parts)
    return Code(*find_reads(file, filter(None, inside)), mapped.start, spare)


class Searches:
    """Searches each file only once."""

    def __init__(self, earlier: SearchCache) -> None:
        self._earlier = earlier
        self._found: dict[object, Code] = {}

    def code(self, process: Process, mapping: Mapping) -> Code:
        """Return what there is in a mapping of a file. Raises OSError."""
        start, size = mapping.addresses.start, len(mapping.addresses)
        if (descriptor := _open(process.pid, mapping)) is None:  # It has been deleted.
            memory = process.clocks.read_some(start, size)
            return Code(*find_reads(memory, [range(len(memory))]))
        try:
            status, mapped = os.fstat(descriptor), range(mapping.offset, mapping.offset + size)
            if not status.st_size:
                return Code([], is_complete=True)
            if (key := (mapping.file, status.st_ctime_ns, mapped)) not in self._found:
                with mmap.mmap(descriptor, 0, prot=mmap.PROT_READ) as file:
                    self._found[key] = self._recall_or_search(key, file, mapped)
        finally:
            os.close(descriptor)
        return self._found[key]

    def _recall_or_search(self, key: object, file: executables.Bytes, mapped: range) -> Code:
        if numbers := self._earlier.get(key):
            is_complete, spare, *bounds = numbers
            pairs = zip(bounds[::2], bounds[1::2], strict=True)
            windows = [window_at(file, *pair) for pair in pairs]
            return Code(windows, bool(is_complete), mapped.start, spare)
        code = _search(file, mapped)
        bounds = [bound for window in code.windows for bound in (window[0].start, window[-1].end)]
        self._earlier.put(key, [code.is_complete, code.spare, *bounds])
        return code
