"""Limit on the number of values in a JSON document, checked before parsing.

A C parser blocks the whole process until it is done, and every garbage collection traverses its
result. Both costs depend on the number of values far more than on bytes. Only input long enough to
exceed a limit is counted, in chunks, so that counting never blocks for long.
"""

from kube_actors.api.errors import StatusError, too_large

# Real objects stay far below both limits: the largest CRDs reach about ten thousand.
CONTAINERS_MAX = 50_000
NODES_MAX = 100_000
_PIECE_BYTES = 1 << 16


def too_many_nodes() -> StatusError:
    """Build the 413 error for a request body with too many values."""
    return too_large(f"limit is {NODES_MAX} values, {CONTAINERS_MAX} of them objects and lists")


def check_nodes(data: bytes) -> None:
    """Raise ``StatusError`` 413 if the JSON has too many values.

    Invalid JSON is counted as if it were valid; ``{}`` and ``[]`` count as holding a value.
    """
    if len(data) <= CONTAINERS_MAX:
        return
    containers = data.count(b"{") + data.count(b"[")
    if containers > CONTAINERS_MAX or containers + data.count(b",") > NODES_MAX:
        _check_exactly(data)


def _check_exactly(data: bytes) -> None:
    """Recount, ignoring brackets and commas inside strings."""
    if b"\\" in data:
        # Remove escaped backslashes and quotes, so that every remaining quote delimits a string.
        data = data.replace(b"\\\\", b"").replace(b'\\"', b"")
    containers = commas = 0
    inside = 0
    for start in range(0, len(data), _PIECE_BYTES):
        parts = data[start : start + _PIECE_BYTES].split(b'"')
        outside = b" ".join(parts[inside::2])
        inside ^= (len(parts) - 1) & 1
        containers += outside.count(b"{") + outside.count(b"[")
        commas += outside.count(b",")
        if containers > CONTAINERS_MAX or containers + commas > NODES_MAX:
            raise too_many_nodes()
