"""Escapes blank sectors in WAL frames, so that written sectors never look unwritten. Pure.

A power cut leaves unwritten sectors of the last write as zeros. A value that contains a sector of
zeros, or of zeros and one bit that later flips, would look the same, and corruption of a durable
frame could be mistaken for a torn write. Such sectors are therefore stored inverted, and a list of
them, which cannot itself look blank, follows the payload. Very few frames need this.
"""

import struct
from collections.abc import Iterator

SECTOR = 512
_BLANK = bytes(SECTOR)
_RUN = bytes(SECTOR // 2)
"""A sector with at most one non-zero byte contains this run of zeros."""
_LARGE = 1 << 15
"""Payload size from which it is faster to search for ``_RUN`` first."""
_INVERTED = bytes(255 - byte for byte in range(256))
_GUARD = b"\xff\xff\xff\xff"
_MARK = 0xA0000000
"""Bits set in every number of the list, so that no part of the list is nearly all zeros."""
_NUMBER = struct.Struct("<I")


class BadSectorList(Exception):
    """The list of inverted sectors after the payload is missing or invalid."""


def blank_sectors(payload: bytes, begin: int) -> list[int]:
    """Find the disk sectors of a WAL payload that could be mistaken for unwritten space.

    These are the whole sectors with at most one non-zero byte.

    ``begin`` is the payload's file offset. Sectors are numbered from the one that contains it.
    """
    shift = begin % SECTOR
    size = len(payload)
    if size >= _LARGE and _RUN not in payload:
        return []
    first = (shift + SECTOR - 1) // SECTOR  # The first whole sector.
    sector_numbers: list[int] = []
    for number, start in enumerate(range(first * SECTOR - shift, size - SECTOR + 1, SECTOR), first):
        sector = payload[start : start + SECTOR]
        if sector == _BLANK or len(sector.strip(b"\0")) <= 1:
            sector_numbers.append(number)
    return sector_numbers


def escape_sectors(payload: bytes, begin: int, sectors: list[int]) -> bytes:
    """Escape the blank sectors of a WAL payload, so that they do not look like a torn write.

    Inverts the bits of the sectors numbered in ``sectors`` and appends those numbers. ``begin`` is
    the payload's file offset.
    """
    numbers = [*sectors, len(sectors)]
    marked = struct.pack(f"<{len(numbers)}I", *(_MARK | number for number in numbers))
    return _invert(payload, begin, sectors) + _GUARD + marked


def escape_overhead_max(length: int) -> int:
    """Return the most bytes that ``escape_sectors`` adds to a payload this long."""
    return len(_GUARD) + _NUMBER.size * (length // SECTOR + 1)


def unescape_sectors(written: bytes, begin: int) -> bytes:
    """Undo ``escape_sectors``: restore the inverted sectors and return the original payload.

    ``begin`` is the payload's file offset. Raises BadList.
    """
    if len(written) < len(_GUARD) + _NUMBER.size:
        raise BadSectorList("the list of blank sectors is missing")
    count = _NUMBER.unpack_from(written, len(written) - _NUMBER.size)[0] ^ _MARK
    size = len(written) - len(_GUARD) - _NUMBER.size * (count + 1)
    if size < 0 or written[size : size + len(_GUARD)] != _GUARD:
        raise BadSectorList("the list of blank sectors is missing")
    marked = struct.unpack_from(f"<{count}I", written, size + len(_GUARD))
    sectors = [number ^ _MARK for number in marked]
    shift = begin % SECTOR
    if any(not shift <= number * SECTOR <= size + shift - SECTOR for number in sectors):
        raise BadSectorList("the list of blank sectors has a sector outside the record")
    return _invert(written[:size], begin, sectors)


def _invert(payload: bytes, begin: int, sectors: list[int]) -> bytes:
    inverted = bytearray(payload)
    shift = begin % SECTOR
    for low, high in _runs(sectors):
        start = low * SECTOR - shift
        end = high * SECTOR - shift
        inverted[start:end] = payload[start:end].translate(_INVERTED)
    return bytes(inverted)


def _runs(sectors: list[int]) -> Iterator[tuple[int, int]]:
    """Yield the half-open bounds of each run of consecutive sectors."""
    index = 0
    while index < len(sectors):
        low = high = sectors[index]
        while index < len(sectors) and sectors[index] == high:
            high += 1
            index += 1
        yield low, high
