"""Ownership check: verifies that a directory's WAL and snapshot files match its identity file.

Every segment and snapshot records its owner near its start. So a foreign file is detected before
anything is read or changed. It may have been copied from another member, another cluster, or a
``damaged-N`` directory (the old files that a rebuild moved aside). With such a file, a member would
adopt another's votes and acknowledgements. Files from an older release or from a restore have no
owner and are claimed by their member when it starts.
"""

from contextlib import suppress
from pathlib import Path

from kube_actors.store.disk.frames import BadFrame, LogFrame, read_frames
from kube_actors.store.disk.identity import FILE_NAME, Identity
from kube_actors.store.disk.protocol import ForeignDisk
from kube_actors.store.disk.records import BadRecord, Owner, unpack_records
from kube_actors.store.disk.recovery import SEGMENT_NAME
from kube_actors.store.disk.snapshot_files import SNAPSHOT_NAME, records_in_head
from kube_actors.store.disk.wal import OWNER_WITHIN_BYTES


def owner_of_log(directory: Path, identity: Identity) -> Owner | None:
    """Return the member that the WAL files in a directory name as their owner, if any.

    Raises ForeignDisk if a WAL or snapshot file names an owner that differs from ``identity``.
    """
    expected_owner = Owner(identity.place, identity.incarnation)
    log_owner = None
    for path in sorted(directory.iterdir()):
        is_segment = SEGMENT_NAME.fullmatch(path.name) is not None
        if is_segment or SNAPSHOT_NAME.fullmatch(path.name):
            owner = _read_owner(path, is_segment=is_segment)
            if owner not in (None, expected_owner):
                raise foreign_disk_error(path, f"was written by {owner}", identity)
            if is_segment:
                log_owner = owner or log_owner
    return log_owner


def foreign_disk_error(path: Path, fact: str, identity: Identity) -> ForeignDisk:
    """Build the error for a file that does not belong to the member in whose directory it is.

    ``fact`` is the part of the message that says what is wrong with the file.
    """
    owner = Owner(identity.place, identity.incarnation) if identity.incarnation else "nobody"
    return ForeignDisk(
        f"{path} {fact}, but {FILE_NAME} in the same directory belongs to {owner}: restore the "
        f"log, snapshots and {FILE_NAME} that belong together, or run `kube-actors store rebuild` "
        "with this directory"
    )


def _read_owner(path: Path, *, is_segment: bool) -> Owner | None:
    """Return the owner named near the start of a segment or snapshot; None if none is readable."""
    with path.open("rb") as file:
        data = file.read(OWNER_WITHIN_BYTES)
    read_records = unpack_records if is_segment else records_in_head
    # This partial read may truncate a frame. Recovery reports real corruption.
    with suppress(BadFrame, BadRecord):
        for frame in read_frames(data, sequence=None, log_id=None, last=False):
            assert isinstance(frame, LogFrame)
            for record in read_records(frame.payload):
                if isinstance(record, Owner):
                    return record
            if not is_segment:
                break
    return None
