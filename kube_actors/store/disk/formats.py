"""Distinguishes files written by a newer release from corrupt ones.

The remedies are opposite: a damaged member is rebuilt from its peers, while newer files must be
left alone. A version or record kind counts as newer only inside a frame whose checksum matches.
"""

from kube_actors.store.disk.frames import BadFrame
from kube_actors.store.disk.protocol import CorruptLog, NewerFormat
from kube_actors.store.disk.records import BadRecord
from kube_actors.store.state import BadSnapshot


def unreadable(file: str, offset: int, error: Exception) -> CorruptLog:
    """Build the error for a file that cannot be decoded.

    It is NewerFormat if a newer release wrote the file, and CorruptLog otherwise. If ``error`` is a
    ``BadFrame``, its file position is reported instead of ``offset``.
    """
    newer = isinstance(error, BadFrame | BadRecord | BadSnapshot) and error.newer
    error_type = NewerFormat if newer else CorruptLog
    if isinstance(error, BadFrame):
        return error_type(file, error.offset, error.reason)
    return error_type(file, offset, str(error))
