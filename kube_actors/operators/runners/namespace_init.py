"""A script that executes an operator in its own mount namespace, and perhaps network namespace.

Usage: ``namespace_init.py DIRECTORY API_PORT NETWORK MODE COMMAND…``. The new root has the host's
files with the files of ``DIRECTORY/mounts`` laid over them; nothing is mounted on the machine
itself. The socket ``DIRECTORY/control`` gets ``ok`` or the reason why namespaces are unavailable.
If NETWORK is ``private``, the socket also gets the descriptor of a listener at the API's port
inside the namespace. For each byte that the parent then sends, the parent gets a new socket of that
namespace, with which to connect to the operator. If ``DIRECTORY/hosts`` exists, it replaces
/etc/hosts there, and a second listener is at port 443 of the first address in it. NETWORK
``joined`` is the same, in the network namespace that the script was started in. If MODE is
``sandbox``, the command runs only if it gets its namespaces, and without the capabilities to change
them. MODE ``pod`` is for a command that builds its own roots: the command must get its namespaces
too, and ``DIRECTORY/mounts`` gets the hosts.

The script runs at each start of an operator, so it avoids the slow imports of ``socket`` and
``signal``.
"""

import _signal  # type: ignore[import-not-found]
import _socket
import ctypes
import fcntl
import os
import struct
import sys
from contextlib import closing, suppress

_NEWNS, _NEWUSER, _NEWNET = 1 << 17, 1 << 28, 1 << 30
_BIND, _MOVE, _REC, _UNBINDABLE, _SLAVE = 1 << 12, 1 << 13, 1 << 14, 1 << 17, 1 << 19
_SIOCSIFFLAGS, _IFF_UP = 0x8914, 1
_PR_CAPBSET_DROP, _CAP_NET_ADMIN, _CAP_SYS_ADMIN = 24, 12, 21
_LIBC = ctypes.CDLL(None, use_errno=True)


def main(directory: str, api_port: str, network: str, mode: str, *command: str) -> None:
    """Set up the namespaces as far as the kernel allows, and execute the command."""
    workdir = os.getcwd()
    control = _socket.socket(_socket.AF_UNIX)
    # The path of a socket is limited to about 100 bytes.
    os.chdir(directory)
    control.connect("control")
    flags = _NEWNS
    if network == "private":
        flags |= _NEWNET
    try:
        _unshare(flags)
        if network == "private" or mode == "pod":
            _open_loopback()
    except OSError as error:
        if mode != "plain":
            sys.stderr.write(f"the {mode} failed: {error}\n")
            sys.exit(126)
        control.sendall(str(error.strerror).encode())
    else:
        listeners = [_listener(b"127.0.0.1", int(api_port))] if network != "host" else []
        try:
            root = f"{directory}/mounts" if mode == "pod" else ""
            _mount("none", "/", _REC | _SLAVE)
            if not root:
                _enter_root(f"{directory}/mounts", f"{directory}/root")
            os.environ.update(KUBERNETES_SERVICE_HOST="127.0.0.1", KUBERNETES_SERVICE_PORT=api_port)
            status = "ok"
            if listeners:
                with suppress(OSError):
                    listeners.append(_listen_by_name(f"{directory}/hosts", root))
        except OSError as error:
            status = str(error)
        _send(control, status.encode(), listeners)
        for listener in listeners:
            listener.close()  # In a joined network, the next instance needs these ports.
        if listeners:
            _fork_socket_server(control)
    os.chdir(workdir)
    if mode == "sandbox":
        for capability in (_CAP_NET_ADMIN, _CAP_SYS_ADMIN):
            _call("prctl", _PR_CAPBSET_DROP, capability, 0, 0, 0)
    # Python ignores these, and a program would inherit that.
    for number in (_signal.SIGPIPE, _signal.SIGXFSZ):
        _signal.signal(number, _signal.SIG_DFL)
    os.execv(command[0], command)


def _call(name: str, *arguments: object) -> None:
    if getattr(_LIBC, name)(*arguments):
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))


def _mount(source: str, target: str, flags: int, kind: bytes = b"") -> None:
    _call("mount", os.fsencode(source), os.fsencode(target), kind, ctypes.c_ulong(flags), None)


def _write(path: str, text: str) -> None:
    with open(path, "w", encoding="ascii") as file:
        file.write(text)


def _unshare(flags: int) -> None:
    """Enter new namespaces; if that is denied, add a user namespace with the same UID and GID."""
    uid = os.geteuid()
    gid = os.getegid()
    try:
        _call("unshare", flags)
    except PermissionError:
        _call("unshare", flags | _NEWUSER)
        # Where a security module denies the mapping, it denies the mounts too, which is reported.
        with suppress(PermissionError):
            _write("/proc/self/setgroups", "deny")
            _write("/proc/self/uid_map", f"{uid} {uid} 1")
            _write("/proc/self/gid_map", f"{gid} {gid} 1")


def _open_loopback() -> None:
    with closing(_socket.socket()) as probe:
        fcntl.ioctl(probe, _SIOCSIFFLAGS, struct.pack("16sh22x", b"lo", _IFF_UP))
    with suppress(OSError):
        _write("/proc/sys/net/ipv4/ip_unprivileged_port_start", "0")


def _listener(address: bytes, port: int) -> _socket.socket:
    listener = _socket.socket()
    listener.setsockopt(_socket.SOL_SOCKET, _socket.SO_REUSEADDR, 1)
    listener.bind((address, port))
    listener.listen()
    return listener


def _send(control: _socket.socket, data: bytes, sockets: list[_socket.socket]) -> None:
    descriptors = b"".join(struct.pack("i", each.fileno()) for each in sockets)
    control.sendmsg([data], [(_socket.SOL_SOCKET, _socket.SCM_RIGHTS, descriptors)])


def _listen_by_name(hosts: str, root: str) -> _socket.socket:
    with open(hosts, "rb") as file:
        address = file.read().split()[0]
    _mount(hosts, f"{root}/etc/hosts", _BIND)
    return _listener(address, 443)


def _enter_root(overlay: str, root: str) -> None:
    """Build a tree at ``root`` that lays ``overlay`` over the host's files, and make it ``/``."""
    os.makedirs(root, exist_ok=True)
    _mount("tmpfs", root, 0, b"tmpfs")
    # Otherwise the new root would be bound into itself, as part of the temporary directory.
    _mount("none", root, _UNBINDABLE)
    _merge("/", overlay, root)
    _mount("none", root, _SLAVE)
    os.chdir(root)
    _mount(".", "/", _MOVE)
    os.chroot(".")


def _merge(host: str, overlay: str, merged: str) -> None:
    """Fill the directory ``merged`` with bind mounts of the entries of ``host`` and ``overlay``.

    Directories that both have are merged. In any other conflict, the overlay wins.
    """
    os.chmod(merged, os.stat(host).st_mode | 0o700)
    # An entry knows its type. On skipped time, each ``stat`` would stop for the tracer.
    host_entries = {entry.name: entry for entry in os.scandir(host)}
    for entry in list(os.scandir(overlay)):
        covered, target = host_entries.pop(entry.name, None), f"{merged}/{entry.name}"
        if covered and entry.is_dir() and os.path.isdir(covered) and os.access(covered, os.R_OK):
            os.mkdir(target)
            _merge(covered.path, entry.path, target)
        else:
            _bind(entry, target)
    for name, entry in host_entries.items():
        with suppress(OSError):  # It may be gone by now, or out of this user's reach.
            _bind(entry, f"{merged}/{name}")


def _bind(source: os.DirEntry[str], target: str) -> None:
    """Create ``target`` and bind-mount ``source`` on it; a symbolic link is recreated instead."""
    if source.is_symlink():
        os.symlink(os.path.realpath(source), target)
        return
    if source.is_dir():
        os.mkdir(target)
    else:
        os.close(os.open(target, os.O_CREAT))
    _mount(source.path, target, _BIND | _REC)


def _fork_socket_server(control: _socket.socket) -> None:
    """Fork a server that sends a new socket of this namespace for each byte on ``control``.

    A double fork keeps the server from being the operator's child, but leaves it in the operator's
    process group.
    """
    if child := os.fork():
        os.waitpid(child, 0)
        return
    try:
        if not os.fork():
            while control.recv(1):
                with closing(_socket.socket()) as new_socket:
                    _send(control, b"s", [new_socket])
    finally:
        os._exit(0)


if __name__ == "__main__":
    main(*sys.argv[1:])
