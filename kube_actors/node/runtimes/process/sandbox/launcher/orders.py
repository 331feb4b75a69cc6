"""The launcher's request loop, and the setup of each new process from fork to exec.

A small single-threaded launcher forks containers on the node's behalf, because a new Python
interpreter for each container would need longer just for its imports.
"""

import _socket  # ``socket`` itself would double the time that this program takes to start
import ctypes
import marshal
import os
import signal
from typing import Any, NoReturn

from kube_actors.node.runtimes.process.sandbox.launcher.detached import run_detached
from kube_actors.node.runtimes.process.sandbox.launcher.fuse import (
    drop_cached_pages,
    flush,
    mount_fuse,
)
from kube_actors.node.runtimes.process.sandbox.launcher.kernel import (
    MS_NODEV,
    MS_NOSUID,
    MS_REC,
    MS_SLAVE,
    SYS_CLONE,
    Refused,
    check,
    clone_tree,
    close_descriptors,
    drop_capabilities,
    fork_sibling,
    join,
    libc,
    map_user,
    mount,
    set_process_name,
    share,
    unmount,
    unshare,
    write,
)
from kube_actors.node.runtimes.process.sandbox.launcher.overlays import probe_overlays
from kube_actors.node.runtimes.process.sandbox.launcher.root import (
    build_container_root,
    mount_bundle,
)
from kube_actors.node.runtimes.process.sandbox.launcher.skeleton import build_skeleton

# From linux/prctl.h and linux/seccomp.h.
_PR_SET_SECCOMP, _PR_CAPBSET_DROP, _PR_SET_NO_NEW_PRIVS, _FILTER = 22, 24, 38, 2
# From asm-generic/ioctls.h.
_TIOCSCTTY = 0x540E
_Forks = list[tuple[str, ...]]
"""Successive forks, each with the types of namespace that it creates."""


def main(scratch: str) -> None:
    """Report what the kernel allows, then serve requests until the node exits.

    Overlay mounts are tried in the directory ``scratch``, unless it is "".
    """
    orders = _socket.socket(fileno=0)
    os.umask(0o022)
    # Neither this process nor a container inherits what the node's process ignores or blocks.
    for number in signal.valid_signals() - {signal.SIGPIPE, signal.SIGXFSZ}:
        if signal.getsignal(number) == signal.SIG_IGN:
            signal.signal(number, signal.SIG_DFL)
    signal.pthread_sigmask(signal.SIG_SETMASK, ())
    try:
        features = _leave_host() + (probe_overlays(scratch) if scratch else [])
        orders.send(" ".join(("ready", *features)).encode())
    except (OSError, KeyError) as error:
        orders.send(f"refused: {error}".encode())
        return
    home = _way_home()
    while True:
        data, ancillary, _, _ = orders.recvmsg(1, 256, _socket.MSG_CMSG_CLOEXEC)
        if not data:
            return
        received = memoryview(b"".join(part for _, _, part in ancillary)).cast("i").tolist()
        order = marshal.loads(os.pread(received[-1], os.fstat(received[-1]).st_size, 0))
        try:
            answer: Any = _carry_out(order, received[:-1], home)
        except OSError as error:
            answer = str(error)
        for descriptor in received:
            os.close(descriptor)
        orders.send(marshal.dumps(answer))


def _leave_host() -> list[str]:
    """Enter a private mount namespace; return the supported features, ``users`` and ``pid``.

    Root stays in the host's user namespace, which it needs to bind host ports below 1024. Raises
    OSError, or KeyError for an architecture whose syscall numbers are unknown.
    """
    SYS_CLONE[os.uname().machine]
    try:
        unshare("mnt")
    except OSError:
        map_user(os.geteuid(), os.getegid())
        unshare("mnt")
    mount("none", "/", "", MS_REC | MS_SLAVE)
    os.close(clone_tree("/usr", read_only=True))
    if os.fork() == 0:
        # Test mounting a new /proc, which is often denied inside another container.
        try:
            unshare("mnt", "pid")
            if os.fork() == 0:
                mount("proc", "/proc", "proc", MS_NOSUID | MS_NODEV)
                os._exit(0)
            os._exit(bool(os.wait()[1]))
        finally:
            os._exit(1)
    with open("/proc/self/setgroups") as groups:
        return (["users"] if "allow" in groups.read() else []) + (
            ["pid"] if os.wait()[1] == 0 else []
        )


def _way_home() -> int | None:
    """Open our own PID namespace for rejoining it later; return None if denied (needs root)."""
    try:
        home = os.open("/proc/self/ns/pid", os.O_RDONLY)
        join(home, ("pid",))
    except OSError:
        return None
    return home


def _carry_out(order: dict[str, Any], received: list[int], home: int | None) -> list[int]:
    """Execute one request; return the PIDs that it forked, of which the last runs the program."""
    if "memory" in order:
        place, options = order["memory"]
        mount("tmpfs", place, "tmpfs", MS_NOSUID | MS_NODEV, options)
        return []
    if "disk" in order:
        device, place, options = order["disk"]
        mount(device, place, "ext4", MS_NOSUID | MS_NODEV, options)
        return []
    if "fuse" in order:
        source, place = order["fuse"]
        mount_fuse(source, place, received[0])
        return []
    if "flush" in order:
        flush(order["flush"])
        return []
    if "uncache" in order:
        return [drop_cached_pages(order["uncache"])]
    if "forget" in order:
        unmount(order["forget"])
        return []
    if "share" in order:
        share(order["share"])
        return []
    if order.get("skeleton") and order["skeleton_trees"]:
        build_skeleton(order["skeleton"], order["skeleton_trees"])
    joined = zip(received[5:], order["join"], strict=True)
    among = next((descriptor for descriptor, names in joined if "pid" in names), None)
    # Only children enter a joined PID namespace, and only its members can nest another in it.
    nested: _Forks = [("pid",)] if order.get("is_init") else []
    if among is None or home is None:
        return _fork(order, received, [] if among is None else [(), *nested])
    join(among, ("pid",))
    try:
        return _fork(order, received, nested)
    finally:
        join(home, ("pid",))


def _fork(order: dict[str, Any], received: list[int], forks: _Forks) -> list[int]:
    """Fork the process, which then makes the further ``forks``; return all PIDs in order."""
    if not forks:
        if (child := fork_sibling(*order.get("new", ()))) == 0:
            _become(order, received, forks, -1)
        return [child]
    read_end, write_end = os.pipe()
    with open(read_end, "rb") as heirs, open(write_end, "wb") as ours:
        if (child := fork_sibling()) == 0:
            _become(order, received, forks, write_end)
        ours.close()
        return [child, *map(int, heirs.read().split())]


def _become(order: dict[str, Any], received: list[int], forks: _Forks, heirs: int) -> None:
    """Set up the forked process and exec the program; first report "+" if ready, or the error."""
    gate, report, *streams = received[:5]
    try:
        if order["terminal"]:
            # Open the terminal now: in the new namespaces this path may be another terminal.
            streams = [os.open(order["terminal"], os.O_RDWR | os.O_NOCTTY)] * 3
        _enter(order, received[5:], forks, heirs)
        os.chdir(order["directory"])
        if order["terminal"]:
            check(libc.ioctl(streams[0], _TIOCSCTTY, 0), "its terminal")
        for number, descriptor in enumerate(streams):
            os.dup2(descriptor, number)
        for number in (signal.SIGPIPE, signal.SIGXFSZ):
            signal.signal(number, signal.SIG_DFL)
        restrict(order)
        if "holds" in order:
            _hold(order["holds"], report)
        program = find_program(order["argv"][0], order["env"])
        os.write(report, b"+")
        if os.read(gate, 1):
            run = run_detached if order.get("detached") else os.execve
            run(program, order["argv"], order["env"])
    except BaseException as error:
        text = error.strerror if isinstance(error, Refused) else str(error)
        try:
            os.write(report, str(text).encode(errors="surrogateescape"))
        except OSError:
            # The report pipe is already closed, so write the error to the container's log.
            os.write(2, f"exec {order['argv'][0]!r}: {text}\n".encode())
    finally:
        os._exit(126)


def _hold(empty: str, report: int) -> NoReturn:
    """Act as the pause process: drop all files and privileges, and wait for EOF on stdin."""
    set_process_name("pause")
    # Chroot into a detached mount, which has no parent directory to escape to.
    os.fchdir(clone_tree(empty, read_only=True))
    os.chroot(".")
    drop_capabilities()
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    os.write(report, b"+")
    close_descriptors(1)
    while os.read(0, 64):
        pass
    os._exit(0)


def _enter(order: dict[str, Any], others: list[int], forks: _Forks, heirs: int) -> None:
    # The node's /proc gives each process its PID as the node sees it.
    processes = os.open("/proc", os.O_PATH)
    for descriptor, names in zip(others, order["join"], strict=True):
        join(descriptor, names)
    for new in forks:
        if fork_sibling(*new):
            os._exit(0)
        os.write(heirs, os.readlink(b"self", dir_fd=processes) + b" ")
    os.close(processes)
    if forks:
        os.close(heirs)
    os.setsid()
    if "pid" in order.get("new", ()):
        # Orphans are reparented to PID 1; if it ignores SIGCHLD, the kernel reaps them.
        signal.signal(signal.SIGCHLD, signal.SIG_IGN)
    if "network" in order:
        join(os.open(order["network"], os.O_RDONLY), ("net",))
    for name, value in order.get("sysctls", ()):
        try:
            write(f"/proc/sys/{name.replace('.', '/')}", value)
        except OSError as error:
            raise Refused(0, f"sysctl {name}={value}: {error.strerror}") from None
    if "mounts" in order:
        unshare("mnt", "uts")
        mount_bundle(order) if "bundle" in order else build_container_root(order)


def restrict(order: dict[str, Any]) -> None:
    """Drop privileges; the order matters, as each step needs privileges that later ones remove."""
    if "map_user" in order:
        map_user(*order["map_user"])
        unshare("mnt")
    for capability in order.get("dropped", ()):
        libc.prctl(_PR_CAPBSET_DROP, capability, 0, 0, 0)
    if order.get("no_new_privileges"):
        check(libc.prctl(_PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0))
    if code := order.get("seccomp"):
        held = ctypes.create_string_buffer(code)
        program = (ctypes.c_uint64 * 2)(len(code) // 8, ctypes.addressof(held))
        check(libc.prctl(_PR_SET_SECCOMP, _FILTER, program, 0, 0), "seccomp")
    if "become" in order:
        uid, gid, groups = order["become"]
        # Programs may reopen /dev/stdout, so the new user must own these descriptors.
        os.fchown(1, uid, -1)
        os.fchown(2, uid, -1)
        os.setgroups(groups)
        os.setgid(gid)
        os.setuid(uid)


def find_program(name: str, env: dict[str, str]) -> str:
    """Return the path of a container's program. Raises Refused."""
    places = [name] if "/" in name else [f"{each}/{name}" for each in env["PATH"].split(":")]
    for place in places:
        if os.path.isfile(place) and os.access(place, os.X_OK):
            return place
    why = "permission denied" if os.path.exists(name) else "no such file or directory"
    why = why if "/" in name else "executable file not found in $PATH"
    raise Refused(0, f'exec: "{name}": {why}')
