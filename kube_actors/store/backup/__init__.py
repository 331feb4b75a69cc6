"""Backup and restore: snapshots saved from a running member, verified and restored as a new group.

Also prepares directories, for rebuilding a member or restoring a group from a file. Existing data
is never overwritten.
"""

from typing import TYPE_CHECKING

from kube_actors._base.lazy import lazy_exports
from kube_actors.store.backup.padding import padding_of

if TYPE_CHECKING:
    from kube_actors.store.backup.directories import (
        NotAMember,
        prepare_rebuild,
        restore_directories,
    )
    from kube_actors.store.backup.salvage import salvage_snapshot
    from kube_actors.store.backup.snapshot_file import (
        SAVED_PATTERN,
        SavedSnapshot,
        bump_to_clock,
        decode_saved,
        disks_from_snapshot,
        encode_saved,
        may_be_behind,
    )
else:
    __getattr__, __dir__ = lazy_exports(
        __name__,
        {
            "kube_actors.store.backup.directories": [
                "NotAMember",
                "prepare_rebuild",
                "restore_directories",
            ],
            "kube_actors.store.backup.salvage": ["salvage_snapshot"],
            "kube_actors.store.backup.snapshot_file": [
                "SAVED_PATTERN",
                "SavedSnapshot",
                "bump_to_clock",
                "decode_saved",
                "disks_from_snapshot",
                "encode_saved",
                "may_be_behind",
            ],
        },
    )

__all__ = [
    "SAVED_PATTERN",
    "may_be_behind",
    "salvage_snapshot",
    "NotAMember",
    "SavedSnapshot",
    "bump_to_clock",
    "decode_saved",
    "disks_from_snapshot",
    "encode_saved",
    "padding_of",
    "prepare_rebuild",
    "restore_directories",
]
