"""A cluster's entries in a kubeconfig file that other programs may use too.

Each change reads, merges and replaces the file while it holds ``FILE.lock``, as kubectl and kind
do. Like theirs, it keeps every field but no comment.
"""

import _socket
import errno
import ipaddress
import logging
import os
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from urllib.parse import urlsplit

from kube_actors.cluster.kubeconfig.merge import (
    STOPPED,
    Config,
    displaced,
    has_settings,
    is_in_use,
    is_listed,
    merged,
    restored,
    switched,
    with_alias,
    with_free_names,
    with_settings,
    without,
    without_outdated_alias,
    without_renamed_admin,
)
from kube_actors.cluster.kubeconfig.other_files import (
    is_listed_with_others,
    is_user_nearby,
    names_elsewhere,
    reject_list,
)
from kube_actors.host import lock_file, unlock_file
from kube_actors.serialization import (
    ANY_FILE,
    FileKind,
    OutputError,
    check_output,
    expand_home,
    is_stream,
    make_private_directory,
    read_document,
    write_output,
)

logger = logging.getLogger(__name__)

_FIELDS = {"apiVersion", "kind", "clusters", "users", "contexts", "current-context", "preferences"}
_BLANK = FileKind("a kubeconfig", rb"\s*(---|null)\s*\Z")
_LOCK_MARK = b"kube-actors\n"
_LOCK_ATTEMPTS = 100
_LOCK_RETRY_S = 0.05


def check_kubeconfig(path: Path) -> None:
    """Raise OutputError now if a cluster could not be added to this file later."""
    reject_list(path)
    check_output(path, ANY_FILE)
    _read(expand_home(path))


def has_one_cluster(path: Path) -> bool:
    """Check whether a kubeconfig file has exactly one cluster. Raises OutputError."""
    return len(_read(path).get("clusters") or ()) == 1


def write_kubeconfig(path: Path, kubeconfig: Config, *, is_default: bool = False) -> Path:
    """Merge a kubeconfig into a file that only its owner can read. Raises OSError.

    ``is_default`` means that a command chose the file, not its user. The cluster's user is then
    called ``admin``, unless the user's own kubeconfigs have that name.
    """
    path = expand_home(path)
    _add(path, kubeconfig, is_permanent=True, is_default=is_default)
    return path


@contextmanager
def in_kubeconfig(
    path: Path, kubeconfig: Config, *, switch_back: bool = False, is_default: bool = False
) -> Iterator[Path]:
    """Merge a cluster into a file, and afterwards remove it if the file has other clusters.

    The current context then names no cluster, so that a client that still runs reaches no other.
    ``switch_back`` restores the earlier context instead, and never switches away from a running
    cluster of ours. A stopped cluster whose name it took gets its entries back, and entries that
    the cluster had before stay. ``is_default`` is as in ``write_kubeconfig``. Raises OSError, but
    only on entry.
    """
    path = expand_home(path)
    absolute, process = path.absolute(), os.getpid()
    added, before = _add(path, kubeconfig, yields=switch_back, is_default=is_default)
    try:
        yield path
    finally:
        try:
            if os.getpid() == process:
                _remove(absolute, added, before, switch_back)
        except OSError as error:
            logger.warning("the stopped cluster stays in a kubeconfig: %s", error)


def _add(
    path: Path,
    kubeconfig: Config,
    *,
    is_default: bool,
    yields: bool = False,
    is_permanent: bool = False,
) -> tuple[Config, Config]:
    """Return the entries under the names that they got, and the file's earlier content."""
    reject_list(path)
    check_output(path, ANY_FILE)
    elsewhere = names_elsewhere(path)
    with _locked(path):
        old = _read(path)
        added = with_free_names(kubeconfig, old, _is_stopped, elsewhere, is_default)
        added = with_alias(
            added, old, lambda user: user in elsewhere.users or is_user_nearby(path, user)
        )
        if is_listed(old, added):
            added = with_settings(added, old)
        if yields and is_in_use(old, _is_stopped):
            added = added | {"current-context": ""}
        try:
            new = without_outdated_alias(merged(old, added), old, added)
        except ValueError as error:
            raise OutputError(errno.EEXIST, str(error), str(path)) from None
        if is_permanent and has_settings(earlier := displaced(old, added)):
            new = restored(new, earlier)
        if is_permanent:
            new = without_renamed_admin(new, old, added)
        _write(path, new)
    return added, old


def _remove(path: Path, added: Config, before: Config, switch_back: bool) -> None:
    if not path.is_file():
        return
    with _locked(path):
        old = _read(path)
        current, earlier = before.get("current-context") or "", displaced(before, added)
        if is_listed(before, added):
            new = switched(old, added, current) if switch_back else old
        else:
            # The context of a displaced cluster leads to no running one.
            is_kept = switch_back or (earlier and current == added.get("current-context"))
            new = without(old, added, current if is_kept else STOPPED, earlier)
            # A file's only cluster stays in it, but must not hide another file's current context.
            if switch_back and is_listed_with_others(path):
                new = switched(new, added, current)
        if new != old:
            _write(path, new)


def _read(path: Path) -> Config:
    if is_stream(path) or not path.exists():
        return {}
    from kube_actors.client.kubeconfig import merge_files

    try:
        merge_files([path])
        config: Config | None = read_document(path).value
        if config and not config.get("kind") and not config.keys() <= _FIELDS:
            raise ValueError("it exists and is not a kubeconfig")
    except ValueError as error:
        problem = str(error).removeprefix(str(path)).lstrip(",: ")
        advice = "correct or remove it, or choose another path"
        raise OutputError(errno.EEXIST, f"{problem}; {advice}", str(path)) from None
    if config is None:
        check_output(path, _BLANK)
    return config or {}


def _write(path: Path, config: Config) -> None:
    from kube_actors.api.manifest import dump_yaml

    write_output(path, dump_yaml(config), ANY_FILE, private=True)


def _is_stopped(server: str) -> bool:
    """Check that a URL's address is this machine's, and that its port is free. Sends nothing."""
    try:
        url = urlsplit(server)
        if url.scheme == "http":  # It was on virtual time.
            return True
        address = ipaddress.ip_address((url.hostname or "").replace("localhost", "127.0.0.1"))
        # On virtual time, socket.socket is simulated.
        probe = _socket.socket(_socket.AF_INET6 if address.version == 6 else _socket.AF_INET)
        try:
            if os.name != "nt":  # There the option permits sharing a port with its listener.
                probe.setsockopt(_socket.SOL_SOCKET, _socket.SO_REUSEADDR, 1)
            probe.bind((str(address), 443 if url.port is None else url.port))
        finally:
            probe.close()
    except OSError, ValueError:
        return False
    return True


@contextmanager
def _locked(path: Path) -> Iterator[None]:
    """Hold the locks of a link and of its target: kubectl locks the name that it was given."""
    names = {os.path.realpath(path), os.path.join(os.path.realpath(path.parent), path.name)}
    with ExitStack() as stack:
        if not is_stream(path):
            for lock in sorted(Path(f"{name}.lock") for name in names):
                try:
                    make_private_directory(lock.parent)
                    if os.access(lock.parent, os.W_OK):
                        descriptor = _acquire(lock)
                        stack.callback(_release, lock, descriptor)
                        os.write(descriptor, _LOCK_MARK)
                except OSError as error:
                    raise OutputError(error.errno, error.strerror, str(path)) from error
        yield


def _acquire(lock: Path) -> int:
    """Create the lock file, or take over one that a killed process of ours has left."""
    for _ in range(_LOCK_ATTEMPTS):
        with suppress(FileExistsError):
            return _create(lock)
        with suppress(OSError):
            if lock.read_bytes() == _LOCK_MARK:
                descriptor = lock_file(lock, 0)
                status = os.fstat(descriptor)
                if status.st_nlink and status.st_size:  # Else it was released meanwhile.
                    return descriptor
                unlock_file(descriptor)
        time.sleep(_LOCK_RETRY_S)
    raise OSError(errno.EBUSY, f"it is locked; if no program is changing it, remove {lock}")


def _create(lock: Path) -> int:
    lock.touch(0o600, exist_ok=False)
    while True:
        try:
            return lock_file(lock, 0)
        except BlockingIOError:  # Another process is checking whether it was left behind.
            time.sleep(_LOCK_RETRY_S)
        except OSError:  # Without the kernel's locks, nobody can take it over either.
            return os.open(lock, os.O_WRONLY)


def _release(lock: Path, descriptor: int) -> None:
    with suppress(OSError):
        os.ftruncate(descriptor, 0)  # Without its mark, nobody takes it over.
    unlock_file(descriptor)
    lock.unlink(missing_ok=True)
