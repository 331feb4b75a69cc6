"""Prepares a member's directory for a rebuild, and restores a saved snapshot into new directories.

All writes are crash-safe: an interruption leaves either the old state or the new one.
"""

from pathlib import Path

from kube_actors.store.backup.snapshot_file import FIRST_STATE, SavedSnapshot, restored
from kube_actors.store.disk import (
    DiskError,
    FileDisk,
    Identity,
    IdentityFile,
    lock_directory,
    unlock_directory,
)


class NotAMember(DiskError):
    """The directory is unsuitable for a rebuild or restore. The message says why."""


def prepare_rebuild(directory: Path, number: int = 0) -> int:
    """Move a member's log aside and mark it to be rebuilt from its peers at the next start.

    Args:
        directory: The member's directory.
        number: The member's ID. With 0 it is taken from the identity file or the directory's name.

    Returns:
        The member's ID, or 0 if it is unknown; the next start then uses the configured one.

    Raises:
        DiskInUse: The member is running.
        NotAMember: The directory is not a member's, or holds the group's only member.
        CorruptLog: The identity file is corrupt and ``number`` was not given.
    """
    if (directory / "masters").exists():
        # A whole data directory has a lock too.
        raise NotAMember(
            f"{directory} is a data directory: specify a member's directory inside it, "
            f"{_suggested_directory(directory)}"
        )
    if not (directory / "lock").exists():
        raise NotAMember(f"{directory} is not a store member's directory: it has no lock file")
    if (directory.absolute().parent.parent / "protocol").is_file():
        raise NotAMember(
            f"{directory} belongs to a store on a protocol, which cannot replace a member: save a "
            "snapshot from the other members, and restore that"
        )
    _reject_only_member(directory)
    lock = lock_directory(directory)
    try:
        identity_file = IdentityFile(directory)
        number = number or _member_id_of(directory, identity_file)
        identity_file.keep(Identity(replacing=number, rebuild=True))
        identity_file.set_aside()
    finally:
        unlock_directory(lock)
    return number


def _suggested_directory(data_dir: Path) -> str:
    store_dir = data_dir / "store"
    return str(store_dir) if (store_dir / "lock").exists() else f"{store_dir}/1 or another number"


def _reject_only_member(directory: Path) -> None:
    """Raise NotAMember if the cluster's ``masters`` file shows that this is the only member."""
    for path in (directory.parent / "masters", directory.parent.parent / "masters"):
        if path.exists() and path.read_text().strip() == "1":
            raise NotAMember(
                f"{directory} is the only member of its group: there is no other member to rebuild"
                " it from; restore a saved snapshot instead"
            )


def _member_id_of(directory: Path, identity_file: IdentityFile) -> int:
    identity = identity_file.load()
    member_id = identity.replacing or identity.member
    if member_id:
        return member_id
    return int(directory.name) if directory.name.isdecimal() else 0


async def restore_directories(
    saved: SavedSnapshot,
    directory: Path,
    members: int = 3,
    *,
    token: str = "",
    bump_revision: int = 0,
    mark_compacted: bool = False,
    alone: bool = False,
) -> list[Path]:
    """Restore a saved snapshot into member directories ``directory/1``, ``directory/2`` and so on.

    Args:
        saved: The snapshot, from ``decode_saved``.
        directory: The parent of the member directories.
        members: Size of the new group; must be odd.
        token: Makes the group's ID differ from other restores of the same snapshot.
        bump_revision: Raise the revision by this much; also discards history.
        mark_compacted: Discard all history, so that clients of the old group must list again.
        alone: Restore only one member, directly into ``directory``. It can be any of them, because
            all members start with identical files.

    Returns:
        The directories that were filled.

    Raises:
        NotAMember: A target directory is not empty.
        DiskError: Writing failed.
    """
    snapshot = restored(
        saved, members, token=token, bump_revision=bump_revision, mark_compacted=mark_compacted
    )
    member_ids = range(1, members + 1)
    member_directories = (
        [directory] if alone else [directory / str(member_id) for member_id in member_ids]
    )
    for member_directory in member_directories:
        if member_directory.exists() and any(member_directory.iterdir()):
            raise NotAMember(f"{member_directory} is not empty: restore into a new directory")
    for member_directory in member_directories:
        disk = FileDisk(member_directory)
        await disk.open()
        try:
            await disk.save_snapshot(snapshot)
            await disk.save(FIRST_STATE, ())
        finally:
            await disk.close()
    return member_directories
