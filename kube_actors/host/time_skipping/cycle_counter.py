"""Makes the processor's cycle counter follow the shared clock.

Before a jump, the tracer looks at the code that each process has mapped since the last one. It
replaces every read of the counter with a jump to a copy that adds the time skipped from then on.
So no read traps, and a process that sees no jump costs nothing. The kernel could trap the reads
instead, but that is slow, and resets the handler of SIGSEGV in a thread that blocks it.
"""

import mmap
import os
import struct
from collections.abc import Callable, Collection, Iterator
from contextlib import suppress
from itertools import pairwise
from typing import Final, NamedTuple

from kube_actors.host.time_skipping import executables
from kube_actors.host.time_skipping.counter_code import Frequency, adder, detours
from kube_actors.host.time_skipping.counter_reads import Reads, Window, find_reads
from kube_actors.host.time_skipping.processes import Process, field, read_file
from kube_actors.host.time_skipping.threads import Thread
from kube_actors.host.time_skipping.waits import WORKS

_SPIN: Final = b"\xeb\xfe"
"""A jump to itself."""
_MMAP, _FIXED_NOREPLACE = 9, 0x100000
_LOADER: Final = 7
"""The entry of the auxiliary vector with the address of the dynamic loader."""
_LOWEST: Final = 1 << 16
_UNCHANGED: Final = "the cycle counter of {} cannot be shifted {}"

Caller = Callable[[Thread, int, tuple[int, ...]], int | None]
"""Has a sleeping thread make a system call, and returns the result, or None if it has woken."""


class _Mapping(NamedTuple):
    """A line of /proc/PID/maps."""

    addresses: range
    rights: bytes
    offset: int
    file: tuple[bytes, int]
    path: str

    @property
    def origin(self) -> int:
        """The address that the file's first byte would have."""
        return self.addresses.start - self.offset


class _Code(NamedTuple):
    """The reads in a mapping, by their positions in the file, and the unused bytes at its end."""

    reads: Reads
    spare: int


class _Woken(Exception):
    """A thread runs, so the code cannot be changed now."""


def _mappings(pid: int) -> Iterator[_Mapping]:
    with open(f"/proc/{pid}/maps", "rb") as file:
        lines = file.read().splitlines()
    for line in lines:
        addresses, rights, offset, device, inode, *path = line.split(None, 5)
        start, stop = (int(address, 16) for address in addresses.split(b"-"))
        name = os.fsdecode(b"".join(path))
        yield _Mapping(range(start, stop), rights, int(offset, 16), (device, int(inode)), name)


def _open(pid: int, mapping: _Mapping) -> int | None:
    """Open the file of a mapping. The first way needs root, and the next two a name."""
    own, name = f"/proc/{pid}", f"{mapping.addresses.start:x}-{mapping.addresses.stop:x}"
    with suppress(OSError):
        return os.open(f"{own}/map_files/{name}", os.O_RDONLY)
    for path in (f"{own}/root{mapping.path}", mapping.path, f"{own}/exe"):
        with suppress(OSError):
            if os.stat(path).st_ino == mapping.file[1]:
                return os.open(path, os.O_RDONLY)
    return None


def _search(file: executables.Bytes, mapped: range) -> _Code:
    try:
        parts, spare = executables.code_ranges(file), executables.spare_bytes(file, mapped)
    except (struct.error, IndexError, TypeError):
        parts, spare = [mapped], 0
    stop = min(mapped.stop, len(file))
    inside = (range(max(part.start, mapped.start), min(part.stop, stop)) for part in parts)
    return _Code(find_reads(file, filter(None, inside)), spare)


class _Progress:
    """What has been done for one program of one process."""

    def __init__(self, process: Process) -> None:
        self.clocks, self.size, self.hold = process.clocks, b"", ""
        self.rooms: dict[_Mapping, int] = {}
        vector = dict(struct.iter_unpack("<QQ", read_file(f"/proc/{process.pid}/auxv")))
        self.loader: int = vector.get(_LOADER, 0)


class CycleCounters:
    """The code of all processes, and what has been found in each file."""

    def __init__(self, call: Caller) -> None:
        self._call, self._frequency = call, Frequency()
        self._found: dict[tuple[object, ...], _Code] = {}
        self._progress: dict[int, _Progress] = {}

    def forget(self, process: Process) -> None:
        """Drop a process that has ended."""
        self._progress.pop(process.pid, None)

    def follow(self, process: Process, threads: Collection[Thread]) -> str:
        """Change the new code of a process whose threads sleep. Return what holds the clock."""
        try:
            progress = self._progress.get(process.pid)
            if not progress or progress.clocks is not process.clocks:
                progress = self._progress[process.pid] = _Progress(process)
            size = field(next(iter(threads)).status(), b"VmLib")
            if size != progress.size:
                progress.hold = self._change_all(process, threads, progress)
                progress.size = size
        except _Woken:
            is_paused = all(thread.is_paused for thread in threads)
            return _UNCHANGED.format(process.name, "while it is stopped") if is_paused else WORKS
        except OSError:
            return f"the code of {process.name} cannot be read"
        return progress.hold

    def _change_all(
        self, process: Process, threads: Collection[Thread], progress: _Progress
    ) -> str:
        mappings, hold = list(_mappings(process.pid)), ""
        # The loader counts cycles only for its statistics, and is in almost every process.
        loader = next((each.file for each in mappings if each.addresses[0] == progress.loader), 0)
        for mapping in mappings:
            if mapping.rights[2:] != b"xp" or not mapping.file[1] or mapping.file == loader:
                continue
            origin, code = self._code(process, mapping)
            windows = [each for each in code.reads.windows if _is_intact(process, origin, each)]
            is_done = not windows or self._change(
                process, threads, progress, mapping, origin, code._replace(reads=Reads(windows, True))
            )
            if not (is_done and code.reads.complete):
                name = os.path.basename(mapping.path)
                hold = _UNCHANGED.format(process.name, f"in {name}")
        return hold

    def _code(self, process: Process, mapping: _Mapping) -> tuple[int, _Code]:
        """Return the reads in a mapping, and the address from which their positions count."""
        start, size = mapping.addresses.start, len(mapping.addresses)
        if (descriptor := _open(process.pid, mapping)) is None:  # It has been deleted.
            memory = process.clocks.read_some(start, size)
            return start, _Code(find_reads(memory, [range(len(memory))]), 0)
        try:
            status = os.fstat(descriptor)
            key = (mapping.file, status.st_ctime_ns, mapping.offset, size)
            if not status.st_size:
                return start, _Code(Reads([], True), 0)
            if key not in self._found:
                with mmap.mmap(descriptor, 0, prot=mmap.PROT_READ) as file:
                    self._found[key] = _search(file, range(mapping.offset, mapping.offset + size))
        finally:
            os.close(descriptor)
        return mapping.origin, self._found[key]

    def _change(
        self,
        process: Process,
        threads: Collection[Thread],
        progress: _Progress,
        mapping: _Mapping,
        origin: int,
        code: _Code,
    ) -> bool:
        """Redirect the reads of one mapping. Return False if there is no room. Raises _Woken."""
        clocks, windows = process.clocks, code.reads.windows
        function = adder(clocks.skipped_at, process.shared.skipped_ns, self._frequency.scaled)
        size = len(detours(windows, function, windows[0][0].start)[0])
        if size <= code.spare:
            room = mapping.addresses.stop - size
        elif not (room := progress.rooms.get(mapping) or self._allocate(threads, mapping, size)):
            return False
        progress.rooms[mapping] = room
        try:
            added, jumps = detours(windows, function, room - origin)
        except OverflowError:
            return False
        clocks.write(room, added)
        _replace(process, threads, {origin + w[0].start: j for w, j in zip(windows, jumps)})
        del progress.rooms[mapping]
        return True

    def _allocate(self, threads: Collection[Thread], near: _Mapping, size: int) -> int:
        """Map memory for code in the nearest gap, and return its address or 0."""
        awake = [thread for thread in threads if not thread.is_paused]
        if not awake:
            raise _Woken
        # Were the process killed meanwhile, a wait for its first thread alone would never end.
        thread = max(awake, key=lambda each: each.number != each.process.pid)
        size += -size % mmap.PAGESIZE
        used = [range(_LOWEST), *(each.addresses for each in _mappings(thread.process.pid))]
        gaps = [
            above.start - size if above.start <= near.addresses.start else below.stop
            for below, above in pairwise(used)
            if above.start - below.stop >= size
        ]
        gap = min(gaps, key=lambda start: abs(start - near.addresses.start))
        flags = mmap.MAP_PRIVATE | mmap.MAP_ANONYMOUS | _FIXED_NOREPLACE
        arguments = (gap, size, mmap.PROT_READ | mmap.PROT_EXEC, flags, -1, 0)
        if (address := self._call(thread, _MMAP, arguments)) is None:
            raise _Woken
        return max(address, 0)


def _is_intact(process: Process, origin: int, window: Window) -> bool:
    """Check that it has not been replaced already, as in the parent of a fork."""
    code = b"".join(instruction.code for instruction in window)
    return process.clocks.read(origin + window[0].start, len(code)) == code


def _replace(process: Process, threads: Collection[Thread], jumps: dict[int, bytes]) -> None:
    """Write all the jumps or none, although a timer of the kernel may wake a thread meanwhile.

    First each place becomes an endless loop, so that no thread gets past its start. If no thread
    is inside one then, the rest is written, and last the start. Raises _Woken.
    """
    clocks, head = process.clocks, len(_SPIN)
    heads = {address: clocks.read(address, head) for address in jumps}
    try:
        for address in jumps:
            clocks.write(address, _SPIN)
        for thread in threads:
            at = thread.stands_at()
            if at is None or any(0 < at - start < len(jump) for start, jump in jumps.items()):
                raise _Woken
        for address, jump in jumps.items():
            clocks.write(address + head, jump[head:])
            heads[address] = jump[:head]
    finally:
        for address, code in heads.items():
            clocks.write(address, code)
