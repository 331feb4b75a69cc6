"""The cluster's data directory: the user's, protected by a lock, or a temporary one.

Two clusters in one directory would overwrite each other's logs and delete each other's pods. The
kernel holds the lock, so a killed process leaves nothing to clean up. The directory also records
settings that the stored state depends on and that a later run must not change.
"""

import os
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from importlib.util import find_spec
from pathlib import Path

from kube_actors.cluster.formats import FORMAT_FILE, FORMAT_VERSION, format_problem
from kube_actors.host import lock_file, unlock_file
from kube_actors.serialization import (
    make_private_directory,
    output_directory,
    remove_tree,
    write_private,
)

SCRATCH = "kube-actors-"
# Other kinds of lock do not see flock, so a Python without it would sweep running clusters.
MARK = "scratch" if find_spec("fcntl") else "scratch.lock"
"""Name of the lock file in a temporary directory; persistent directories use another name."""
_REPLACED = (
    *("shutdown", "quorum", "protocol", "network", "ip-version"),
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
        yield data_dir
    finally:
        unlock_file(lock)


@contextmanager
def restoring_store(data_dir: Path, masters: int) -> Iterator[Path]:
    """Yield a directory that becomes the store of ``data_dir`` if the block succeeds.

    Raises OSError, also if there is a store already or a cluster runs there.
    """
    store = data_dir / "store"
    if any(data_dir.glob("log-*.seg")):
        raise DataDirectoryError(f"{data_dir} is a member's directory: restore into a new one")
    resolved = data_dir.resolve()
    outer_store = resolved.parent if resolved.name.isdecimal() else resolved
    if outer_store.name == "store" and (outer_store.parent / "masters").is_file():
        raise DataDirectoryError(
            f"{data_dir} is part of the store of {outer_store.parent}: restore into a new directory"
        )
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


def _foreign_files(directory: Path) -> str:
    """Name a file that a first start in this directory would destroy; empty if there is none."""
    if _is_data_directory(directory):
        return ""
    with suppress(OSError):  # Opening the directory reports it.
        for pattern in _REPLACED:
            for path in directory.glob(pattern):
                return f"a cluster would delete {path}: move it, or choose another data directory"
    return ""


def _is_data_directory(directory: Path) -> bool:
    """Check for what a start or a restore leaves; in the first release, that is an empty lock."""
    for name in (FORMAT_FILE, "masters"):
        with suppress(OSError):
            if read_stored_number(directory, name) is not None:
                return True
    return os.path.isfile(directory / "lock") and not os.path.getsize(directory / "lock")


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


def record_master_count(
    directory: Path | None, masters: int, quorum: str = "majority", protocol: str = ""
) -> None:
    """Record the number of voting masters, their quorum system and their protocol, for good.

    Fewer masters or other quorums could acknowledge writes that a later leader never sees. Raises
    DataDirectoryError.
    """
    if directory is None:
        return
    kept, path = read_stored_number(directory, "masters"), directory / "quorum"
    _record_protocol(
        directory, protocol, is_new=kept is None and not (directory / "store").exists()
    )
    if kept is None:
        if quorum != "majority":
            write_private(path, f"{quorum}\n".encode())
        store_number(directory, "masters", masters)
    elif kept != masters:
        raise DataDirectoryError(
            f"{directory} holds a cluster of {kept} masters, not {masters}: start it with {kept}"
        )
    used = path.read_text(errors="replace").strip() if path.exists() else "majority"
    if used != quorum:
        raise DataDirectoryError(
            f"{directory} holds a store with the quorum {used}, not {quorum}: start it with "
            f"`up --raft quorum={used}`, because another could lose acknowledged writes"
        )


def _record_protocol(directory: Path, protocol: str, *, is_new: bool) -> None:
    """Raise DataDirectoryError if the store has another protocol; "" is the default store."""
    path = directory / "protocol"
    if is_new and protocol:
        write_private(path, f"{protocol}\n".encode())
    used = path.read_bytes().decode(errors="replace").strip() if path.exists() else ""
    if used != protocol:
        held, asked = (
            f"a store on {name}" if name else "the default store" for name in (used, protocol)
        )
        remedy = "with that protocol" if used else "without a protocol"
        raise DataDirectoryError(
            f"{directory} holds {held}, not {asked}: start it {remedy}, or use an empty directory"
        )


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
