"""Environment values are bytes, held in strings as ``os.environ`` holds them.

A byte that is not part of valid UTF-8 is a lone surrogate (``surrogateescape``), so it survives
``$(NAME)`` expansion and reaches the process unchanged.
"""

_REPLACEMENTS = dict.fromkeys(range(0xDC80, 0xDD00), 0xFFFD)


def from_bytes(value: bytes) -> str:
    """Decode an environment value losslessly."""
    return value.decode(errors="surrogateescape")


def to_bytes(value: str) -> bytes:
    """Encode an environment value back to its original bytes."""
    return value.encode(errors="surrogateescape")


def valid_utf8(value: str) -> str:
    """Replace each byte that is not valid UTF-8 with U+FFFD, as Go does when it writes JSON."""
    return from_bytes(to_bytes(value)).translate(_REPLACEMENTS)
