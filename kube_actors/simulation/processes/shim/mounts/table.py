"""The mount table: it maps the paths that the guest uses to those of the machine."""

from __future__ import annotations

import errno
import fcntl
import os
import posix
import stat
import sys
from typing import Any, NamedTuple

_LINKS_MAX = 40
_F_GETPATH = 50


class Mount(NamedTuple):
    """``source`` appears at ``path``.

    ``kind`` is "host" for the machine's own files, "private" for the simulation's, "journaled" if
    the host also follows changes, and "stream" if it needs each write at once. ``number``
    identifies the mount to the host.
    """

    path: str
    source: str
    read_only: bool
    kind: str
    number: int = -1


class Place(NamedTuple):
    """A file's mount and its path inside it, which is empty or starts with a slash."""

    mount: Mount
    rest: str

    @property
    def source(self) -> str:
        """The file's path on the machine."""
        return self.mount.source + self.rest or "/"


def file_type(path: str) -> int:
    """Return the type bits of a path of the machine, or 0 if it does not exist."""
    try:
        return stat.S_IFMT(posix.stat(path).st_mode)
    except OSError:
        return 0


def make_mount_point(path: str, is_directory: bool) -> None:
    """Create an empty directory or file, and its parents, unless it exists."""
    if not file_type(path):
        make_mount_point(os.path.dirname(path), True)
        if is_directory:
            posix.mkdir(path)
        else:
            posix.close(posix.open(path, os.O_CREAT | os.O_WRONLY, 0o644))


class Table:
    """Mounts by path; the root's path is "". ``entered`` is true inside the mount namespace."""

    def __init__(self) -> None:
        self.mounts: dict[str, Mount] = {}
        self.entered = False
        self.libraries: tuple[str, ...] = ()
        """Directories without mounts, which need no lookup."""

    def add(self, mount: Mount, layer: str) -> None:
        """Add a mount. Parent directories that the machine lacks are created below ``layer``."""
        path = self.resolve(mount.path)
        place = self.locate(path)
        if place.mount.kind == "host":
            top = path
            while not file_type(self.locate(os.path.dirname(top)).source):
                top = os.path.dirname(top)
            if top != path:
                self.mounts[top] = Mount(top, layer + top, False, "private")
                place = self.locate(path)
        if place.mount.kind != "host":
            make_mount_point(place.source, file_type(mount.source) == stat.S_IFDIR)
        self.mounts[path] = mount._replace(path=path)

    def locate(self, path: str) -> Place:
        """Return the place of an absolute path that has no symbolic links."""
        top = path
        while top not in self.mounts:
            top = top.rpartition("/")[0]
        return Place(self.mounts[top], path[len(top) :])

    def resolve(self, path: str, follow: bool = True) -> str:
        """Resolve an absolute path's symbolic links, the last one only if ``follow`` is set."""
        resolved, links = "", 0
        names = [name for name in reversed(path.split("/")) if name]
        while names:
            name = names.pop()
            if name == "..":
                resolved = resolved.rpartition("/")[0]
            elif name not in ("", "."):
                target = self._link(f"{resolved}/{name}") if names or follow else ""
                if not target:
                    resolved += "/" + name
                    continue
                links += 1
                if links > _LINKS_MAX:
                    raise OSError(errno.ELOOP, os.strerror(errno.ELOOP), path)
                resolved = "" if target.startswith("/") else resolved
                names += reversed(target.split("/"))
        return resolved

    def _link(self, path: str) -> str:
        try:
            return posix.readlink(self.real(self.locate(path)))
        except OSError:
            return ""

    def real(self, place: Place) -> str:
        """Return the path by which the kernel finds a place."""
        return (place.mount.path + place.rest or "/") if self.entered else place.source

    def shown(self, real: str) -> str:
        """Return the guest's name for a path that the kernel has reported."""
        if self.entered:
            return real
        above = [m for m in self.mounts.values() if f"{real}/".startswith(m.source + "/")]
        if not above:
            return real
        mount = max(above, key=lambda mount: (len(mount.source), not mount.read_only))
        return mount.path + real[len(mount.source) :] or "/"

    def find(self, path: Any, dir_fd: int | None = None, follow: bool = True) -> Place | None:
        """Return the place of a path or descriptor; None if the kernel needs no help with it."""
        if not self.mounts:
            return None
        try:
            if isinstance(path, int):
                name = self.shown(_path_of(path))
                place = self.locate(name) if name.startswith("/") else None
                if place and name.endswith(" (deleted)") and place.mount.kind == "journaled":
                    return self._search(Place(place.mount, ""), posix.fstat(path).st_ino)
                return place
            name = os.fsdecode(path)
            if not name or (name.startswith(self.libraries) and ".." not in name):
                return None
            if not name.startswith("/"):
                start = posix.getcwd() if dir_fd is None else _path_of(dir_fd)
                name = f"{self.shown(start)}/{name}"
        except (TypeError, OSError):
            return None
        return self.locate(self.resolve(name, follow))

    def _search(self, directory: Place, inode: int) -> Place | None:
        """Find another hard link of a file that has lost the name under which it was opened."""
        for entry in sorted(posix.scandir(self.real(directory)), key=lambda entry: entry.name):
            place = Place(directory.mount, f"{directory.rest}/{entry.name}")
            if entry.inode() == inode:
                return place
            if entry.is_dir(follow_symlinks=False) and (found := self._search(place, inode)):
                return found
        return None


def _path_of(descriptor: int) -> str:
    if not posix.fstat(descriptor).st_nlink:
        raise FileNotFoundError(descriptor)
    if sys.platform == "linux":
        return posix.readlink(f"/proc/self/fd/{descriptor}")
    else:  # noqa: RET505
        return os.fsdecode(fcntl.fcntl(descriptor, _F_GETPATH, bytes(1024)).partition(b"\0")[0])


table = Table()
