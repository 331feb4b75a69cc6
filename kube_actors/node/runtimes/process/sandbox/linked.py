"""Fallback sandbox without a mount namespace: a directory with symbolic links to volumes.

Each container gets a root directory, named by ``KUBE_ACTORS_ROOT``, that contains its working
directory. A volume mounted at ``/etc/web`` is the symbolic link ``$KUBE_ACTORS_ROOT/etc/web``. A
program finds it as ``etc/web/x`` (relative) or ``$KUBE_ACTORS_ROOT/etc/web/x``; ``/etc/web/x`` is a
host path.
"""

import os
import shutil
from collections.abc import Mapping, Sequence
from pathlib import Path

from kube_actors.node.confinement import inside_of, parts_below, place_link, read_some
from kube_actors.node.runtimes.process.group import ProcessGroup, Stdin, behind_shell
from kube_actors.node.runtimes.process.sandbox.kubeconfig import write_kubeconfig
from kube_actors.node.runtimes.process.sandbox.volumes import MESSAGE_BYTES_MAX
from kube_actors.node.runtimes.protocol import ContainerConfig, Mount, RuntimeRefused, refused_as
from kube_actors.node.runtimes.security import User
from kube_actors.serialization import remove_tree


class LinkedSandbox:
    """A container's file system without namespaces: a directory with symbolic links to its volumes.

    Creating one raises RuntimeRefused or OSError if it cannot be set up.
    """

    def __init__(
        self, root: Path, config: ContainerConfig, working_dir: str, namespace: str
    ) -> None:
        security = config.security
        for field, value, ours in (
            ("User", security.user, os.geteuid()),
            ("Group", security.group, os.getegid()),
        ):
            if value not in (None, ours):
                text = (
                    f"runAs{field} {value}: without namespaces containers run as the node's {ours}"
                )
                raise RuntimeRefused("CreateContainerConfigError", text)
        self.user = User.of(os.geteuid(), os.getegid(), os.getgroups())
        self._root = root
        self._config = config
        self._directory = build_root(root, config.mounts, working_dir)
        self.env: Mapping[str, str] = {
            "HOME": str(root),
            "TMPDIR": str(root / "tmp"),
            "KUBE_ACTORS_ROOT": str(root),
        }
        write_kubeconfig(root, config.mounts, namespace, dict(config.env))

    def start(self, argv: Sequence[str], env: Mapping[str, str], stdin: Stdin) -> ProcessGroup:
        """Spawn the program in its working directory. Raises RuntimeRefused if it is not found."""
        program = find_program(argv[0], self._root, self._directory, env)
        return ProcessGroup(behind_shell([program, *argv[1:]], self._directory, env), stdin)

    def start_beside(
        self, argv: Sequence[str], env: Mapping[str, str], running: ProcessGroup, stdin: Stdin
    ) -> ProcessGroup:
        """Spawn an exec command just like the main program: there are no namespaces to join."""
        return self.start(argv, env, stdin)

    def termination_message(self) -> str:
        """Return the last ``MESSAGE_BYTES_MAX`` bytes of the container's termination log."""
        config = self._config
        try:
            base, parts = locate_on_host(self._root, config.mounts, config.termination_message_path)
            if not parts:
                # A volume of one file, mounted in its place.
                base, parts = base.parent, (base.name,)
            return read_some(base, parts, MESSAGE_BYTES_MAX, last=True).decode("utf-8", "replace")
        except OSError:
            return ""

    def remove(self) -> None:
        """Delete the container's root directory and its links."""
        remove_tree(self._root)


def build_root(root: Path, mounts: Sequence[Mount], working_dir: str) -> Path:
    """Create a container's root directory, with a symbolic link for each volume mount.

    Returns the host path of the container's working directory.
    """
    root.mkdir(parents=True, exist_ok=True)
    (root / "tmp").mkdir(exist_ok=True)
    placed: list[Mount] = []
    with refused_as("CreateContainerError"):
        for mount in sorted(mounts, key=lambda mount: len(parts_below(mount.container_path))):
            base, parts = locate_on_host(root, placed, mount.container_path)
            if not parts_below(mount.container_path):
                raise RuntimeRefused("CreateContainerError", "a volume cannot be mounted at /")
            if parts:
                place_link(base, parts, mount.host_path)
            placed.append(mount)
        base, parts = locate_on_host(root, placed, working_dir)
        # Links that the pod made in a volume may be followed if they stay inside it.
        if parts or base != root:
            inside_of(base, parts)
    return inside(root, working_dir)


def locate_on_host(root: Path, mounts: Sequence[Mount], path: str) -> tuple[Path, tuple[str, ...]]:
    """Map a container path to a host directory (root or volume) and the components below it.

    Only the volume mounts are considered, never links that the container created. Raises Escapes.
    """
    parts = parts_below(path)
    found, depth = root, 0
    for mount in mounts:
        at = parts_below(mount.container_path)
        if len(at) > depth and parts[: len(at)] == at:
            found, depth = mount.host_path, len(at)
    return found, parts[depth:]


def inside(root: Path, path: str) -> Path:
    """Convert a path in the container to a host path below ``root``. Raises RuntimeRefused."""
    with refused_as("CreateContainerError"):
        return root.joinpath(*parts_below(path))


def find_program(name: str, root: Path, directory: Path, env: Mapping[str, str]) -> str:
    """Find an executable, preferring a mounted file over the host's. Raises RuntimeRefused."""
    if "/" in name:
        places = (inside(root, name), Path(name)) if name.startswith("/") else (directory / name,)
        found = next(filter(None, map(shutil.which, map(str, places))), None)
        why = "permission denied" if any(map(Path.exists, places)) else "no such file or directory"
    else:
        found = shutil.which(name, path=env.get("PATH", os.defpath))
        why = "executable file not found in $PATH"
    if found is None:
        raise RuntimeRefused("RunContainerError", f'exec: "{name}": {why}')
    return found
