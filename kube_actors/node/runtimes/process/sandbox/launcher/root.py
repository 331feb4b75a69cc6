"""Builds a container's root file system in its new process, before exec."""

import errno
import marshal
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
from kube_actors.node.runtimes.process.sandbox.launcher.overlays import ESCAPES, WritableLayer

_DEVICES = ("full", "null", "random", "tty", "urandom", "zero")
# The same options as runc's.
_DEV_OPTIONS = "mode=0755,size=65536k"
_DEVICE_LINKS = {"fd": "", "stdin": "/0", "stdout": "/1", "stderr": "/2"}


def build_container_root(order: dict[str, Any]) -> WritableLayer:
    """Build the container's root from host directories and its own mounts, and chroot into it.

    ``order`` is the node's request that describes the container. Mount targets and links that come
    from the pod are followed only after the chroot, so they cannot lead out of it.
    """
    root: str = order["root"]
    check(libc.sethostname(order["hostname"].encode(), len(order["hostname"].encode())))
    layer = WritableLayer(order)
    mounts = _volumes(order, order["layers"])
    _own_processes(order)
    own = [("/proc", clone_tree("/proc")), ("/sys", clone_tree("/sys", True))]
    # Mount host devices read-only: they can still be written, but not chmod-ed.
    names = _DEVICES if order["own_terminals"] else (*_DEVICES, "ptmx", "pts")
    devices = filter(os.path.exists, (f"/dev/{name}" for name in names))
    own += [(path, clone_tree(path, path != "/dev/pts")) for path in devices]
    if "image" in order:
        _mount_image(order["image"], root, [*order["volumes"].values()])
        if order.get("owners"):
            _give_directories(root, order["owners"])
        mounts += [(path, clone_tree(root + inside)) for path, inside in order["volumes"].items()]
        mounts.sort(key=lambda each: each[0].count("/"))
    mount(root, root, "", MS_BIND)
    layer.add([(path, root + path) for path in order["host"]])
    for number, (path, tree) in enumerate(mounts):
        if path in order["layered"]:
            os.close(tree)
            mounts[number] = path, _layered(layer, path, f"{order['layers']}/views/{number}")
    os.chdir(root)
    # Cover the old root instead of unmounting it: it becomes unreachable, and unmounting would wait
    # for every CPU.
    mount(root, "/", "", MS_MOVE)
    os.chroot(".")
    os.makedirs("/dev", exist_ok=True)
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
    # Before the mounts, which would create a directory above a volume for root, and again in them.
    _make_owned(order)
    of_pod = {path for path, _, volume, *_ in order["mounts"] if volume}
    for path, tree in mounts:
        try:
            _attach(tree, path)
        except OSError as error:
            if error.errno != errno.EROFS:
                raise
            if path in of_pod:
                raise Refused(0, f"{path} cannot be created in a read-only volume") from None
            _add_mount_point(os.path.realpath(path), _is_directory(tree))
            _attach(tree, path)
    # After the mounts, since a project's directory may hold one.
    for path in filter(os.path.isfile, order.get("kubeconfigs", ())):
        mount("/dev/null", path, "", MS_BIND)
    _make_owned(order)
    os.makedirs(order["directory"], exist_ok=True)
    if order["sealed"]:
        layer.seal()
        seal(os.open("/", os.O_PATH))
    return layer


def _add_mount_point(path: str, is_directory: bool) -> None:
    """Add an entry to a read-only host directory, by covering it with mounts of its own entries."""
    directory = os.path.dirname(path)
    while not os.path.exists(directory):
        directory = os.path.dirname(directory)
    entries = list(os.scandir(directory))
    links = {each.path: os.readlink(each.path) for each in entries if each.is_symlink()}
    trees = {each.path: clone_tree(each.path) for each in entries if each.path not in links}
    mode = stat.S_IMODE(os.stat(directory).st_mode)
    mount("tmpfs", directory, "tmpfs", MS_NOSUID | MS_NODEV, f"mode={mode:o}")
    for place, target in links.items():
        os.symlink(target, place)
    for place, tree in trees.items():
        _attach(tree, place)
    _make(path, is_directory)
    seal(os.open(directory, os.O_PATH))


def _make_owned(order: dict[str, Any]) -> None:
    for path in order["owned"]:
        if not os.path.lexists(path):
            os.makedirs(path)
            if "become" in order:
                os.chown(path, *order["become"][:2])


def _layered(layer: WritableLayer, path: str, place: str) -> int:
    """Return a detached, writable view of a host directory that every user may enter."""
    layer.add([(os.path.realpath(path), place)])
    if os.access(place, os.W_OK):
        os.chmod(place, stat.S_IMODE(os.stat(place).st_mode) | 0o055)
    return clone_tree(place)


def _guard(order: dict[str, Any]) -> None:
    for path in filter(os.path.exists, order["protected"]):
        move_tree(clone_tree(path, True), path)
    for path in filter(os.path.exists, order["hidden"]):
        if os.path.isdir(path):
            mount("tmpfs", path, "tmpfs", MS_RDONLY, "mode=0555,size=4k")
        else:
            mount("/dev/null", path, "", MS_BIND)


def mount_bundle(order: dict[str, Any]) -> None:
    """Mount the root file system and the volumes that an OCI bundle refers to."""
    bundle = order["bundle"]
    mounts = _volumes(order, bundle)
    _own_processes(order)
    for number, (_, tree) in enumerate(mounts):
        _attach(tree, f"{bundle}/mounts/{number}")
    os.mkdir(root := f"{bundle}/rootfs")
    _mount_image(order["image"], root, order["volumes"])
    if order["owners"]:
        _give_directories(root, order["owners"])
    # Outside the root, where no mount of the pod can cover them before they are bound.
    for number, path in enumerate(order["volumes"]):
        _attach(clone_tree(root + path), f"{bundle}/declared/{number}")
    # The node manages cgroups itself, since a killed OCI runtime would leak them. Hide the v2
    # hierarchy, because crun rejects a machine that has both versions.
    if os.path.ismount("/sys/fs/cgroup/unified"):
        mount("tmpfs", "/sys/fs/cgroup/unified", "tmpfs", MS_RDONLY)
    move_tree(clone_tree("/sys", True), "/sys")


def _mount_image(image: str, root: str, volumes: list[str]) -> None:
    """Put a writable view of an image at ``root``, with the directories of its ``volumes``."""
    os.chdir(os.path.dirname(root))
    for name in ("upper", "work"):
        os.mkdir(name)
    try:
        layers = f"lowerdir={image.translate(ESCAPES)},upperdir=upper,workdir=work"
        # "volatile" skips fsync: the container's writes are discarded when it is removed.
        mount("overlay", root, "overlay", 0, f"{layers},userxattr,volatile")
    except OSError:
        if os.spawnlp(os.P_WAIT, "cp", "cp", "-a", "--reflink=auto", f"{image}/.", root):
            raise Refused(0, "the image can be neither overlaid nor copied") from None
    for path in volumes:
        os.makedirs(root + path, exist_ok=True)


def _give_directories(root: str, listing: str) -> None:
    with open(listing, "rb") as file:
        for path, uid, gid, mode in marshal.load(file):
            try:
                os.chown(place := os.path.join(os.fsencode(root), path), uid, gid)
                os.chmod(place, mode)
            except OSError:
                continue  # The owner is beyond the subordinate IDs.


def _volumes(order: dict[str, Any], aside: str) -> list[tuple[str, int]]:
    """Clone the volume mounts; those with mount propagation are staged below ``aside``."""
    numbered = enumerate(order["mounts"])
    return [(path, _source(f"{aside}/waiting/{n}", *source)) for n, (path, *source) in numbered]


def _own_processes(order: dict[str, Any]) -> None:
    if any("pid" in names for names in order["join"]):
        mount("proc", "/proc", "proc", MS_NOSUID | MS_NODEV)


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
