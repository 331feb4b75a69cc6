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
# The same options as runc's.
_DEV_OPTIONS = "mode=0755,size=65536k"
_DEVICE_LINKS = {"fd": "", "stdin": "/0", "stdout": "/1", "stderr": "/2"}


def build_container_root(order: dict[str, Any]) -> None:
    """Build the container's root from host directories and its own mounts, and chroot into it.

    ``order`` is the node's request that describes the container. Mount targets and links that come
    from the pod are followed only after the chroot, so they cannot lead out of it.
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
    # Mount host devices read-only: they can still be written, but not chmod-ed.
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
    # Cover the old root instead of unmounting it: it becomes unreachable, and unmounting would wait
    # for every CPU.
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
        # PID 1 is the pause process, so redirect /proc/1/fd/* to the program's descriptors.
        mount("tmpfs", "/proc/1/fd", "tmpfs", MS_NOSUID | MS_NODEV, "mode=0555,size=4k")
        for number in range(3):
            os.symlink(f"/proc/{os.getpid()}/fd/{number}", f"/proc/1/fd/{number}")


def mount_bundle(order: dict[str, Any]) -> None:
    """Mount the root file system and the volumes that an OCI bundle refers to."""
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
        # "volatile" skips fsync: the container's writes are discarded when it is removed.
        mount("overlay", "rootfs", "overlay", 0, f"{layers},userxattr,volatile")
    except OSError:
        if os.spawnlp(os.P_WAIT, "cp", "cp", "-a", "--reflink=auto", f"{image}/.", "rootfs"):
            raise Refused(0, "the image can be neither overlaid nor copied") from None
    # The node manages cgroups itself, since a killed OCI runtime would leak them. Hide the v2
    # hierarchy, because crun rejects a machine that has both versions.
    if os.path.ismount("/sys/fs/cgroup/unified"):
        mount("tmpfs", "/sys/fs/cgroup/unified", "tmpfs", MS_RDONLY)
    move_tree(clone_tree("/sys", True), "/sys")


def _volumes(order: dict[str, Any], aside: str) -> list[tuple[str, int]]:
    """Clone the volume mounts; those with mount propagation are staged below ``aside``."""
    numbered = enumerate(order["mounts"])
    return [(path, _source(f"{aside}/waiting/{n}", *source)) for n, (path, *source) in numbered]


def _own_processes(order: dict[str, Any]) -> None:
    if any("pid" in names for names in order["join"]):
        mount("proc", "/proc", "proc", MS_NOSUID | MS_NODEV)


def _missing(
    wanted: list[tuple[str, bool]], layers: str, private: tuple[str, ...]
) -> list[tuple[str, str]]:
    """Create overlay layers with the mount points that the read-only host directories lack."""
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
    """Mount a merged view of the host directory ``above`` and our ``layer`` at ``place``.

    An overlay needs one call, but hides submounts and is not always permitted. In those cases each
    directory entry is mounted separately.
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
    """Clone a mount's source path; raise Refused if a symbolic link leads out of its volume."""
    inside = volume and f"{os.path.realpath(volume)}/"
    if volume and not os.path.lexists(path) and os.path.realpath(path).startswith(inside):
        # The node created this directory, but a later mount hides it: create it again.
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
    """Attach a mount tree at ``path``, following links and creating the mount point if needed."""
    path = os.path.realpath(path)
    _make(path, _is_directory(tree))
    move_tree(tree, path)
