"""Container sandbox with its own mount, PID, UTS and user namespaces.

The host's directories, below a private writable layer, take the place of an image, and volumes are
at their real paths. The ``launcher`` creates the mounts for each run; they disappear when its last
process exits.
"""

import os
import stat
import sys
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from kube_actors.node.images import Image, python_paths, site_directories
from kube_actors.node.runtimes.process.group import ProcessGroup, Stdin
from kube_actors.node.runtimes.process.sandbox.namespaces import PodNamespaces
from kube_actors.node.runtimes.process.sandbox.seccomp import compiled
from kube_actors.node.runtimes.process.sandbox.volumes import Volumes, clean
from kube_actors.node.runtimes.protocol import ContainerConfig, Mount
from kube_actors.node.runtimes.security import (
    CAPABILITIES,
    MASKED_PATHS,
    READ_ONLY_PATHS,
    Security,
    User,
)
from kube_actors.serialization import remove_tree

# A container gets its own copy of these; all other host directories are overlaid.
_PRIVATE = ("dev", "proc", "run", "sys", "tmp")
_OF_PROGRAMS = ("bin", "sbin", "lib", "lib64", "libexec", "pyvenv.cfg")
_OF_LINKING = ("/etc/alternatives", "/etc/ld.so.cache")


class MountedSandbox:
    """Runs a host program as a container in Linux namespaces, with its files in ``directory``.

    The container sees a copy of the host's directories, except the path ``hidden``. If ``bare`` is
    true, as in a pod that otherwise runs OCI images, it sees only the host's programs and libraries
    and the files named in the image's command. Raises RuntimeRefused, OSError.
    """

    env: Mapping[str, str] = {"HOME": "/", "TMPDIR": "/tmp", "KUBE_ACTORS_ROOT": "/"}

    def __init__(
        self,
        pod: PodNamespaces,
        directory: Path,
        config: ContainerConfig,
        image: Image,
        hidden: Path,
        *,
        bare: bool = False,
    ) -> None:
        self._pod, self._directory, self._config = pod, directory, config
        asked, has_users = config.security, "users" in pod.launcher.can
        uid = os.geteuid() if asked.user is None else asked.user
        gid = os.getegid() if asked.group is None else asked.group
        self.user = User.of(uid, gid, asked.groups if has_users else ())
        named = (*image.entrypoint, *image.arguments)
        if bare:
            shown, closed = _programs(named), list[str]()
        else:
            shown, closed = _unreachable(
                (*python_paths(), *named), self.user if has_users else None
            )
        ours = [Mount(path, Path(path), True) for path in shown]
        covers = [Mount(path, directory / f"cover-{n}") for n, path in enumerate(closed)]
        guarded = not config.security.privileged
        volumes = Volumes(config, directory / "message", (*covers, *ours, pod.shared_memory))
        self.termination_message = volumes.termination_message
        for place in (directory / "root", *(cover.host_path for cover in covers)):
            place.mkdir(exist_ok=True)
            place.chmod(0o755)
        host = _top_level(links_only=bare)
        layered = [
            path for path, mount in volumes.mounts.items() if mount in ours and os.path.isdir(path)
        ]
        trees = (p for p in (*host, "/usr/local", *site_directories()) if os.path.realpath(p) == p)
        homes = (image.env.get("HOME"), image.working_dir) if image.user is not None else ()
        self._program = {
            "directory": clean(config.working_dir or image.working_dir),
            **_identity(asked, self.user, has_users=has_users),
        }
        self._root = {
            "root": str(directory / "root"),
            "host": host,
            "layer": pod.launcher.layer,
            "layered": [] if bare or asked.read_only_root else layered,
            "skeleton": "" if has_users else str(hidden / "skeleton"),
            "skeleton_trees": list(trees) if pod.launcher.layer and not bare else [],
            "owned": [clean(path) for path in homes if path],
            "own_terminals": bare,
            "layers": str(directory / "layers"),
            "hostname": pod.hostname,
            "hidden": [str(hidden), *MASKED_PATHS * guarded],
            "mounts": volumes.order,
            "protected": READ_ONLY_PATHS * guarded,
            "is_init": pod.has_pids and pod.is_alone(config),
            "sealed": config.security.read_only_root,
        }

    def start(self, argv: Sequence[str], env: Mapping[str, str], stdin: Stdin) -> ProcessGroup:
        """Spawn the container's process and build its root file system.

        The process executes its command only once ``open_gate`` is called on the returned group.
        """
        order = {**self._root, **self._program, "argv": list(argv), "env": dict(env)}
        return self._pod.start(self._config, order, stdin)

    def start_beside(
        self, argv: Sequence[str], env: Mapping[str, str], running: ProcessGroup, stdin: Stdin
    ) -> ProcessGroup:
        """Spawn an exec command in the container's namespaces, as the container's user."""
        order = {**self._program, "argv": list(argv), "env": dict(env)}
        return self._pod.launcher.start(order, stdin, self._pod.beside(running))

    def remove(self) -> None:
        """Delete the container's root, overlay layers and termination log."""
        remove_tree(self._directory)


def _identity(asked: Security, user: User, *, has_users: bool) -> dict[str, Any]:
    """Return the launcher's user and privilege settings; without root, the UID is only mapped."""
    uid, gid, held = user.uid, user.gid, asked.capabilities
    return {
        **({"become": (uid, gid, list(user.groups))} if has_users else {"map_user": (uid, gid)}),
        "dropped": [number for number, name in enumerate(CAPABILITIES) if name not in held],
        "no_new_privileges": asked.no_new_privileges,
        "seccomp": compiled(asked.denied_calls),
    }


def _top_level(*, links_only: bool) -> list[str]:
    """Return the host's top-level directories and links that a container sees."""
    entries = [entry for entry in os.scandir("/") if entry.name not in (*_PRIVATE, "lost+found")]
    return sorted(e.path for e in entries if e.is_symlink() or (e.is_dir() and not links_only))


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
        if path.parts[1] in _PRIVATE:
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
