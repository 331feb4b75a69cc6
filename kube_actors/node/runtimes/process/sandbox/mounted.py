"""A container in namespaces of its own: its mounts, its processes, its name, its user.

The machine's directories are there, read-only, in place of an image; volumes lie at their true
paths. The root is a directory on the disk, so what a program writes beside its volumes takes no
memory. The mounts are made by the ``launcher`` for each run, and end with its last process.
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

# Of these a container has its own; everything else of the machine is there, read-only.
_PRIVATE = ("dev", "proc", "run", "sys", "tmp")
_OURS = tuple({sys.prefix, sys.base_prefix, str(Path(__file__).parents[5])})
_OF_PROGRAMS = ("bin", "sbin", "lib", "lib64", "libexec", "pyvenv.cfg")
_OF_LINKING = ("/etc/alternatives", "/etc/ld.so.cache")


class MountedPlace:
    """``directory`` is its own; ``hidden`` is the machine's that no pod sees.

    Among real images it is ``bare``: of the machine it has programs and libraries, and the files
    that its image names. Raises RuntimeRefused, OSError.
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
        """Build the root around a new process that waits to become the program."""
        order = {**self._root, **self._program, "argv": list(argv), "env": dict(env)}
        return self._pod.start(self._config, order, stdin)

    def start_beside(
        self,
        argv: Sequence[str],
        env: Mapping[str, str],
        running: ProcessGroup,
        stdin: Stdin = Stdin.NOTHING,
    ) -> ProcessGroup:
        """Join the namespaces of the container's program, and be whom that is."""
        order = {**self._program, "argv": list(argv), "env": dict(env)}
        return self._pod.launcher.start(order, stdin, self._pod.beside(running))

    def remove(self) -> None:
        """Take root, layers and message off the disk."""
        remove_tree(self._directory)


def _identity(asked: Security, user: User, *, has_users: bool) -> dict[str, Any]:
    """Without root there is one user only; he can have any number, though."""
    uid, gid, held = user.uid, user.gid, asked.capabilities
    return {
        **({"become": (uid, gid, list(user.groups))} if has_users else {"appear_as": (uid, gid)}),
        "dropped": [number for number, name in enumerate(CAPABILITIES) if name not in held],
        "no_new_privileges": asked.no_new_privileges,
        "seccomp": compiled(asked.denied_calls),
    }


def _directories() -> list[str]:
    return [each.name for each in Path("/").iterdir() if not each.is_symlink()]


def _programs(named: Sequence[str]) -> list[str]:
    """Return where the machine has programs and what they are linked with, this Python too."""
    pythons = (sys.prefix, sys.base_prefix, os.path.realpath(sys.base_prefix))
    tops = dict.fromkeys(("/", "/usr", "/usr/local", *pythons))
    every = [*(Path(top, name) for top in tops for name in _OF_PROGRAMS), *map(Path, _OF_LINKING)]
    # The links at the top are there anyway.
    found = [e for e in every if e.exists() and not (len(e.parts) == 2 and e.is_symlink())]
    files = (Path(each) for each in named if each.startswith("/") and os.path.isfile(each))
    return [*map(str, (*found, *(e for e in files if set(e.parents).isdisjoint(every))))]


def _is_private(path: str) -> bool:
    """Return whether a path of the machine lies where a container has its own."""
    parts = Path(path).parts
    return len(parts) > 2 and parts[0] == "/" and parts[1] in _PRIVATE and Path(path).exists()
