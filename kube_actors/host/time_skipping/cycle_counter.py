"""Makes the processor's cycle counter follow the shared clock.

Before a jump, the tracer looks at the code that each process has mapped since the last one. It
replaces every read of the counter with a jump to a copy that adds the time skipped from then on.
So no read traps, and a process that sees no jump costs nothing. The kernel could trap the reads
instead, but that is slow, and resets the handler of SIGSEGV in a thread that blocks it.
"""

import mmap
import os
import struct
from collections.abc import Callable, Collection
from itertools import pairwise
from typing import Final

from kube_actors.host.time_skipping.counter_code import Frequency, adder, detours
from kube_actors.host.time_skipping.counter_reads import Window
from kube_actors.host.time_skipping.mapped_code import Code, Mapping, Searches, mappings
from kube_actors.host.time_skipping.processes import Process, field, read_file
from kube_actors.host.time_skipping.search_cache import SearchCache
from kube_actors.host.time_skipping.syscalls import Syscall
from kube_actors.host.time_skipping.threads import Thread
from kube_actors.host.time_skipping.waits import WORKS

_SPIN: Final = b"\xeb\xfe"
"""A jump to itself."""
_FIXED_NOREPLACE: Final = 0x100000
_LOADER: Final = 7
"""The entry of the auxiliary vector with the address of the dynamic loader."""
_LOWEST: Final = 1 << 16
_UNCHANGED: Final = "the cycle counter of {} cannot be shifted {}"

Caller = Callable[[Thread, int, tuple[int, ...]], int | None]
"""Has a sleeping thread make a system call, and returns the result, or None if it has woken."""


class _Woken(Exception):
    """A thread runs, so the code cannot be changed now."""


class _Progress:
    """The state of the changes to one program of one process.

    Attributes:
        size: How much code its libraries had when they were last changed.
        rooms: Where the added code goes, for each mapping whose change is still to be finished.
    """

    def __init__(self, process: Process) -> None:
        self.clocks, self.size, self.hold = process.clocks, b"", ""
        self.rooms: dict[Mapping, int] = {}
        vector = dict(struct.iter_unpack("<QQ", read_file(f"/proc/{process.pid}/auxv")))
        self.loader: int = vector.get(_LOADER, 0)


class CycleCounters:
    """Changes the code of all processes."""

    def __init__(self, call: Caller, earlier: SearchCache) -> None:
        self._call, self._frequency = call, Frequency()
        self._searches = Searches(earlier)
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
            # The last status may be that of a thread that was exiting, which shows no memory.
            is_whole = b"\nVmLib:" in process.status
            size = field(process.status if is_whole else next(iter(threads)).status(), b"VmLib")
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
        mapped, hold = list(mappings(process.pid)), ""
        # The loader counts cycles only for its statistics, and is in almost every process.
        loader = next((each.file for each in mapped if each.addresses[0] == progress.loader), None)
        for mapping in mapped:
            if mapping.rights[2:] != b"xp" or not mapping.file[1] or mapping.file == loader:
                continue
            code = self._searches.code(process, mapping)
            if not (self._change(process, threads, mapping, code) and code.is_complete):
                hold = _UNCHANGED.format(process.name, f"in {os.path.basename(mapping.path)}")
        return hold

    def _change(
        self, process: Process, threads: Collection[Thread], mapping: Mapping, code: Code
    ) -> bool:
        """Redirect the reads of one mapping. Return False if there is no room. Raises _Woken."""
        origin, rooms = mapping.addresses.start - code.start, self._progress[process.pid].rooms
        if not (windows := [each for each in code.windows if _is_intact(process, origin, each)]):
            return True
        clocks = process.clocks
        function = adder(clocks.skipped_at, process.shared.skipped_ns, self._frequency.scaled)
        try:
            size = len(detours(windows, function, windows[0][0].start)[0])
            if size <= code.spare:
                rooms[mapping] = mapping.addresses.stop - size
            elif not rooms.get(mapping):
                rooms[mapping] = self._allocate(threads, mapping, size)
            if not (room := rooms[mapping]):
                return False
            added, jumps = detours(windows, function, room - origin)
        except OverflowError:
            return False
        clocks.write(room, added)
        starts = (origin + window[0].start for window in windows)
        _replace(process, threads, dict(zip(starts, jumps, strict=True)))
        del rooms[mapping]
        return True

    def _allocate(self, threads: Collection[Thread], near: Mapping, size: int) -> int:
        """Map memory for code in the nearest gap, and return its address or 0."""
        awake = [thread for thread in threads if not thread.is_paused]
        if not awake:
            raise _Woken
        # Were the process killed meanwhile, a wait for its first thread alone would never end.
        thread = max(awake, key=lambda each: each.number != each.process.pid)
        size += -size % mmap.PAGESIZE
        used = [range(_LOWEST), *(each.addresses for each in mappings(thread.process.pid))]
        gaps = [
            above.start - size if above.start <= near.addresses.start else below.stop
            for below, above in pairwise(used)
            if above.start - below.stop >= size
        ]
        gap = min(gaps, key=lambda start: abs(start - near.addresses.start))
        flags = mmap.MAP_PRIVATE | mmap.MAP_ANONYMOUS | _FIXED_NOREPLACE
        arguments = (gap, size, mmap.PROT_READ | mmap.PROT_EXEC, flags, -1, 0)
        if (address := self._call(thread, Syscall.MMAP, arguments)) is None:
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
