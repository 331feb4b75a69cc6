"""The place that must not forget: the ``Disk`` protocol, a directory that keeps it, one in memory.

A log is frames with checksums in preallocated segments; snapshots are files written aside,
synced and renamed. Damage other than a torn tail is refused with file and offset, and a failed
sync is final. Nothing here knows Raft's messages or what the entries mean.
"""

from kube_actors.store.disk.file_disk import FileDisk
from kube_actors.store.disk.formats import unreadable
from kube_actors.store.disk.frames import BadFrame, TornTail, pack_frame, read_frames
from kube_actors.store.disk.identity import (
    ForgetfulKeeper,
    Identity,
    IdentityFile,
    IdentityKeeper,
    KeepsIdentity,
    SignsFiles,
)
from kube_actors.store.disk.log_files import lock_directory, unlock_directory
from kube_actors.store.disk.memory_disk import MemoryDisk
from kube_actors.store.disk.preflight import reject_newer_files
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

__all__ = [
    "NewerFormat",
    "reject_newer_files",
    "unreadable",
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
    "ForgetfulKeeper",
    "Identity",
    "IdentityFile",
    "IdentityKeeper",
    "KeepsIdentity",
    "LostLog",
    "MemoryDisk",
    "Recovered",
    "SavesAtOnce",
    "SignsFiles",
    "StateSnapshot",
    "TimesSyncs",
    "TornTail",
    "lock_directory",
    "pack_frame",
    "read_frames",
    "unlock_directory",
]
