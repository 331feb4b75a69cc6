"""Builds a container's root file system in its new process, before exec."""

import os
import stat
from typing import Any

from kube_actors.node.runtimes.process.sandbox.launcher.kernel import (
    MS_BIND,
    MS_MOVE,
    MS_NODEV,
    MS_NOSUID,
    MS_RDONLY,
    Refused,
    bind_tree,
    check,
    clone_tree,
    libc,
    mount,
    move_tree,
    seal,
)

_DEVICES = ("full", "null", "random", "tty", "urandom", "zero")
# As runc has it.
_DEV_OPTIONS = "mode=0755,size=65536k"
_DEVICE_LINKS = {"fd": "", "stdin": "/0", "stdout": "/1", "stderr": "/2"}


def furnish(order: dict[str, Any]) -> None:
    """Make ``root`` the root: the machine's directories, then what is the container's own.

    Whatever the pod named or planted is looked up only when nothing but its own root is there.
    """
    root: str = order["root"]
    private: tuple[str, ...] = order["private"]
    check(libc.sethostname(order["hostname"].encode(), len(order["hostname"].encode())))
    mounts = _volumes(order, order["layers"])
    host = [each for each in os.scandir("/") if each.name not in (*private, "lost+found")]
    trees = [
        (f"/{e.name}", clone_tree(e.path, True)) for e in host if e.is_dir(follow_symlinks=False)
    ]
    _own_processes(order)
    own = [("/proc", clone_tree("/proc")), ("/sys", clone_tree("/sys", True))]
    # They are the machine's own: a read-only device can be written, but not given another mode.
    names = _DEVICES if order["own_terminals"] else (*_DEVICES, "ptmx", "pts")
    devices = filter(os.path.exists, (f"/dev/{name}" for name in names))
    own += [(path, clone_tree(path, path != "/dev/pts")) for path in devices]
    wanted = [(path, _is_directory(tree)) for path, tree in mounts]
    layers = _missing([*wanted, (order["directory"], True)], order["layers"], private)
    mount(root, root, "", MS_BIND)
    for each in host:
        if each.is_symlink():
            os.symlink(os.readlink(each.path), root + each.path)
    for path, tree in trees:
        os.mkdir(root + path)
        move_tree(tree, root + path)
    for above, layer in layers:
        _add_layer(above, layer, root + above)
    os.chdir(root)
    # Nothing leads below a mount that covers the root of a namespace, and to take away what is
    # there would wait for every processor.
    mount(root, "/", "", MS_MOVE)
    os.chroot(".")
    os.mkdir("/dev")
    mount("tmpfs", "/dev", "tmpfs", MS_NOSUID, _DEV_OPTIONS)
    for path, tree in own:
        _make(path, _is_directory(tree))
        move_tree(tree, path)
    for name, target in _DEVICE_LINKS.items():
        os.symlink(f"/proc/self/fd{target}", f"/dev/{name}")
    if order["own_terminals"]:
        os.mkdir("/dev/pts")
        mount("devpts", "/dev/pts", "devpts", MS_NOSUID, "newinstance,ptmxmode=0666,mode=0620")
        os.symlink("pts/ptmx", "/dev/ptmx")
    for path, mode in (("/", 0o755), ("/run", 0o755), ("/tmp", 0o1777)):
        os.makedirs(path, exist_ok=True)
        os.chmod(path, mode)
    _guard(order)
    for path, tree in mounts:
        _attach(tree, path)
    os.makedirs(order["directory"], exist_ok=True)
    if order["sealed"]:
        seal("/")


def _guard(order: dict[str, Any]) -> None:
    for path in filter(os.path.exists, order["protected"]):
        move_tree(clone_tree(path, True), path)
    for path in filter(os.path.exists, order["hidden"]):
        if os.path.isdir(path):
            mount("tmpfs", path, "tmpfs", MS_RDONLY, "mode=0555,size=4k")
        else:
            mount("/dev/null", path, "", MS_BIND)
    if order["is_first"]:
        # Who writes to /proc/1/fd/1 means the program, not the holder that has this number.
        mount("tmpfs", "/proc/1/fd", "tmpfs", MS_NOSUID | MS_NODEV, "mode=0555,size=4k")
        for number in range(3):
            os.symlink(f"/proc/{os.getpid()}/fd/{number}", f"/proc/1/fd/{number}")


def lay_bundle(order: dict[str, Any]) -> None:
    """Give an OCI runtime the root and the volumes that its bundle names."""
    bundle, image = order["bundle"], order["image"]
    mounts = _volumes(order, bundle)
    _own_processes(order)
    for number, (_, tree) in enumerate(mounts):
        _attach(tree, f"{bundle}/mounts/{number}")
    os.chdir(bundle)
    for name in ("rootfs", "upper", "work"):
        os.mkdir(name)
    try:
        layers = f"lowerdir={image.translate(_ESCAPES)},upperdir=upper,workdir=work"
        # What a container writes ends with it: nobody need wait for a disk then.
        mount("overlay", "rootfs", "overlay", 0, f"{layers},userxattr,volatile")
    except OSError:
        if os.spawnlp(os.P_WAIT, "cp", "cp", "-a", "--reflink=auto", f"{image}/.", "rootfs"):
            raise Refused(0, "the image can be neither overlaid nor copied") from None
    # Limits are the node's affair: a killed runtime would leave its cgroups behind. And crun
    # refuses a machine that has both versions of them.
    if os.path.ismount("/sys/fs/cgroup/unified"):
        mount("tmpfs", "/sys/fs/cgroup/unified", "tmpfs", MS_RDONLY)
    move_tree(clone_tree("/sys", True), "/sys")


def _volumes(order: dict[str, Any], aside: str) -> list[tuple[str, int]]:
    """Clone them; those that are to hear of new mounts wait below ``aside``."""
    numbered = enumerate(order["mounts"])
    return [(path, _source(f"{aside}/waiting/{n}", *source)) for n, (path, *source) in numbered]


def _own_processes(order: dict[str, Any]) -> None:
    if any("pid" in names for names in order["join"]):
        mount("proc", "/proc", "proc", MS_NOSUID | MS_NODEV)


def _missing(
    wanted: list[tuple[str, bool]], layers: str, private: tuple[str, ...]
) -> list[tuple[str, str]]:
    """Make layers with the places that the machine's read-only directories lack."""
    found: dict[str, str] = {}
    for path, is_directory in wanted:
        real = os.path.realpath(path)
        if real.split("/")[1] in private or os.path.lexists(real):
            continue
        above = real
        while not os.path.isdir(above):
            above = os.path.dirname(above)
        if above != "/":
            layer = found.setdefault(above, f"{layers}/{len(found)}")
            _make(layer + real[len(above) :], is_directory)
    return sorted(found.items())


def _add_layer(above: str, layer: str, place: str) -> None:
    """Show a directory of the machine and our layer as one.

    An overlay takes one call, but shows nothing that is mounted below, and not every kernel lets
    everyone make one; then each entry is mounted by itself.
    """
    with open("/proc/self/mountinfo") as lines:
        below = any(line.split()[4].startswith(above + "/") for line in lines)
    if not below:
        lower = ":".join(each.translate(_ESCAPES) for each in (layer, above))
        try:
            mount("overlay", place, "overlay", MS_RDONLY, f"lowerdir={lower},userxattr")
        except OSError:
            below = True
    if below:
        entries = [e for e in os.scandir(above) if not e.is_symlink()]
        links = [e for e in os.scandir(above) if e.is_symlink()]
        trees = [(e.name, clone_tree(e.path, True)) for e in entries]
        for link in links:
            os.symlink(os.readlink(link.path), f"{layer}/{link.name}")
        for name, tree in trees:
            _make(f"{layer}/{name}", _is_directory(tree))
        _attach(clone_tree(layer, True), place)
        for name, tree in trees:
            _attach(tree, f"{place}/{name}")


_ESCAPES = {ord(each): f"\\{each}" for each in "\\:,"}


def _source(aside: str, path: str, volume: str, read_only: bool, propagation: str) -> int:
    """Clone what is to be mounted, unless a link planted in the volume leads out of it."""
    inside = volume and f"{os.path.realpath(volume)}/"
    if volume and not os.path.lexists(path) and os.path.realpath(path).startswith(inside):
        # The node has made it below what is mounted there now.
        os.makedirs(path)
        os.chmod(path, stat.S_IMODE(os.stat(volume).st_mode))
    found = os.open(path, os.O_PATH | os.O_CLOEXEC)
    try:
        real = os.readlink(f"/proc/self/fd/{found}")
        if volume and not f"{real}/".startswith(inside):
            raise Refused(0, f"{os.path.relpath(path, volume)!r} leads out of its volume")
        if propagation == "None":
            return clone_tree(f"/proc/self/fd/{found}", read_only, propagation)
        _make(aside, _is_directory(found))
        return bind_tree(f"/proc/self/fd/{found}", aside, read_only, propagation)
    finally:
        os.close(found)


def _make(path: str, is_directory: bool) -> None:
    os.makedirs(path if is_directory else os.path.dirname(path), exist_ok=True)
    if not is_directory and not os.path.lexists(path):
        os.close(os.open(path, os.O_CREAT | os.O_WRONLY, 0o644))


def _is_directory(tree: int) -> bool:
    return stat.S_ISDIR(os.fstat(tree).st_mode)


def _attach(tree: int, path: str) -> None:
    """Mount it there, through links of the container's own; what is missing on the way is made."""
    path = os.path.realpath(path)
    _make(path, _is_directory(tree))
    move_tree(tree, path)
