"""Durable storage for a member: the ``Disk`` protocol, with a file-based WAL and an in-memory one.

The write-ahead log (WAL) consists of checksummed frames in preallocated segments. Snapshots are
written to a temporary file, synced and renamed. Corruption other than a torn tail is reported with
file and offset, and a failed sync is fatal. This package knows neither Raft's messages nor the
meaning of entries.

It also keeps a member's identity, and its ownership of the files.
"""

from typing import TYPE_CHECKING

from kube_actors._base.lazy import lazy_exports
from kube_actors.store.disk.identity import (
    HasIdentityStore,
    Identity,
    IdentityFile,
    IdentityStore,
    SignsFiles,
    VolatileIdentityStore,
)
from kube_actors.store.disk.memory_disk import MemoryDisk
from kube_actors.store.disk.protocol import (
    CorruptLog,
    Disk,
    DiskError,
    DiskFailed,
    DiskFull,
    DiskInUse,
    DiskShort,
    ForeignDisk,
    LostLog,
    NewerFormat,
    Recovered,
    SavesAtOnce,
    StateSnapshot,
    TimesSyncs,
)

if TYPE_CHECKING:
    from kube_actors.store.disk.file_disk import FileDisk, read_directory
    from kube_actors.store.disk.formats import unreadable
    from kube_actors.store.disk.frames import BadFrame, TornTail, pack_frame, read_frames
    from kube_actors.store.disk.preflight import (
        DIRECTORY_VERSION,
        FORMAT_FILE,
        reject_newer_directory,
        reject_newer_files,
    )
    from kube_actors.store.disk.snapshot_files import read_newest_snapshot
    from kube_actors.store.disk.wal import lock_directory, unlock_directory
else:
    __getattr__, __dir__ = lazy_exports(
        __name__,
        {
            "kube_actors.store.disk.file_disk": ["FileDisk", "read_directory"],
            "kube_actors.store.disk.formats": ["unreadable"],
            "kube_actors.store.disk.frames": ["BadFrame", "TornTail", "pack_frame", "read_frames"],
            "kube_actors.store.disk.preflight": [
                "DIRECTORY_VERSION",
                "FORMAT_FILE",
                "reject_newer_directory",
                "reject_newer_files",
            ],
            "kube_actors.store.disk.snapshot_files": ["read_newest_snapshot"],
            "kube_actors.store.disk.wal": ["lock_directory", "unlock_directory"],
        },
    )

__all__ = [
    "read_directory",
    "read_newest_snapshot",
    "BadFrame",
    "CorruptLog",
    "Disk",
    "DiskError",
    "DiskFailed",
    "DiskFull",
    "DiskInUse",
    "DiskShort",
    "FileDisk",
    "ForeignDisk",
    "HasIdentityStore",
    "Identity",
    "IdentityFile",
    "IdentityStore",
    "LostLog",
    "MemoryDisk",
    "NewerFormat",
    "Recovered",
    "SavesAtOnce",
    "SignsFiles",
    "StateSnapshot",
    "TimesSyncs",
    "TornTail",
    "VolatileIdentityStore",
    "lock_directory",
    "pack_frame",
    "read_frames",
    "DIRECTORY_VERSION",
    "FORMAT_FILE",
    "reject_newer_directory",
    "reject_newer_files",
    "unlock_directory",
    "unreadable",
]
