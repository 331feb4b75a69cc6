"""Container sandbox with its own mount, PID, UTS and user namespaces.

The host's directories are mounted read-only instead of an image, and volumes are at their real
paths. The root is a directory on disk, so writes outside volumes use no memory. The ``launcher``
creates the mounts for each run; they disappear when its last process exits.
"""

import os
import sys
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from kube_actors.node.images import Image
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

# A container gets its own copy of these; all other host directories are mounted read-only.
_PRIVATE = ("dev", "proc", "run", "sys", "tmp")
_OURS = tuple({sys.prefix, sys.base_prefix, str(Path(__file__).parents[5])})
_OF_PROGRAMS = ("bin", "sbin", "lib", "lib64", "libexec", "pyvenv.cfg")
_OF_LINKING = ("/etc/alternatives", "/etc/ld.so.cache")


class MountedSandbox:
    """Runs a host program as a container in Linux namespaces, with its files in ``directory``.

    The container sees the host's directories read-only, except the path ``hidden``. If ``bare`` is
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
        named = (*image.entrypoint, *image.arguments)
        shown = _programs(named) if bare else filter(_is_private, (*_OURS, *named))
        ours = [Mount(path, Path(path), True) for path in shown]
        guarded = not config.security.privileged
        volumes = Volumes(config, directory / "message", (*ours, pod.shared_memory))
        self.termination_message = volumes.termination_message
        (directory / "root").mkdir(exist_ok=True)
        asked, has_users = config.security, "users" in pod.launcher.can
        uid = os.geteuid() if asked.user is None else asked.user
        gid = os.getegid() if asked.group is None else asked.group
        self.user = User.of(uid, gid, asked.groups if has_users else ())
        self._program = {
            "directory": clean(config.working_dir or image.working_dir),
            **_identity(asked, self.user, has_users=has_users),
        }
        self._root = {
            "root": str(directory / "root"),
            "private": (*_PRIVATE, *_directories()) if bare else _PRIVATE,
            "own_terminals": bare,
            "layers": str(directory / "layers"),
            "hostname": pod.hostname,
            "hidden": [str(hidden), *MASKED_PATHS * guarded],
            "mounts": volumes.order,
            "protected": READ_ONLY_PATHS * guarded,
            "is_first": pod.has_pids and pod.is_alone(config),
            "sealed": config.security.read_only_root,
        }

    def start(
        self, argv: Sequence[str], env: Mapping[str, str], stdin: Stdin = Stdin.NOTHING
    ) -> ProcessGroup:
        """Spawn the container's process and build its root file system.

        The process executes its command only once ``open_gate`` is called on the returned group.
        """
        order = {**self._root, **self._program, "argv": list(argv), "env": dict(env)}
        return self._pod.start(self._config, order, stdin)

    def start_beside(
        self,
        argv: Sequence[str],
        env: Mapping[str, str],
        running: ProcessGroup,
        stdin: Stdin = Stdin.NOTHING,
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


def _directories() -> list[str]:
    return [each.name for each in Path("/").iterdir() if not each.is_symlink()]


def _programs(named: Sequence[str]) -> list[str]:
    """Return the host paths of programs and libraries, including this Python installation."""
    pythons = (sys.prefix, sys.base_prefix, os.path.realpath(sys.base_prefix))
    tops = dict.fromkeys(("/", "/usr", "/usr/local", *pythons))
    every = [*(Path(top, name) for top in tops for name in _OF_PROGRAMS), *map(Path, _OF_LINKING)]
    # Skip top-level symbolic links: the launcher recreates them anyway.
    found = [e for e in every if e.exists() and not (len(e.parts) == 2 and e.is_symlink())]
    files = (Path(each) for each in named if each.startswith("/") and os.path.isfile(each))
    return [*map(str, (*found, *(e for e in files if set(e.parents).isdisjoint(every))))]


def _is_private(path: str) -> bool:
    """Check whether a host path is below a directory that containers replace, such as /tmp."""
    parts = Path(path).parts
    return len(parts) > 2 and parts[0] == "/" and parts[1] in _PRIVATE and Path(path).exists()
