"""Runs seeded random file operations on a real directory, and records each in the model."""

import ctypes
import errno
import fcntl
import mmap
import os
import stat
import struct
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from random import Random
from typing import NamedTuple

from tests.simulation.files.fuse.model import Attributes, Found, Inode, Model

_NAMES = (*"abcdef", "ab", " -\n*", "é\udcff", "n" * 255, "n" * 256)
_USERS = (0, 1000, 1001)
_MODES = (0o777, 0o777, 0o666, 0o755, 0o640, 0o2777, 0o1777, 0o6777, 0o2666, 0)
_FLAGS = {
    os.O_CREAT: 0.7,
    os.O_EXCL: 0.1,
    os.O_TRUNC: 0.15,
    os.O_APPEND: 0.2,
    os.O_SYNC: 0.04,
    os.O_DSYNC: 0.04,
    os.O_DIRECT: 0.1,
    os.O_NOFOLLOW: 0.1,
}
OPERATIONS = {
    "open": 12,
    "write": 20,
    "rename": 8,
    "read": 5,
    "unlink": 4,
    "mkdir": 3,
    "link": 3,
    "ftruncate": 2,
    "fallocate": 3,
    "mmap": 3,
    "rmdir": 2,
    "close": 2,
    "fstat": 3,
    "lock": 3,
    **dict.fromkeys(("symlink", "mkfifo", "truncate", "chmod", "chown", "utime", "listdir"), 1),
    "xattr": 2,
    "lstat": 1,
    "hold": 2,
}
"""The weight of each operation. That of fsync depends on the seed."""
_PAGE = 4096
_KEEP_SIZE, _PUNCH_HOLE, _ZERO_RANGE = 1, 2, 16
_libc = ctypes.CDLL(None, use_errno=True)


class _Open(NamedTuple):
    descriptor: int
    flags: int
    inode: Inode


def attributes_of(target: int | str) -> Attributes:
    follows = isinstance(target, int)
    status = os.stat(target, follow_symlinks=follows)
    extended = tuple(
        (name, os.getxattr(target, name, follow_symlinks=follows))
        for name in sorted(os.listxattr(target, follow_symlinks=follows))
    )
    return Attributes(status.st_mode, status.st_uid, status.st_gid, extended)


def read_tree(root: Path) -> dict[str, Found]:
    paths = [""]
    for directory, folders, files in os.walk(root):
        paths += [f"{directory}/{name}".removeprefix(str(root)) for name in (*folders, *files)]
    tree, first_paths = {}, {}
    for path in sorted(paths):
        file, content = Path(f"{root}{path}"), b""
        status = file.lstat()
        if stat.S_ISREG(status.st_mode):
            content = file.read_bytes()
        elif stat.S_ISLNK(status.st_mode):
            content = os.fsencode(os.readlink(file))
        links = 1 if stat.S_ISDIR(status.st_mode) else status.st_nlink
        first_path = first_paths.setdefault(status.st_ino, path)
        tree[path] = Found(attributes_of(str(file)), content, first_path, links)
    return tree


def _summary(status: os.stat_result) -> tuple:
    size = None if stat.S_ISDIR(status.st_mode) else status.st_size
    return oct(status.st_mode), status.st_nlink, status.st_uid, status.st_gid, size


class Operations:
    """Each ``_do_`` method is an operation. No path or link leads out of ``root``.

    Attributes:
        log: Each operation's name, user, arguments, and result or errno.
    """

    def __init__(self, root: Path, seed: int) -> None:
        self._root, self._random = str(root), Random(seed)
        self.model, self.log = Model(attributes_of(self._root)), []
        self._opens: list[_Open] = []
        self._user = 0
        self._other_users = self._random.choice((0, 0.3))
        self._weights = {**OPERATIONS, "fsync": self._random.choice((1, 4, 12))}

    def run(self, count: int) -> None:
        for _ in range(count):
            name = self._random.choices(list(self._weights), list(self._weights.values()))[0]
            is_other = self._random.random() < self._other_users
            self._user = self._random.choice(_USERS) if is_other else 0
            self.log.append([name, self._user])
            try:
                self._note(getattr(self, f"_do_{name}")())
            except OSError as error:
                self._note(errno.errorcode[error.errno])

    def close(self) -> None:
        while self._opens:
            try:
                os.close(self._opens.pop().descriptor)
            except OSError as error:  # After a power cut.
                assert error.errno in (errno.ENOTCONN, errno.ECONNABORTED)  # noqa: PT017

    def _note(self, value):
        self.log[-1].append(value)
        return value

    def _pick(self, *choices):
        return self._note(self._random.choice(choices))

    def _number(self) -> int:
        return self._note(self._random.randrange(self._random.choice((20, 2000, 3 * _PAGE))))

    @contextmanager
    def _as_user(self) -> Iterator[None]:
        os.setegid(self._user)
        os.seteuid(self._user)
        try:
            yield
        finally:
            os.seteuid(0)
            os.setegid(0)

    def _call(self, function, *arguments, **options):
        with self._as_user():
            return function(*arguments, **options)

    def _path(self, existing: float = 0.9, kind: int = 0) -> str:
        """Choose a path, with that probability of a file that exists."""
        names, random = self.model.names, self._random
        paths = sorted(path for path, inode in names.items() if path and kind in (0, inode.kind))
        if paths and random.random() < existing:
            return self._root + self._pick(*paths)
        kinds = (stat.S_IFDIR,) if random.random() < 0.9 else (stat.S_IFLNK, stat.S_IFREG)
        parents = sorted(path for path, inode in names.items() if inode.kind in kinds) or [""]
        return f"{self._root}{self._pick(*parents)}/{self._pick(*_NAMES)}"

    def _name(self, path: str, follows: bool = False) -> str:
        """Return the model's name for a path, which may lead through symbolic links."""
        parent, name = os.path.split(path)
        resolved = os.path.realpath(path) if follows else f"{os.path.realpath(parent)}/{name}"
        return resolved.removeprefix(self._root)

    def _file(self, *kinds: int) -> _Open:
        kinds = kinds or (stat.S_IFREG,)
        files = [file for file in self._opens if file.inode.kind in kinds]
        if not files:
            raise OSError(errno.EBADF, "no such file is open")
        file = files[self._pick(*range(len(files)))]
        self._note(oct(file.flags))
        return file

    def _observe(self, inode: Inode, target: int | str) -> None:
        """Tell the model a file's attributes, whose rules the comparison with ext4 checks."""
        inode.attributes.append(self._note(attributes_of(target)))

    def _changed(self, path: str, follows: bool = True) -> Inode:
        name = self._name(path, follows)
        self._observe(self.model.names[name], self._root + name)
        return self.model.names[name]

    def _created(self, path: str, content: bytes = b"") -> None:
        self.model.create(self._name(path), self._note(attributes_of(path)), content)

    # Open files

    def _do_open(self) -> None:
        path = self._path(0.4, self._random.choice((0, stat.S_IFREG, stat.S_IFREG)))
        flags = self._pick(*[os.O_RDWR] * 6, os.O_WRONLY, os.O_RDONLY) | os.O_NONBLOCK
        for flag, probability in _FLAGS.items():
            flags |= flag if self._random.random() < probability else 0
        self._note(oct(flags))
        descriptor = self._call(os.open, path, flags, self._pick(*_MODES))
        if (name := self._name(path, follows=True)) not in self.model.names:
            self._created(self._root + name)
        inode = self._changed(path)
        if flags & os.O_TRUNC and inode.kind == stat.S_IFREG:
            inode.truncate(0)
        self._opens.append(_Open(descriptor, flags, inode))

    def _do_hold(self) -> None:
        """Open a file of any kind, so that it may be removed while it is in use."""
        path = self._path()
        descriptor = os.open(path, os.O_RDONLY | os.O_NONBLOCK)
        inode = self.model.names[self._name(path, follows=True)]
        self._opens.append(_Open(descriptor, os.O_RDONLY, inode))

    def _do_close(self) -> None:
        file = self._file(stat.S_IFREG, stat.S_IFDIR, stat.S_IFIFO)
        self._opens.remove(file)
        os.close(file.descriptor)

    def _range(self, file: _Open) -> tuple[int, int]:
        if file.flags & os.O_DIRECT:
            return self._pick(0, _PAGE, 2 * _PAGE), self._pick(_PAGE, 2 * _PAGE)
        return self._number(), self._number() + 1

    def _do_write(self) -> int:
        descriptor, flags, inode = file = self._file()
        offset, length = self._range(file)
        if flags & os.O_APPEND:
            offset = len(inode.contents[-1])
            if flags & os.O_DIRECT and offset % _PAGE:  # Only ext4 demands the alignment.
                return 0
        with mmap.mmap(-1, length) as aligned:
            aligned[:] = data = self._random.randbytes(length)
            os.lseek(descriptor, 0 if flags & os.O_APPEND else offset, os.SEEK_SET)
            written = self._call(os.write, descriptor, aligned)
        inode.write(offset, data[:written])
        self._observe(inode, descriptor)
        if flags & os.O_DSYNC:  # O_SYNC includes this bit.
            self.model.sync_range(inode, offset, written)
        return os.lseek(descriptor, 0, os.SEEK_CUR)

    def _do_read(self) -> int:
        file = self._file()
        offset, length = self._range(file)
        with mmap.mmap(-1, length) as aligned:
            count = os.preadv(file.descriptor, [aligned], offset)
            assert aligned[:count] == file.inode.contents[-1][offset : offset + length]
        return count

    def _do_ftruncate(self) -> None:
        file, size = self._file(), self._number()
        self._call(os.ftruncate, file.descriptor, size)
        file.inode.truncate(size)
        self._observe(file.inode, file.descriptor)

    def _do_fallocate(self) -> None:
        descriptor, _, inode = self._file()
        offset, length = self._number(), self._number()
        mode = self._pick(0, _KEEP_SIZE, _KEEP_SIZE | _PUNCH_HOLE, _ZERO_RANGE)
        if self._call(_libc.fallocate64, descriptor, mode, *map(ctypes.c_int64, (offset, length))):
            raise OSError(ctypes.get_errno(), "fallocate")
        if not mode & _KEEP_SIZE:
            inode.truncate(max(len(inode.contents[-1]), offset + length))
        if mode & (_PUNCH_HOLE | _ZERO_RANGE):
            inode.write(offset, bytes(len(inode.contents[-1][offset : offset + length])))
        self._observe(inode, descriptor)

    def _do_mmap(self) -> None:
        descriptor, _, inode = self._file()
        if not (content := inode.contents[-1]):
            return
        offset = self._number() % len(content)
        data = self._random.randbytes(min(self._number() + 1, len(content) - offset))
        with mmap.mmap(descriptor, 0) as mapped:
            assert mapped[:] == content
            mapped[offset : offset + len(data)] = data
            inode.write(offset, data)
            if self._pick(False, False, True):
                mapped.flush()
                self.model.sync_range(inode, 0, len(content))

    def _do_fsync(self) -> None:
        is_data_only = self._pick(False, True)
        sync = os.fdatasync if is_data_only else os.fsync
        if self._pick(False, True, True):
            file = self._file(stat.S_IFREG, stat.S_IFDIR)
            sync(file.descriptor)
            self.model.fsync(file.inode, is_data_only=is_data_only)
            return
        names = self.model.names
        name = self._pick(*sorted(path for path in names if names[path].kind == stat.S_IFDIR))
        descriptor = os.open(self._root + name, os.O_RDONLY)
        os.fsync(descriptor)
        os.close(descriptor)
        self.model.fsync(names[name])

    def _do_fstat(self) -> tuple:
        return _summary(os.fstat(self._file(stat.S_IFREG, stat.S_IFDIR, stat.S_IFIFO).descriptor))

    def _do_lock(self) -> None:
        """Lock through an open file, so that two locks of the same process can conflict."""
        descriptor = self._file().descriptor
        if self._pick("flock", "fcntl") == "flock":
            kind = self._pick(fcntl.LOCK_SH, fcntl.LOCK_EX, fcntl.LOCK_UN)
            fcntl.flock(descriptor, kind | fcntl.LOCK_NB)
        else:
            kind = self._pick(fcntl.F_RDLCK, fcntl.F_WRLCK, fcntl.F_UNLCK)
            lock = struct.pack("hhqqi4x", kind, os.SEEK_SET, self._number(), self._number(), 0)
            fcntl.fcntl(descriptor, fcntl.F_OFD_SETLK, lock)

    # Names

    def _do_mkdir(self) -> None:
        self._call(os.mkdir, path := self._path(0.1), self._pick(*_MODES))
        self._created(path)

    def _do_mkfifo(self) -> None:
        self._call(os.mkfifo, path := self._path(0.1), self._pick(*_MODES))
        self._created(path)

    def _do_symlink(self) -> None:
        self._call(os.symlink, target := self._pick(*_NAMES), path := self._path(0.1))
        self._created(path, os.fsencode(target))

    def _do_link(self) -> None:
        source, path = self._path(), self._path(0.1)
        self._call(os.link, source, path, follow_symlinks=False)
        self.model.link(self._name(path), self.model.names[self._name(source)])

    def _do_unlink(self) -> None:
        name = self._name(path := self._path())
        self._call(os.unlink, path)
        self.model.remove(name)

    def _do_rmdir(self) -> None:
        name = self._name(path := self._path(0.9, stat.S_IFDIR))
        self._call(os.rmdir, path)
        self.model.remove(name)

    def _do_rename(self) -> None:
        kind = self._random.choice((0, stat.S_IFREG, stat.S_IFDIR))
        paths = self._path(0.9, kind), self._path(0.5, kind)
        names = [self._name(path) for path in paths]
        self._call(os.rename, *paths)
        self.model.rename(*names)

    def _do_listdir(self) -> list:
        with self._call(os.scandir, self._path(0.9, stat.S_IFDIR)) as entries:
            return sorted(
                (entry.name, entry.is_symlink(), entry.is_dir(follow_symlinks=False))
                for entry in entries
            )

    # Attributes

    def _do_lstat(self) -> tuple:
        return _summary(self._call(os.lstat, self._path()))

    def _do_truncate(self) -> None:
        self._call(os.truncate, path := self._path(), size := self._number())
        self._changed(path).truncate(size)

    def _do_chmod(self) -> None:
        self._call(os.chmod, path := self._path(), self._pick(*_MODES))
        self._changed(path)

    def _do_chown(self) -> None:
        path = self._path()
        self._call(os.lchown, path, self._pick(-1, *_USERS), self._pick(-1, *_USERS))
        self._changed(path, follows=False)

    def _do_utime(self) -> tuple[int, int]:
        times = (self._pick(-1, 0, 10**18 + 1), self._pick(-(10**9) - 1, 3 * 10**18 + 7))
        self._call(os.utime, path := self._path(), ns=times, follow_symlinks=False)
        status = os.lstat(path)
        return status.st_atime_ns, status.st_mtime_ns

    def _do_xattr(self) -> None:
        path, name = self._path(), self._pick("user.a", "user.b")
        if self._pick(False, True, True, True):
            flags = self._pick(0, 0, os.XATTR_CREATE, os.XATTR_REPLACE)
            self._call(os.setxattr, path, name, self._pick(b"", b"x\0y", b"value"), flags)
        else:
            self._call(os.removexattr, path, name)
        self._changed(path)
