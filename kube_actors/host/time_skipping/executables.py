"""Reads from an ELF file where its machine code is, and where there is room behind it."""

import mmap
import struct
from typing import Final

Bytes = bytes | mmap.mmap
_MAGIC: Final = b"\x7fELF\x02"
_HEADER: Final = struct.Struct("<32xQQ6xHHHHH")
_SEGMENT: Final = struct.Struct("<IIQ24xQ")
_SECTION: Final = struct.Struct("<IIQ8xQQ")
_LOAD, _PROGRAM_BITS, _EXECUTABLE = 1, 1, 4
_GO_TABLE: Final = struct.Struct("<I4xQ48xQ")
_GO_MAGIC, _GO_FLAGS, _GO_ASSEMBLY, _GO_SLACK = 0xFFFFFFF1, 41, 4, 256
"""The table of functions of Go 1.20 and later, and a function's flag for its language."""


def spare_bytes(file: Bytes, mapped: range) -> int:
    """Return how many bytes at the end of a mapped part belong to no segment that is code."""
    if file[: len(_MAGIC)] != _MAGIC:
        return 0
    first, _, size, count, *_ = _HEADER.unpack_from(file)
    segments = (_SEGMENT.unpack_from(file, first + index * size) for index in range(count))
    ends = [
        start + length
        for kind, flags, start, length in segments
        if kind == _LOAD and flags & 1 and start < mapped.stop
    ]
    spare = mapped.stop - max(ends, default=mapped.stop)
    return spare if 0 < spare < mmap.PAGESIZE else 0


def code_ranges(file: Bytes) -> list[range]:
    """Return the parts that may read the cycle counter; without a table of sections, the whole.

    Raises struct.error or IndexError if the file is damaged.
    """
    if file[: len(_MAGIC)] != _MAGIC:
        return [range(len(file))]
    _, first, _, _, size, count, names = _HEADER.unpack_from(file)
    sections = [_SECTION.unpack_from(file, first + index * size) for index in range(count)]
    code, go_table = [], 0
    for name, kind, flags, start, length in sections:
        if kind == _PROGRAM_BITS and flags & _EXECUTABLE:
            code.append(range(start, start + length))
        at = sections[names][3] + name
        if file[at : at + 32].partition(b"\0")[0].endswith(b".gopclntab"):
            go_table = start
    if go_table:
        return [part for section in code for part in _go_assembly(file, go_table, section)]
    return code or [range(len(file))]


def _go_assembly(file: Bytes, table: int, section: range) -> list[range]:
    """Leave out what Go's compiler made: it never reads the counter, and is long to search."""
    magic, count, functions = _GO_TABLE.unpack_from(file, table)
    if magic != _GO_MAGIC:
        return [section]
    words = memoryview(file[table + functions : table + functions + 8 * count + 4]).cast("I")
    if not 0 <= len(section) - words[2 * count] < _GO_SLACK:  # It is not Go's alone.
        return [section]
    flags = table + functions + _GO_FLAGS
    return [
        section[words[2 * index] : words[2 * index + 2]]
        for index, record in enumerate(words[1::2])
        if file[flags + record] & _GO_ASSEMBLY
    ]
