"""Decides which host paths a container gets through mounts of their own, such as Python's.

A read-only volume shows only its own files, even if it covers such a path, unless the container
names what the volume would hide. In a writable volume the path is always mounted, since any script
may call Python.
"""

import os
import re
import stat
import sys
from collections.abc import Iterable, Sequence
from pathlib import Path

from kube_actors.node.confinement import make_directory, write_new
from kube_actors.node.images import Image, python_paths, site_directories
from kube_actors.node.runtimes.protocol import ContainerConfig, Mount
from kube_actors.node.runtimes.security import User

PRIVATE = ("dev", "proc", "run", "sys", "tmp")
"""A container gets its own copy of these; all other host directories are overlaid."""
_OF_PROGRAMS = ("bin", "sbin", "lib", "lib64", "libexec", "pyvenv.cfg")
_OF_LINKING = ("/etc/alternatives", "/etc/ld.so.cache")
_ON_PYTHON = re.compile(r"python|nginx", re.IGNORECASE)  # The built-in nginx is a Python program.


def host_paths(
    config: ContainerConfig, image: Image, user: User | None, *, bare: bool
) -> tuple[list[str], list[str]]:
    """Return the host paths to mount in a container, and the directories to replace by empty ones.

    ``user`` is None where a container cannot switch users, and ``bare`` is as for MountedSandbox.
    """
    named = (*image.entrypoint, *image.arguments)
    if bare:
        shown, closed = _programs(named), list[str]()
    else:
        shown, closed = _unreachable((*python_paths(), *named), user)
    volumes = {Path("/", mount.container_path): mount for mount in config.mounts}
    needed = {Path(each) for each in named if each.startswith("/") and os.path.isfile(each)}
    if _runs_python(config, image):
        prefixes = (sys.prefix, sys.base_prefix, os.path.realpath(sys.base_prefix))
        needed |= {Path(prefix, name) for prefix in prefixes for name in _OF_PROGRAMS}
        needed |= set(map(Path, site_directories()))
        # A project's sources give way to a volume, unless containers get them as mounts anyway.
        needed |= {Path(path) for path in python_paths() if path in shown or os.path.isfile(path)}
    needed |= {Path(path) for path in shown if _is_in_writable_volume(Path(path), volumes)}
    inside: list[Path] = []
    for path in sorted(needed):
        if set(inside).isdisjoint(path.parents) and _has_room_in_volume(path, volumes):
            inside.append(path)

    def uncovered(paths: Iterable[str]) -> list[str]:
        return [path for path in paths if volumes.keys().isdisjoint(Path(path).parents)]

    return [*uncovered(shown), *map(str, inside)], uncovered(closed)


def make_mount_points(mounts: dict[str, Mount], node_dir: Path) -> None:
    """Create the mount points that lie in read-only volumes of the node, as the kubelet does."""
    by_path = {Path(path): mount for path, mount in mounts.items()}
    for path, mount in by_path.items():
        if not (above := next((up for up in path.parents if up in by_path), None)):
            continue
        outer, parts = by_path[above], path.relative_to(above).parts
        is_ours = outer.volume == outer.host_path and outer.host_path.is_relative_to(node_dir)
        if outer.read_only and is_ours and not os.path.lexists(outer.host_path.joinpath(*parts)):
            if mount.host_path.is_dir():
                make_directory(outer.host_path, parts)
            else:
                write_new(outer.host_path, parts, b"", 0o644)


def _runs_python(config: ContainerConfig, image: Image) -> bool:
    """Check whether a container's image or command names Python, or a script of its packages."""
    command = (*image.entrypoint, *image.arguments, *config.command, *config.args)
    if _ON_PYTHON.search(" ".join((config.image, *command, *image.env))):
        return True
    words = set(re.findall(r"[\w.-]+", " ".join(command)))
    scripts = Path(sys.prefix, "bin")
    return sys.prefix != sys.base_prefix and not words.isdisjoint(os.listdir(scripts))


def _is_in_writable_volume(path: Path, volumes: dict[Path, Mount]) -> bool:
    nearest = next((volumes[above] for above in path.parents if above in volumes), None)
    return nearest is not None and not nearest.read_only


def _has_room_in_volume(path: Path, volumes: dict[Path, Mount]) -> bool:
    """Check that a volume covers ``path``, and has at most an earlier run's mount point there."""
    above = next((up for up in (path, *path.parents) if up in volumes), path)
    if above == path or not path.exists():
        return False
    place = volumes[above].host_path / path.relative_to(above)
    try:
        return not (any(place.iterdir()) if place.is_dir() else place.lstat().st_size)
    except OSError as error:
        return isinstance(error, FileNotFoundError)


def _programs(named: Sequence[str]) -> list[str]:
    """Return the host paths of programs and libraries, including this Python installation."""
    pythons = (sys.prefix, sys.base_prefix, os.path.realpath(sys.base_prefix))
    tops = dict.fromkeys(("/", "/usr", "/usr/local", *pythons))
    every = [*(Path(top, name) for top in tops for name in _OF_PROGRAMS), *map(Path, _OF_LINKING)]
    # Skip top-level symbolic links: the launcher recreates them anyway.
    found = [e for e in every if e.exists() and not (len(e.parts) == 2 and e.is_symlink())]
    files = (Path(each) for each in named if each.startswith("/") and os.path.isfile(each))
    return [*map(str, (*found, *(e for e in files if set(e.parents).isdisjoint(every))))]


def _unreachable(paths: Sequence[str], user: User | None) -> tuple[list[str], list[str]]:
    """Find the host paths that a container needs, but reaches only through mounts of their own.

    They lie below a directory that containers replace, such as /tmp, or that ``user`` may not
    enter, such as /root. Returns them, and the directories of the second kind. Those are replaced
    by empty ones, so that nothing else in them becomes readable.
    """
    shown: list[Path] = []
    closed: set[Path] = set()
    for path in sorted({Path(os.path.normpath(path)) for path in paths if path.startswith("/")}):
        if len(path.parts) <= 2 or not os.path.exists(path) or set(shown) & set(path.parents):
            continue
        if path.parts[1] in PRIVATE:
            shown.append(path)
        elif user and (barriers := [up for up in path.parents if not _may_enter(up, user)]):
            shown.append(path)
            closed.add(barriers[-1])
    return list(map(str, shown)), sorted(map(str, closed))


def _may_enter(directory: Path, user: User) -> bool:
    if user.uid == 0:
        return True
    found = directory.stat()
    if found.st_uid == user.uid:
        return bool(found.st_mode & stat.S_IXUSR)
    return bool(found.st_mode & (stat.S_IXGRP if found.st_gid in user.groups else stat.S_IXOTH))
