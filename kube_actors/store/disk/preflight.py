"""Read-only preflight check for member files in a newer format, run before a cluster starts.

Recovery would find them too, but by then the other members would have written to their own logs.
"""

import struct
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Final

from kube_actors.store.disk.formats import unreadable
from kube_actors.store.disk.frames import BadFrame, LogFrame, read_frames
from kube_actors.store.disk.protocol import NewerFormat
from kube_actors.store.disk.records import BadRecord, unpack_records
from kube_actors.store.disk.recovery import SEGMENT_NAME
from kube_actors.store.disk.snapshot_files import SNAPSHOT_NAME, records_in_head
from kube_actors.store.disk.wal import OWNER_WITHIN_BYTES
from kube_actors.store.state import BadSnapshot, check_state_format

FORMAT_FILE: Final = "format"
DIRECTORY_VERSION: Final = 2
"""The newest format of a data directory or PKI directory, which ``FORMAT_FILE`` states."""
_SNAPSHOT_START_BYTES = 1 << 22
"""Enough for a snapshot's metadata and the first block of its state, unless a value is huge."""


def reject_newer_directory(directory: Path) -> None:
    """Raise NewerFormat if ``directory`` is, or is in the store of, a newer data directory.

    A damaged ``format`` file is ignored, so that it does not prevent a rescue of the data.
    """
    # Both, because the store or the given directory may be a symbolic link.
    paths = (directory.absolute(), directory.resolve())
    stores = (each for path in paths for each in (path, *path.parents[:2]) if each.name == "store")
    for data_dir in (directory, *(store.parent for store in stores)):
        with suppress(OSError, ValueError):
            if (version := int((data_dir / FORMAT_FILE).read_bytes())) > DIRECTORY_VERSION:
                reason = f"format version {version}; this release reads up to {DIRECTORY_VERSION}"
                raise NewerFormat(str(data_dir), 0, reason)


def reject_newer_files(directory: Path) -> None:
    """Check the beginning of every log segment and snapshot below ``directory``.

    Damage is left to recovery, which reports it for the one member that has it.

    Raises:
        NewerFormat: A newer release wrote one of the files.
    """
    for path in sorted([*directory.glob("*-*"), *directory.glob("[0-9]*/*-*")]):
        try:
            if SEGMENT_NAME.fullmatch(path.name):
                for payload in _payloads(path, OWNER_WITHIN_BYTES):
                    unpack_records(payload)
            elif SNAPSHOT_NAME.fullmatch(path.name):
                payloads = _payloads(path, _SNAPSHOT_START_BYTES)
                for check, payload in zip(
                    (records_in_head, check_state_format), payloads, strict=False
                ):
                    check(payload)
        except (BadFrame, BadRecord, BadSnapshot, struct.error, OSError) as error:
            log_error = unreadable(str(path), 0, error)
            if isinstance(log_error, NewerFormat):
                raise log_error from error


def _payloads(path: Path, limit_bytes: int) -> Iterator[bytes]:
    with path.open("rb") as file:
        data = file.read(limit_bytes)
    for frame in read_frames(data, sequence=None, log_id=None, last=False):
        assert isinstance(frame, LogFrame)
        yield frame.payload
