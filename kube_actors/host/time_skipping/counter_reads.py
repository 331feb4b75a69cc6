"""Finds the instructions that read the processor's cycle counter, and room for a jump at each.

Their bytes also occur inside other instructions. Decoding from any position soon falls into step
with the real instructions, and one of any 15 successive positions begins a real one. So the bytes
are an instruction if every valid decoding from 15 earlier positions arrives at them.
"""

import re
from collections.abc import Collection, Iterable, Sequence
from itertools import pairwise
from typing import Final

from kube_actors.host.time_skipping.executables import Bytes
from kube_actors.host.time_skipping.instructions import (
    JUMP_SIZE,
    LENGTH_MAX,
    READS_COUNTER,
    Instruction,
    decode,
)

_CANDIDATE: Final = re.compile(b"|".join(READS_COUNTER))
_LONG_BRANCH: Final = re.compile(rb"[\xe8\xe9\x80-\x8f](?=(..(?:\0\0|\xff\xff)))", re.DOTALL)
_NEAR, _FAR = 160, 1 << 14
"""How far around a read all instructions are decoded, and long jumps to it are looked for."""
_DISTANCES: Final = (_NEAR, 64, 32, 16)
"""Decoding starts nearer if there is data in the way."""
_TYPICAL: Final = re.compile(rb"[\x48\x49\x4c\x4d][\x01\x09\x29\x83\x89\x8b\x8d\xc1]")
_TYPICAL_MIN: Final = 2
"""Code has some moves and sums of 64 bits, which a table that happens to decode does not."""

Window = tuple[Instruction, ...]
"""Successive instructions that read the counter, fill a jump, and are entered only at the first."""


def window_at(code: Bytes, start: int, end: int) -> Window:
    """Decode a window again, whose bounds are known."""
    window = []
    while instruction := decode(code[start:end], start):
        window.append(instruction)
        start = instruction.end
    return tuple(window)


def find_reads(code: Bytes, parts: Iterable[range]) -> tuple[list[Window], bool]:
    """Return the windows in the ``parts`` of ``code``, and whether every read there has one.

    Each part must begin with an instruction.
    """
    windows: list[Window] = []
    complete = True
    for part in parts:
        taken = part.start
        for match in _CANDIDATE.finditer(code, part.start, part.stop):
            if match.start() < taken or not (found := _surroundings(code, part, match.start())):
                continue
            around, targets = found
            targets |= _long_targets(code, part, match.start())
            free = [instruction for instruction in around if instruction.start >= taken]
            if window := _window(free, match.start(), targets):
                windows.append(window)
                taken = window[-1].end
            else:
                complete = False
    return windows, complete


def _surroundings(code: Bytes, part: range, read: int) -> tuple[list[Instruction], set[int]] | None:
    """Return the certain instructions around ``read`` and the targets nearby, if it is one."""
    known: dict[int, Instruction | None] = {}

    def run(position: int, stop: int) -> list[Instruction]:
        path = []
        while position < stop:
            if position not in known:
                data = code[position : min(position + LENGTH_MAX, part.stop)]
                known[position] = decode(data, position)
            if not (instruction := known[position]):
                break
            path.append(instruction)
            position = instruction.end
        return path

    paths = []
    for first in (read - distance for distance in _DISTANCES):
        for start in range(first, first + LENGTH_MAX) if first > part.start else [part.start]:
            if (path := run(start, read + 1)) and path[-1].end > read:
                if path[-1].start != read:
                    return None
                paths.append(path)
        if paths:
            break
    else:
        return None
    certain = sorted(set(paths[0]).intersection(*paths))
    around = certain + run(certain[-1].end, min(read + _NEAR, part.stop))
    typical = sum(bool(_TYPICAL.match(instruction.code)) for instruction in around)
    if typical < _TYPICAL_MIN and read - part.start > _NEAR:
        return None
    return around, {each.target for each in known.values() if each and each.target is not None}


def _long_targets(code: Bytes, part: range, read: int) -> set[int]:
    """Return where the bytes that look like a jump or a call with a long distance lead."""
    start, stop = max(part.start, read - _FAR), min(part.stop, read + _FAR)
    return {
        match.end(1) + int.from_bytes(match[1], "little", signed=True)
        for match in _LONG_BRANCH.finditer(code, start, stop)
        if match[0] >= b"\xe8" or code[match.start() - 1] == 0x0F
    }


def _window(around: Sequence[Instruction], read: int, targets: Collection[int]) -> Window:
    """Choose the instructions that make way for a jump; if possible, from ``read`` on."""
    index = next(index for index, each in enumerate(around) if each.start == read)
    for first in range(index, max(-1, index - JUMP_SIZE), -1):
        last = index
        while around[last].end - around[first].start < JUMP_SIZE and last + 1 < len(around):
            last += 1
        window = tuple(around[first : last + 1])
        if window[-1].end - window[0].start >= JUMP_SIZE and _can_move(window, targets):
            return window
    return ()


def _can_move(window: Window, targets: Collection[int]) -> bool:
    if window[0].is_padding or not window[0].is_movable:
        return False
    has_ended = False
    for before, instruction in pairwise(window):
        has_ended |= before.is_last
        is_fit = instruction.is_padding if has_ended else instruction.is_movable
        if instruction.start in targets or not is_fit:
            return False
    return True
