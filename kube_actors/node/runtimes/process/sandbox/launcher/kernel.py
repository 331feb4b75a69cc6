"""The system calls that ``os`` lacks; each raises OSError."""

import ctypes
import os
from collections.abc import Iterable

# From linux/sched.h, linux/capability.h, linux/mount.h and linux/fcntl.h.
_NAMESPACES = {
    "mnt": 1 << 17,
    "uts": 1 << 26,
    "ipc": 1 << 27,
    "user": 1 << 28,
    "pid": 1 << 29,
    "net": 1 << 30,
}
_CLONE_PARENT, _CAPABILITY_VERSION_3 = 0x8000, 0x20080522
SYS_CLONE = {"x86_64": 56, "aarch64": 220, "riscv64": 220, "loongarch64": 220}
_SYS_OPEN_TREE, _SYS_MOVE_MOUNT, _SYS_MOUNT_SETATTR = 428, 429, 442
_SYS_CLOSE_RANGE = 436
_DESCRIPTORS_MAX = 1 << 20
MS_RDONLY, MS_NOSUID, MS_NODEV, MS_BIND, MS_MOVE = 1, 2, 4, 4096, 8192
MS_REC, _MS_PRIVATE, MS_SLAVE, _MS_SHARED = 16384, 1 << 18, 1 << 19, 1 << 20
_PROPAGATIONS = {"None": _MS_PRIVATE, "HostToContainer": MS_SLAVE, "Bidirectional": 0}
_MNT_DETACH, _AT_FDCWD, _AT_EMPTY_PATH, _AT_RECURSIVE = 2, -100, 0x1000, 0x8000
_OPEN_TREE_CLONE, _FROM_DESCRIPTOR, _TO_FOLLOWED = 1, 0x4, 0x10
_ARGUMENTS = slice(45, 47)
"""The positions of ``arg_start`` and ``arg_end`` in proc_pid_stat(5), after the name field."""

# PyDLL never releases the GIL, so a forked child starts out holding it.
libc = ctypes.PyDLL(None, use_errno=True)


class Refused(OSError):
    """A container setup error whose message appears unchanged in the pod's status."""


def _flags(names: Iterable[str]) -> int:
    return sum(_NAMESPACES[name] for name in names)


def fork_sibling(*new: str) -> int:
    """Fork a process that becomes a child of this process's parent (``CLONE_PARENT``).

    The arguments name the types of namespace to create for it, such as "pid".
    """
    return check(
        libc.syscall(SYS_CLONE[os.uname().machine], _CLONE_PARENT | _flags(new), 0, 0, 0, 0)
    )


def unshare(*names: str) -> None:
    """Move this process into new namespaces of the named types; see unshare(2)."""
    check(libc.unshare(_flags(names)))


def join(descriptor: int, names: Iterable[str]) -> None:
    """Enter the named namespaces of a pidfd or a namespace descriptor; see setns(2)."""
    check(libc.setns(descriptor, _flags(names)), "its namespaces")


def map_user(uid: int, gid: int) -> None:
    """Create a user namespace that maps only our own user and group, to ``uid`` and ``gid``."""
    ours = os.geteuid(), os.getegid()
    unshare("user")
    write("/proc/self/setgroups", "deny")
    write("/proc/self/uid_map", f"{uid} {ours[0]} 1")
    write("/proc/self/gid_map", f"{gid} {ours[1]} 1")


def close_descriptors(first: int) -> None:
    """Close every file descriptor from this one on."""
    # In builds for an old glibc, such as conda's, os.closerange makes a system call per number.
    if libc.syscall(_SYS_CLOSE_RANGE, first, _DESCRIPTORS_MAX, 0) != 0:
        os.closerange(first, _DESCRIPTORS_MAX)


def set_process_name(name: str) -> None:
    """Set the process name and command line that ``ps`` shows for this process.

    ``name`` must not be longer than the original command line, which it overwrites.
    """
    with open("/proc/self/stat") as file:
        start, end = map(int, file.read().rpartition(")")[2].split()[_ARGUMENTS])
    ctypes.memset(start, 0, end - start)
    ctypes.memmove(start, name.encode(), len(name))
    write("/proc/self/comm", name)


def drop_capabilities() -> None:
    """Drop all Linux capabilities of this process."""
    header = (ctypes.c_uint32 * 2)(_CAPABILITY_VERSION_3, 0)
    check(libc.capset(header, (ctypes.c_uint32 * 6)()))


def clone_tree(path: str, read_only: bool = False, propagation: str = "HostToContainer") -> int:
    """Clone a mount tree and return its descriptor; it stays detached until ``move_tree``."""
    flags = _OPEN_TREE_CLONE | _AT_RECURSIVE | os.O_CLOEXEC
    tree = check(libc.syscall(_SYS_OPEN_TREE, _AT_FDCWD, os.fsencode(path), flags), path)
    return _adjusted(tree, path, read_only, propagation)


def bind_tree(path: str, place: str, read_only: bool, propagation: str) -> int:
    """Bind-mount ``path`` at the temporary location ``place``, and return the mount's descriptor.

    The caller later moves it to its destination. It is attached meanwhile because mount events do
    not propagate to a detached mount.
    """
    mount(path, place, "", MS_REC | MS_BIND)
    return _adjusted(os.open(place, os.O_PATH), path, read_only, propagation)


def _adjusted(tree: int, path: str, read_only: bool, propagation: str) -> int:
    wanted = (ctypes.c_uint64 * 4)(MS_RDONLY if read_only else 0, 0, _PROPAGATIONS[propagation], 0)
    flags = _AT_EMPTY_PATH | _AT_RECURSIVE
    check(libc.syscall(_SYS_MOUNT_SETATTR, tree, b"", flags, wanted, 32), path)
    return tree


def share(path: str) -> None:
    """Give ``path`` shared mount propagation, first making it a mount point if necessary."""
    try:
        mount("none", path, "", MS_REC | _MS_SHARED)
    except OSError:
        mount(path, path, "", MS_REC | MS_BIND)
        mount("none", path, "", MS_REC | _MS_SHARED)


def move_tree(tree: int, path: str) -> None:
    """Attach a mount tree at ``path``, and close its descriptor."""
    flags = _FROM_DESCRIPTOR | _TO_FOLLOWED
    check(libc.syscall(_SYS_MOVE_MOUNT, tree, b"", _AT_FDCWD, os.fsencode(path), flags), path)
    os.close(tree)


def seal(descriptor: int) -> None:
    """Make one mount read-only, without affecting the mounts below it."""
    wanted = (ctypes.c_uint64 * 4)(MS_RDONLY, 0, 0, 0)
    check(libc.syscall(_SYS_MOUNT_SETATTR, descriptor, b"", _AT_EMPTY_PATH, wanted, 32))


def mount(source: str, target: str, kind: str, flags: int, data: str = "") -> None:
    """Mount a file system; see mount(2)."""
    texts = os.fsencode(source), os.fsencode(target), kind.encode()
    check(libc.mount(*texts, ctypes.c_ulong(flags), os.fsencode(data)), target)


def unmount(path: str) -> None:
    """Unmount ``path`` lazily (``MNT_DETACH``)."""
    check(libc.umount2(path.encode(), _MNT_DETACH), path)


def write(path: str, text: str) -> None:
    """Write a string, unbuffered, to a kernel file such as one in /proc."""
    with open(path, "wb", buffering=0) as file:
        file.write(text.encode())


def check(result: int, about: str = "") -> int:
    """Return a libc call's result, or raise OSError from errno if it is negative."""
    if result < 0:
        number = ctypes.get_errno()
        raise OSError(number, os.strerror(number), *([about] if about else []))
    return result
