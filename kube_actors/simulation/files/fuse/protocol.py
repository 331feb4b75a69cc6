"""The numbers and structures of the kernel's FUSE protocol, from ``linux/fuse.h``."""

import os
from collections.abc import Mapping
from enum import IntEnum
from struct import Struct
from typing import Final, NamedTuple


class Opcode(IntEnum):
    """The requests that the server knows. The kernel copes without the others."""

    LOOKUP = 1
    FORGET = 2
    GETATTR = 3
    SETATTR = 4
    READLINK = 5
    SYMLINK = 6
    MKNOD = 8
    MKDIR = 9
    UNLINK = 10
    RMDIR = 11
    RENAME = 12
    LINK = 13
    OPEN = 14
    READ = 15
    WRITE = 16
    STATFS = 17
    RELEASE = 18
    FSYNC = 20
    SETXATTR = 21
    GETXATTR = 22
    LISTXATTR = 23
    REMOVEXATTR = 24
    INIT = 26
    OPENDIR = 27
    READDIR = 28
    RELEASEDIR = 29
    FSYNCDIR = 30
    CREATE = 35
    INTERRUPT = 36
    BATCH_FORGET = 42
    FALLOCATE = 43
    RENAME2 = 45


class Request(NamedTuple):
    """A request of the kernel. ``node`` is the number that the server has given to a file."""

    opcode: int
    number: int
    node: int
    uid: int
    gid: int
    thread: int
    body: bytes

    def names(self, offset: int) -> list[str]:
        """Return the strings that follow ``offset`` bytes of fixed arguments."""
        return os.fsdecode(self.body[offset:-1]).split("\0")


ROOT: Final = 1
WRITE_BYTES_MAX: Final = 1 << 20
REQUEST_HEADER: Final = Struct("=4xIQQIII4x")
REPLY_HEADER: Final = Struct("=IiQ")
NUMBER: Final = Struct("=Q")
TWO_NUMBERS: Final = Struct("=QQ")
TWO_WORDS: Final = Struct("=II")
TRANSFER: Final = Struct("=QQII16x")
"""Of a read or a write: handle, offset, size and flags."""
SYNC: Final = Struct("=QI4x")
RENAME2: Final = Struct("=QI4x")
FALLOCATE: Final = Struct("=QQQI4x")
SETATTR: Final = Struct("=I12xQ8xqq8xII4xI4xII4x")
"""The valid fields, size, seconds and nanoseconds of atime and mtime, mode, user and group."""
OPENED: Final = Struct("=Q8x")
ENTRY: Final = Struct("=Q8xQQ8x")
ATTRIBUTES_HEADER: Final = Struct("=Q8x")
DIRECTORY_ENTRY: Final = Struct("=QQII")
STATFS: Final = Struct("=QQQQQIII28x")
INVALIDATE_ATTRIBUTES: Final = Struct("=IiQQqq")
NOTIFY_INVALID_INODE: Final = 2
SET_MODE, SET_USER, SET_GROUP, SET_SIZE, SET_ATIME, SET_MTIME = 1, 2, 4, 8, 16, 32
SET_ANY: Final = SET_MODE | SET_USER | SET_GROUP | SET_SIZE | SET_ATIME | SET_MTIME
SET_DROPS_PRIVILEGES: Final = 2048
WRITE_FROM_CACHE, WRITE_DROPS_PRIVILEGES = 1, 4
RENAME_NOREPLACE: Final = 1

_BIG_WRITES, _MAX_PAGES, _HANDLE_KILLPRIV_V2 = 1 << 5, 1 << 22, 1 << 28
_INIT_IN, _INIT_OUT = Struct("=IIII"), Struct("=IIII4xIIH34x")
_MINOR_VERSION: Final = 33
_ATTRIBUTES: Final = Struct("=QQQqqqIIIIIIIII4x")
_NANOSECONDS: Final = 10**9


def handshake(request: Request) -> bytes:
    """Answer INIT.

    The kernel keeps the locks. Its writeback cache stays off, so each ``write`` reaches the journal
    at once. Readahead is synchronous, so the thread that a request names is waiting for the reply.
    """
    major, minor, readahead, offered = _INIT_IN.unpack_from(request.body)
    flags = offered & (_BIG_WRITES | _MAX_PAGES | _HANDLE_KILLPRIV_V2)
    minor, pages = min(minor, _MINOR_VERSION), WRITE_BYTES_MAX // os.sysconf("SC_PAGESIZE")
    return _INIT_OUT.pack(major, minor, readahead, flags, WRITE_BYTES_MAX, 1, pages)


def pack_attributes(status: os.stat_result, overrides: Mapping[str, int]) -> bytes:
    """Encode a file's status. ``overrides`` has the names of the fault ``io-attributes``."""
    get = overrides.get
    times = [
        divmod(overrides[name] * _NANOSECONDS if name in overrides else time_ns, _NANOSECONDS)
        for name, time_ns in (
            ("atime", status.st_atime_ns),
            ("mtime", status.st_mtime_ns),
            ("ctime", status.st_ctime_ns),
        )
    ]
    return _ATTRIBUTES.pack(
        get("ino", status.st_ino),
        get("size", status.st_size),
        status.st_blocks,
        *(seconds for seconds, _ in times),
        *(fraction for _, fraction in times),
        status.st_mode & ~0o7777 | get("perm", status.st_mode) & 0o7777,
        get("nlink", status.st_nlink) & 0xFFFFFFFF,
        get("uid", status.st_uid) & 0xFFFFFFFF,
        get("gid", status.st_gid) & 0xFFFFFFFF,
        0,
        status.st_blksize,
    )
