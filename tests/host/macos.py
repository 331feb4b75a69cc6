"""An imitation of macOS on Linux, which ``make platforms`` loads into every Python process.

The package, its tests and the programs that they write see ``darwin``, and miss the names, files,
programs and addresses that only Linux has. Python's own modules and the installed libraries still
see Linux, because on a Mac they have other implementations. The kernel's behaviour, its error
numbers and a file system that ignores case are not imitated.
"""

import errno
import fcntl
import mmap
import os
import platform
import re
import resource
import select
import selectors
import signal
import socket
import sys
import time
from functools import partial
from types import ModuleType

F_GETPATH, F_FULLFSYNC = 50, 51

# From the conditions on ``sys.platform`` in typeshed.
_LINUX_NAMES = {
    os: r"(EFD|GRND|MFD|POSIX_FADV|RWF|SPLICE|XATTR|CLONE|TFD)_.*|O_(DIRECT|NOATIME|PATH|TMPFILE)"
    r"|P_PIDFD|SCHED_(BATCH|IDLE)|sched_(?!yield|get_).*|(get|set)res[ug]id|.*xattr|eventfd.*"
    r"|copy_file_range|fdatasync|getrandom|memfd_create|pidfd_open|pipe2|posix_f.*|splice|waitid.*"
    r"|setns|unshare|timerfd_.*",
    select: r"EPOLL.*|epoll|POLL(MSG|RDHUP)",
    selectors: r"EpollSelector",
    socket: r"AF_(NETLINK|PACKET|VSOCK)|NETLINK_.*|IP_(TRANSPARENT|BIND_ADDRESS_NO_PORT)"
    r"|MSG_(CMSG_CLOEXEC|ERRQUEUE|MORE)|SCM_CREDENTIALS|SOCK_(CLOEXEC|NONBLOCK)"
    r"|SO_(BINDTODEVICE|DOMAIN|MARK|PASSCRED|PEERCRED|PRIORITY|PROTOCOL)"
    r"|TCP_(CONGESTION|CORK|DEFER_ACCEPT|INFO|KEEPIDLE|QUICKACK|SYNCNT|USER_TIMEOUT)",
    signal: r"SIG(CLD|POLL|PWR|RTMAX|RTMIN|STKFLT)|pidfd_send_signal|sigtimedwait|sigwaitinfo",
    time: r"CLOCK_(BOOTTIME|TAI)|pthread_getcpuclockid",
    resource: r"RLIMIT_(MSGQUEUE|NICE|RTPRIO|RTTIME|SIGPENDING)|RUSAGE_THREAD|prlimit",
    fcntl: r"F_([GS]ETPIPE_SZ|(ADD|GET)_SEALS|SEAL_.*|NOTIFY|[GS]ETSIG)",
    mmap: r"MADV_(DONTFORK|DONTDUMP|HUGEPAGE|REMOVE)|MAP_(POPULATE|STACK)",
    errno: r"E(BADFD|DEADLOCK|NOKEY|NOMEDIUM|NONET|REMOTEIO|RESTART|UCLEAN)",
}
_LINUX_PATH = re.compile(
    r"/(proc|sys|dev/(shm|full)|etc/(sub[ug]id|os-release)|bin/(true|false|env))(/.*)?"
    r"|/(usr/)?s?bin/(unshare|nsenter|setsid|setpriv|timeout|flock|ip|nft|iptables|busybox|ldd)"
)
_LINUX_SYMBOL = re.compile(
    r"prctl|unshare|setns|pivot_root|umount2|cap[gs]et|personality|process_vm_.*|inotify_.*"
    r"|malloc_trim|mallopt|renameat2|statx|syncfs|fallocate|close_range|gettid|getauxval"
)
_SOCKET_PATH_MAX = 103
_STANDARD = (os.path.dirname(os.__file__), "<frozen ")
# These two look names up for their callers.
_PATCHERS = ("/_pytest/monkeypatch.py", "/unittest/mock.py")


def _is_own(frame) -> bool:
    file = frame.f_code.co_filename
    if "/site-packages/" in file:
        return "/site-packages/kube_actors/" in file or file.endswith(_PATCHERS)
    return not file.startswith(_STANDARD) or file.endswith(_PATCHERS)


def _is_for_own(frame) -> bool:
    """Check whether this project's code made a call, directly or through the standard library."""
    while frame is not None and "importlib" not in (file := frame.f_code.co_filename):
        if file != __file__ and ("/site-packages/" in file or not file.startswith(_STANDARD)):
            return _is_own(frame)
        frame = frame.f_back
    return False


def _hide(module, pattern: str) -> None:
    def find(name):
        if name in hidden and not _is_own(sys._getframe(1)):
            return hidden[name]
        raise AttributeError(f"module {module.__name__!r} has no attribute {name!r}")

    hidden = {name: vars(module).pop(name) for name in dir(module) if re.fullmatch(pattern, name)}
    module.__getattr__ = find


def _answer(module, name: str, answer) -> None:
    real = getattr(module, name)
    setattr(module, name, lambda: answer if _is_own(sys._getframe(1)) else real())


class _System(ModuleType):
    seen = "darwin"

    @property
    def platform(self):
        return _System.seen if _is_own(sys._getframe(1)) else "linux"

    @platform.setter
    def platform(self, name):
        _System.seen = name


def _fail(number: int, *subject) -> None:
    if _is_for_own(sys._getframe(1)):
        raise OSError(number, os.strerror(number), *subject)


def _check_path(path, *_) -> None:
    if isinstance(path, str | bytes | os.PathLike) and _LINUX_PATH.fullmatch(os.fsdecode(path)):
        _fail(errno.ENOENT, path)


def _check_new_file(path, _mode, flags) -> None:
    _check_path(path)
    is_created = flags & os.O_CREAT and not isinstance(path, int)
    if is_created and re.search("[\udc80-\udcff]", os.fsdecode(path)):  # APFS takes only UTF-8.
        _fail(errno.EILSEQ, path)


def _check_program(program, *_) -> None:
    _check_path(os.path.join("/usr/bin", os.fsdecode(program)))


def _check_address(channel, address) -> None:
    if channel.family == socket.AF_UNIX:
        name = os.fsencode(address)
        if name[:1] in (b"", b"\0"):
            _fail(errno.ENOENT)
        if len(name) > _SOCKET_PATH_MAX:
            _fail(errno.ENAMETOOLONG)
    elif channel.family == socket.AF_INET and re.fullmatch(r"127\.(?!0\.0\.1$).*", address[0]):
        _fail(errno.EADDRNOTAVAIL)


def _check_socket(_channel, family, kind, _protocol) -> None:
    if (family, kind) == (socket.AF_UNIX, socket.SOCK_SEQPACKET):
        _fail(errno.EPROTONOSUPPORT)


def _check_library(name) -> None:
    if re.match(r"lib.*\.so", str(name)):
        _fail(errno.ENOENT, name)


def _check_symbol(_library, name) -> None:
    if _LINUX_SYMBOL.fullmatch(str(name)) and _is_for_own(sys._getframe(1)):
        raise AttributeError(f"dlsym(RTLD_DEFAULT, {name}): symbol not found")


_CHECKS = {
    "open": _check_new_file,
    "os.listdir": _check_path,
    "os.scandir": _check_path,
    "os.exec": _check_program,
    "os.posix_spawn": _check_program,
    "subprocess.Popen": _check_program,
    "socket.__new__": _check_socket,
    "socket.bind": _check_address,
    "socket.connect": _check_address,
    "ctypes.dlopen": _check_library,
    "ctypes.dlsym": _check_symbol,
}


def _audit(event, arguments, find=_CHECKS.get) -> None:
    if check := find(event):
        check(*arguments)


class _Guarded:
    """Wraps an ``os`` function that raises no audit event. Like a builtin, it is never bound."""

    def __init__(self, name: str) -> None:
        self.__name__, self._real = name, getattr(os, name)
        for features in (os.supports_dir_fd, os.supports_fd, os.supports_follow_symlinks):
            if self._real in features:
                features.add(self)

    def __call__(self, path, *arguments, **options):
        _check_path(path)
        return self._real(path, *arguments, **options)


def _usage_in_bytes(real, who):
    usage = real(who)
    return type(usage)((*usage[:2], usage.ru_maxrss * 1024, *usage[3:]))


def imitate() -> None:
    """Make this process look like a process on a Mac with Apple silicon. This cannot be undone."""

    def control(descriptor, command, *rest):
        if command == F_GETPATH:
            return read_link(b"/proc/self/fd/%d" % descriptor).ljust(len(rest[0]), b"\0")
        return sync(descriptor) if command == F_FULLFSYNC else real(descriptor, command, *rest)

    if isinstance(sys, _System):  # Python reads a virtual environment's .pth files twice.
        return
    real, sync, read_link = fcntl.fcntl, os.fsync, os.readlink
    vars(fcntl).update(F_GETPATH=F_GETPATH, F_FULLFSYNC=F_FULLFSYNC, fcntl=control)
    for module, pattern in _LINUX_NAMES.items():
        _hide(module, pattern)
    sys.__class__ = _System
    _answer(os, "uname", os.uname_result(("Darwin", os.uname().nodename, "24.0.0", "", "arm64")))
    _answer(platform, "system", "Darwin")
    _answer(platform, "machine", "arm64")
    resource.getrusage = partial(_usage_in_bytes, resource.getrusage)
    for name in ("stat", "lstat", "readlink", "access"):
        setattr(os, name, _Guarded(name))
    sys.addaudithook(_audit)
