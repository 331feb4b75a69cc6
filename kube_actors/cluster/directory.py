"""The cluster's data directory: the user's, protected by a lock, or a temporary one.

Two clusters in one directory would overwrite each other's logs and delete each other's pods. The
kernel holds the lock, so a killed process leaves nothing to clean up. The directory also records
settings that the stored state depends on and that a later run must not change.
"""

import os
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext, suppress
from importlib.util import find_spec
from pathlib import Path

from kube_actors.cluster.directory_owners import lent_to_pods
from kube_actors.cluster.formats import FORMAT_FILE, FORMAT_VERSION, format_problem
from kube_actors.host import has_subordinate_ids, lock_file, unlock_file
from kube_actors.serialization import (
    make_private_directory,
    output_directory,
    remove_tree,
    write_private,
)
from kube_actors.store.disk import DiskError, IdentityFile

SCRATCH = "kube-actors-"
# Other kinds of lock do not see flock, so a Python without it would sweep running clusters.
MARK = "scratch" if find_spec("fcntl") else "scratch.lock"
"""Name of the lock file in a temporary directory; persistent directories use another name."""
NODE_COUNT = "node-count"
_FIRST_RELEASE = ("block", "pki/sa.key", "nodes/*/pods/*-*-*-*-*")
"""Beside an empty lock, these show a data directory of the first release. A pod's name is a UID."""
_REPLACED = (
    *("shutdown", "quorum", "protocol", "network", "ip-version", NODE_COUNT),
    *("nodes/*/pods/*", "store/*.new", "store/*/*.new"),
)
"""What a cluster replaces or deletes in its data directory, whatever it holds."""


class DataDirectoryError(OSError):
    """The directory cannot be used; the message says why and what to do."""


class DataDirectoryInUse(DataDirectoryError):
    """Another running cluster holds the directory."""


@contextmanager
def cluster_directory(data_dir: Path | None) -> Iterator[Path]:
    """Lock and yield the data directory, or a temporary one that is removed afterwards.

    Raises DataDirectoryError if another cluster holds it, its format is newer, or it is unusable.
    """
    if data_dir is None:
        scratch = Path(tempfile.mkdtemp(prefix=SCRATCH))
        held, owner = _hold_scratch(scratch), os.getpid()
        try:
            yield scratch
        finally:
            # Unlocked first, because Windows removes no open file.
            unlock_file(held)
            if os.getpid() == owner:
                remove_tree(scratch)
        return
    if problem := format_problem(data_dir) or _foreign_files(data_dir):
        raise DataDirectoryError(problem)
    lock = _hold(data_dir)
    try:
        if read_stored_number(data_dir, FORMAT_FILE) != FORMAT_VERSION:
            store_number(data_dir, FORMAT_FILE, FORMAT_VERSION)
        with lent_to_pods(data_dir / "nodes") if has_subordinate_ids() else nullcontext():
            yield data_dir
    finally:
        unlock_file(lock)


@contextmanager
def restoring_store(data_dir: Path, masters: int) -> Iterator[Path]:
    """Yield a directory that becomes the store of ``data_dir`` if the block succeeds.

    Raises OSError, also if there is a store already or a cluster runs there.
    """
    store = data_dir / "store"
    if problem := _inside_a_store(data_dir):
        raise DataDirectoryError(f"{problem}: restore into a new directory")
    if store.exists() and any(store.iterdir()):
        raise DataDirectoryError(f"{store} is not empty: restore into a new directory")
    if data_dir.exists() and any(data_dir.iterdir()):
        with cluster_directory(data_dir), output_directory(store, private=True) as staged:
            yield staged
            record_master_count(data_dir, masters)
    else:
        with output_directory(data_dir, private=True, last=store.name) as staged:
            record_master_count(staged, masters)
            yield staged / store.name


def _inside_a_store(directory: Path) -> str:
    """Say which store a directory is a part of; empty if there is none."""
    if any(directory.glob("log-*.seg")):
        return f"{directory} is a member's directory"
    resolved = directory.resolve()
    store = resolved.parent if resolved.name.isdecimal() else resolved
    if store.name == "store" and (store.parent / "masters").is_file():
        return f"{directory} is part of the store of {store.parent}"
    return ""


def _foreign_files(directory: Path) -> str:
    """Say what a first start in this directory would destroy or hide; empty if nothing."""
    if _is_data_directory(directory):
        return ""
    with suppress(OSError):  # Opening the directory reports it.
        if problem := _inside_a_store(directory):
            return f"{problem}: give the data directory itself"
        for pattern in _REPLACED:
            for path in directory.glob(pattern):
                return f"a cluster would delete {path}: move it, or choose another data directory"
    return ""


def _is_data_directory(directory: Path) -> bool:
    """Check for what a start or a restore leaves; in the first release, a lock beside our files."""
    for name in (FORMAT_FILE, "masters"):
        with suppress(OSError):
            if read_stored_number(directory, name) is not None:
                return True
    has_lock = os.path.isfile(directory / "lock") and not os.path.getsize(directory / "lock")
    return has_lock and any(any(directory.glob(pattern)) for pattern in _FIRST_RELEASE)


def sweep_scratch() -> None:
    """Remove the temporary directories that killed processes left behind."""
    for lock in sorted(Path(tempfile.gettempdir()).glob(f"{SCRATCH}*/{MARK}")):
        # An error means that it is another user's, was just removed, or that its process lives.
        with suppress(OSError):
            if not hasattr(os, "geteuid") or lock.lstat().st_uid == os.geteuid():
                unlock_file(lock_file(lock, getattr(os, "O_NOFOLLOW", 0)))
                if lock.is_file() and lock.read_bytes() == _mark_of(lock.parent):
                    remove_tree(lock.parent)


def _mark_of(scratch: Path) -> bytes:
    """Return the content of the lock file. It has the name, so that a user's copy is kept."""
    return b"temporary directory " + os.fsencode(scratch.name)


def _hold_scratch(scratch: Path) -> int:
    """Lock a new temporary directory, so that ``sweep_scratch`` leaves it alone."""
    new = scratch / f"{MARK}.new"
    with suppress(OSError):  # A cluster in memory starts on a full disk too.
        write_private(new, _mark_of(scratch))
    held = lock_file(new)
    try:
        new.rename(scratch / MARK)
    except PermissionError:
        # Windows renames no open file.
        unlock_file(held)
        return lock_file(scratch / MARK)
    return held


def read_stored_number(directory: Path | None, name: str) -> int | None:
    """Read an integer setting that an earlier run saved as the file ``name`` in the data directory.

    Returns None if there is no such file. Raises DataDirectoryError if the file is damaged.
    """
    path = (directory or Path()) / name
    if directory is None or not path.exists():
        return None
    try:
        return int(path.read_text())
    except (OSError, ValueError) as error:
        raise DataDirectoryError(
            f"{path} does not hold a number ({error}): restore its content, or start with an "
            "empty directory"
        ) from error


def store_number(directory: Path | None, name: str, number: int) -> None:
    """Save an integer setting for later runs, atomically, as the file ``name`` in ``directory``."""
    if directory is not None:
        write_private(directory / name, f"{number}\n".encode())


def forget_number(directory: Path, name: str) -> None:
    """Delete a setting that ``store_number`` saved."""
    (directory / name).unlink()


def stored_master_count(directory: Path | None) -> int | None:
    """Return the number of masters that a data directory was made for; None if it is new.

    Without the file ``masters``, as in a copy of the store alone, the members' files tell.
    """
    if directory is None or (directory / "masters").exists():
        return read_stored_number(directory, "masters")
    count = 0
    for member in {log.parent for log in directory.glob("store/[1-5]/log-*.seg")}:
        count = max(count, int(member.name))
        with suppress(DiskError):
            count = max(count, len(IdentityFile(member).load().founders))
    return count + (count % 2 == 0) if count else None


def record_master_count(
    directory: Path | None, masters: int, quorum: str = "majority", protocol: str = ""
) -> None:
    """Record the number of voting masters, their quorum system and their protocol, for good.

    Fewer masters or other quorums could acknowledge writes that a later leader never sees. Raises
    DataDirectoryError.
    """
    if directory is None:
        return
    kept, path = stored_master_count(directory), directory / "quorum"
    _record_protocol(
        directory, protocol, is_new=kept is None and not (directory / "store").exists()
    )
    if kept not in (None, masters):
        raise DataDirectoryError(
            f"{directory} holds a cluster of {kept} masters, not {masters}: start it with {kept}"
        )
    if not (directory / "masters").exists():
        if quorum != "majority":
            write_private(path, f"{quorum}\n".encode())
        store_number(directory, "masters", masters)
    check_quorum(directory, quorum)


def check_quorum(directory: Path, quorum: str) -> None:
    """Raise DataDirectoryError if a directory that was used before has another quorum system."""
    path = directory / "quorum"
    used = path.read_text(errors="replace").strip() if path.exists() else "majority"
    if used != quorum:
        raise DataDirectoryError(
            f"{directory} holds a store with the quorum {used}, not {quorum}: start it with "
            f"`--raft quorum={used}`, because another could lose acknowledged writes"
        )


def _record_protocol(directory: Path, protocol: str, *, is_new: bool) -> None:
    """Raise DataDirectoryError if the store has another protocol; "" is the default store."""
    path = directory / "protocol"
    if is_new and protocol:
        write_private(path, f"{protocol}\n".encode())
    used = path.read_bytes().decode(errors="replace").strip() if path.exists() else ""
    if used != protocol:
        held, requested = (
            f"a store on {name}" if name else "the default store" for name in (used, protocol)
        )
        remedy = "with that protocol" if used else "without a protocol"
        raise DataDirectoryError(
            f"{directory} holds {held}, not {requested}: "
            f"start it {remedy}, or use an empty directory"
        )


def check_not_in_rebuild(member: Path) -> None:
    """Raise DataDirectoryInUse if a running cluster is rebuilding the member in this directory.

    Such a member does not hold the lock of its own directory until it has a log again.
    """
    try:
        identity = IdentityFile(member).load()
    except DiskError:
        return
    if identity.rebuild or identity.replacing or (identity.member and not identity.begun):
        for parent in member.resolve().parents[:2]:
            if (parent / FORMAT_FILE).is_file() and (parent / "lock").is_file():
                unlock_file(_hold(parent))


def _hold(directory: Path) -> int:
    try:
        make_private_directory(directory)
        return lock_file(directory / "lock")
    except BlockingIOError:
        raise DataDirectoryInUse(
            f"{directory} is in use by another running cluster: stop that one first"
        ) from None
    except OSError as error:
        raise DataDirectoryError(
            f"cannot use {directory} as data directory ({error.strerror}): it must be one that "
            "can be written to; choose another --data-dir, or fix this one"
        ) from error
