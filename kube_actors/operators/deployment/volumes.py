"""Reads the files that the operator has written to its volumes, to compare them between runs."""

import hashlib
import os
import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from itertools import islice
from pathlib import Path

from kube_actors.api import Object
from kube_actors.operators.record.logs import is_log_entry
from kube_actors.operators.record.record import EMPTY_FILE, LOG_FILE, mask_volatile
from kube_actors.simulation.files import PLACEHOLDER

FILES_MAX, _BYTES_MAX = 1000, 1 << 20
_READ_ONLY = {"configMap", "secret", "downwardAPI", "projected"}
_SQLITE, _JOURNALS = b"SQLite format 3\0", ("wal", "shm", "journal")
_TMP, _MOVED_TMP = re.compile(r"(?<![^\s=])/tmp(?![^/\s])"), "/tmp-volume"
_LOG_LINE = re.compile(r".{0,24}\d\d:\d\d:\d\d")


def writable_mounts(pod: Object) -> list[str]:
    """Return the absolute paths of the container's writable volume mounts, except /tmp."""
    return [path for path in _writable(pod) if path != "/tmp"]


def unseen_mounts(pod: Object, *, is_process: bool) -> list[str]:
    """Return the writable mount paths that show a host directory instead of the pod's volume."""
    return [
        path for path in _writable(pod) if path == "/tmp" or (is_process and os.path.isdir(path))
    ]


def _writable(pod: Object) -> list[str]:
    volumes = pod["spec"].get("volumes") or ()
    writable = {volume.get("name") for volume in volumes if _READ_ONLY.isdisjoint(volume)}
    return [
        os.path.normpath("/" + mount.get("mountPath", "").lstrip("/"))
        for mount in pod["spec"]["containers"][0].get("volumeMounts") or ()
        if mount.get("name") in writable and not mount.get("readOnly")
    ]


def move_shared_tmp(container: Object, containers: Sequence[Object]) -> list[str]:
    """Move a /tmp volume that holds output for another container; return a note if it moved.

    The machine's /tmp must stay visible. The volume moves only if the container's variables or
    arguments name /tmp, and these are changed to match.
    """
    mounts = [m for m in container.get("volumeMounts") or () if _TMP.match(m.get("mountPath", ""))]
    if [mount["mountPath"].rstrip("/") for mount in mounts] != ["/tmp"]:
        return []
    others = (m for c in containers if c is not container for m in c.get("volumeMounts") or ())
    variables = [
        variable
        for variable in container.get("env") or ()
        if _TMP.search(variable.get("value") or "")
        and not re.search("TE?MP(_?DIR)?$|HOME|CACHE|CERT", variable.get("name", ""))
    ]
    words = container.get("args") or []
    is_shared = any(mount.get("name") == mounts[0].get("name") for mount in others)
    if not (is_shared and (variables or any(map(_TMP.search, words)))):
        return []
    mounts[0]["mountPath"] = _MOVED_TMP
    words[:] = [_TMP.sub(_MOVED_TMP, word) for word in words]
    for variable in variables:
        variable["value"] = _TMP.sub(_MOVED_TMP, variable["value"])
    return [f"the operator's shared volume is at {_MOVED_TMP} instead of /tmp"]


def summarize(content: bytes) -> str:
    """Return the summary by which a file is compared between runs: a hash, as it may hold a secret.

    The bytes of a log or a database depend on how the state was reached, so they are not compared.
    """
    if b"\0" in content:
        return "(binary)"
    text = content.decode(errors="replace")
    if not text:
        return EMPTY_FILE
    if all(_LOG_LINE.match(line) or is_log_entry(line) for line in text.splitlines()[:2]):
        return LOG_FILE
    return _hash(mask_volatile(text).encode())


def read_volumes(root: Path, mounts: Sequence[str]) -> dict[str, str]:
    """Summarize the files below ``mounts``, except scratch files. ``root`` holds the volumes."""
    files = (file for file in _files(root, mounts) if not (_is_journal(file) or _is_scratch(file)))
    return _describe(root, files, summarize)


def _is_scratch(file: Path) -> bool:
    """Check for a temporary file, or a lock file that is empty or holds a process ID."""
    if file.suffix in (".pid", ".lock") and file.is_file():
        with suppress(OSError), file.open("rb") as stream:
            return bool(re.fullmatch(rb"\s*\d{0,10}\s*", stream.read(64)))
    return file.suffix in (".tmp", ".pyc")


def _is_journal(file: Path) -> bool:
    """Check for a temporary journal that SQLite keeps beside an existing database."""
    name, _, suffix = file.name.rpartition("-")
    database = file.parent / name
    with suppress(OSError):
        if suffix in _JOURNALS and database.is_file():
            with database.open("rb") as stream:
                return stream.read(len(_SQLITE)) in (_SQLITE, b"")  # Empty until its first commit.
    return False


def hash_volumes(root: Path, mounts: Sequence[str]) -> dict[str, str]:
    """Hash every file below ``mounts``, so the report can name changed files that it tolerated."""
    return _describe(root, _files(root, mounts), _hash, lambda size: f"{size} bytes")


def _hash(content: bytes) -> str:
    return f"#{hashlib.sha256(content).hexdigest()[:8]}"


def _describe(
    root: Path,
    files: Iterable[Path],
    small: Callable[[bytes], str],
    large: Callable[[int], str] = lambda size: "(large)",
) -> dict[str, str]:
    descriptions = {}
    for file in islice(files, FILES_MAX):
        path = f"/{file.relative_to(root).as_posix()}"
        with suppress(OSError):  # A process may remove it meanwhile.
            if file.is_symlink():
                descriptions[path] = f"-> {file.readlink()}"
            elif file.is_file():
                size = file.stat().st_size
                descriptions[path] = large(size) if size > _BYTES_MAX else small(file.read_bytes())
    return descriptions


def _files(root: Path, mounts: Sequence[str]) -> Iterator[Path]:
    for mount in mounts:
        for folder, folders, names in os.walk(root / mount.lstrip("/")):
            folders.sort()
            for name in sorted(names):
                if name != PLACEHOLDER:
                    yield Path(folder, name)
