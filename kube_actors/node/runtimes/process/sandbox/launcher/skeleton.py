"""The skeleton layer, which makes other users' directories writable for a node without root.

In a user namespace, overlayfs cannot copy up anything whose owner is unmapped. But a merged
directory takes its owner from the topmost layer. The skeleton lies above the host's directories and
repeats them, empty and owned by us, together with the small files of /etc. It is built once, in
memory, and all containers of the node share it.
"""

import os
import stat

from kube_actors.node.runtimes.process.sandbox.launcher.kernel import MS_NODEV, MS_NOSUID, mount

_DIRECTORIES_MAX = 500
"""How many directories of each tree are repeated, breadth first."""
_FILE_BYTES_MAX = 64 << 10


def build_skeleton(place: str, trees: list[str]) -> None:
    """Mount the skeleton of the host directories ``trees`` at ``place``, unless it is there."""
    if os.path.ismount(place):
        return
    os.makedirs(place, exist_ok=True)
    mount("tmpfs", place, "tmpfs", MS_NOSUID | MS_NODEV, "mode=0755")
    for tree in trees:
        queue = [tree]
        for path in queue:
            try:
                if _repeat(path, place + path, tree) and len(queue) < _DIRECTORIES_MAX:
                    queue += _scan(path, place)[: _DIRECTORIES_MAX - len(queue)]
            except OSError:
                continue


def _repeat(path: str, copy: str, tree: str) -> bool:
    """Repeat one directory if it needs that; return whether its subdirectories may need it."""
    found = os.lstat(path)
    is_shared = bool(found.st_mode & stat.S_IWOTH)
    # Unmapped owners appear as "nobody", which may be our own user, so the IDs do not suffice.
    is_ours = (found.st_uid, found.st_gid) == (os.geteuid(), os.getegid()) and not is_shared
    if (is_ours and os.access(path, os.W_OK)) or not os.access(path, os.X_OK):
        return False
    os.makedirs(copy, exist_ok=True)
    os.chmod(copy, stat.S_IMODE(found.st_mode) | stat.S_IRWXU)
    return not is_shared and found.st_dev == os.lstat(tree).st_dev


def _scan(path: str, place: str) -> list[str]:
    """Copy a directory's configuration files, and return its subdirectories."""
    entries = list(os.scandir(path))
    for entry in entries:
        copy_configuration(entry.path, place + entry.path)
    return sorted(entry.path for entry in entries if entry.is_dir(follow_symlinks=False))


def copy_configuration(path: str, copy: str) -> bool:
    """Copy ``path`` if it is a link or a small readable file below /etc; return whether it was."""
    if not path.startswith("/etc/"):
        return False
    found = os.lstat(path)
    if stat.S_ISLNK(found.st_mode):
        os.symlink(os.readlink(path), copy)
        return True
    is_small = stat.S_ISREG(found.st_mode) and found.st_size <= _FILE_BYTES_MAX
    if not (is_small and os.access(path, os.R_OK)):
        return False
    with open(path, "rb", buffering=0) as source, open(copy, "xb") as target:
        os.fchmod(target.fileno(), found.st_mode & 0o777)
        target.write(source.read())
    return True
