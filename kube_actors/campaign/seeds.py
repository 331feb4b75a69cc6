"""Parses the range of random seeds that a fault search runs."""

from typing import Final

SEEDS_MAX: Final = 10**12


def parse_seeds(text: str) -> range:
    """Read ``17`` or ``0..9999``, both ends included. Raises ValueError saying what is wrong."""
    first, dots, last = text.partition("..")
    try:
        begin = int(first)
        end = int(last) if dots else begin
    except ValueError:
        raise ValueError(f"{text!r} is neither a seed nor a range such as 0..9999") from None
    if begin < 0:
        raise ValueError(f"{text!r}: a seed must not be negative")
    if end < begin:
        raise ValueError(f"{text!r} runs backwards; write the smaller seed first")
    if end - begin >= SEEDS_MAX:
        raise ValueError(f"{text!r} has {end - begin + 1:,} seeds; the limit is {SEEDS_MAX:,}")
    return range(begin, end + 1)
