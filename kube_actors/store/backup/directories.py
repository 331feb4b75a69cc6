"""Prepares a member's directory for a rebuild, and restores a saved snapshot into new directories.

All writes are crash-safe: an interruption leaves either the old state or the new one.
"""

from contextlib import ExitStack
from pathlib import Path

from attrs import evolve

from kube_actors.raft import ConfigState, EntryType
from kube_actors.serialization import output_directory
from kube_actors.store.backup.snapshot_file import FIRST_STATE, SavedSnapshot, restored
from kube_actors.store.config import member_address
from kube_actors.store.disk import (
    CorruptLog,
    DiskError,
    FileDisk,
    Identity,
    IdentityFile,
    NewerFormat,
    lock_directory,
    read_directory,
    reject_newer_directory,
    reject_newer_files,
    unlock_directory,
)
from kube_actors.store.state import change_of


class NotAMember(DiskError):
    """The directory is unsuitable for a rebuild or restore. The message says why."""


def prepare_rebuild(directory: Path, number: int = 0) -> int:
    """Mark a stopped member to be rebuilt from its peers at its next start.

    A damaged log is set aside now, and an intact one only when the group no longer needs it.

    Args:
        directory: The member's directory.
        number: The member's ID. With 0 it is taken from the identity file or the directory's name.

    Returns:
        The member's ID, or 0 if it is unknown; the next start then uses the configured one.

    Raises:
        DiskInUse: The member is running.
        NotAMember: The directory is not a member's, is that of another member than ``number``, or
            holds the group's only member.
        CorruptLog: The identity file is corrupt and ``number`` was not given.
        NewerFormat: A newer release wrote the files.
    """
    reject_newer_directory(directory)
    # A damaged file would otherwise hide a newer one, and both would be set aside.
    reject_newer_files(directory)
    if (directory / "masters").exists():
        # A whole data directory has a lock too.
        raise NotAMember(
            f"{directory} is a data directory: specify a member's directory inside it, "
            f"{_suggested_directory(directory)}"
        )
    if not (directory / "lock").exists():
        raise NotAMember(f"{directory} is not a store member's directory: it has no lock file")
    if setting_of(directory, "protocol"):
        raise NotAMember(
            f"{directory} belongs to a store on a protocol, which cannot replace a member: save a "
            "snapshot from the other members, and restore that"
        )
    if quorum := setting_of(directory, "quorum"):
        raise NotAMember(
            f"{directory} belongs to a store with the quorum {quorum}, whose members cannot change:"
            " save a snapshot from the other members, and restore that"
        )
    if setting_of(directory, "masters") == "1":
        raise _only_member(directory)
    lock = lock_directory(directory)
    try:
        identity_file = IdentityFile(directory)
        number = number or _member_id_of(directory, identity_file)
        identity = _checked_identity(directory, identity_file)
        _check_number(directory, identity_file, number)
        identity_file.keep(identity.marked_for_rebuild(number))
        if not identity.has_log:
            identity_file.set_aside()
    finally:
        unlock_directory(lock)
    return number


def _checked_identity(directory: Path, identity_file: IdentityFile) -> Identity:
    """Return an identity that ``has_log`` only if the log is readable. Raises NotAMember."""
    try:
        log = read_directory(directory)
        identity = identity_file.load()
    except NewerFormat:
        raise
    except CorruptLog:
        return Identity()
    config = log.snapshot.metadata.config if log.snapshot else ConfigState()
    for entry in log.entries:
        if entry.type is EntryType.CONFIG:
            config = change_of(entry)[0]
    match config.voters:
        case (voter,) if voter == identity.member or member_address(voter) == identity.place:
            raise _only_member(directory)
    return evolve(identity, begun=log.promised)


def _check_number(directory: Path, identity_file: IdentityFile, number: int) -> None:
    """Raise NotAMember if a directory is in its place, and ``number`` is another initial member.

    A higher number may be right: an outdated copy does not know the ID from a later rebuild.
    """
    try:
        identity = identity_file.load()
    except CorruptLog:
        return
    name, masters = directory.resolve().name, setting_of(directory, "masters")
    if not (name.isdecimal() and masters.isdecimal() and identity.place == f"store/{name}"):
        return
    own = identity.replacing or identity.member or int(name)
    if number not in (0, own, int(name)) and number <= int(masters):
        raise NotAMember(f"{directory} belongs to member {own}, not to member {number}")


def _only_member(directory: Path) -> NotAMember:
    return NotAMember(
        f"{directory} is the only member of its group: there is no other member to rebuild it "
        "from; restore a saved snapshot instead"
    )


def _suggested_directory(data_dir: Path) -> str:
    store_dir = data_dir / "store"
    return str(store_dir) if (store_dir / "lock").exists() else f"{store_dir}/1 or another number"


def setting_of(member: Path, name: str) -> str:
    """Read a setting of the data directory that holds a member's directory; "" if it has none."""
    for parent in member.resolve().parents[:2]:
        if (parent / "masters").is_file():
            path = parent / name
            return path.read_text(errors="replace").strip() if path.is_file() else ""
    return ""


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
        DiskError: Writing failed; no member's directory was made.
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
    # None is renamed into place before all are written.
    with ExitStack() as staging:
        for member_directory in member_directories:
            disk = FileDisk(staging.enter_context(output_directory(member_directory, private=True)))
            await disk.open()
            try:
                await disk.save_snapshot(snapshot)
                await disk.save(FIRST_STATE, ())
            finally:
                await disk.close()
    return member_directories
