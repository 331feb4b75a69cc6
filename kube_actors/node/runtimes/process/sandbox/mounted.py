"""Container sandbox with its own mount, PID, UTS and user namespaces.

The host's directories, below a private writable layer, take the place of an image, and volumes are
at their real paths. The ``launcher`` creates the mounts for each run; they disappear when its last
process exits.
"""

import os
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from kube_actors.host import user_kubeconfigs
from kube_actors.node.images import Image, site_directories
from kube_actors.node.runtimes.process.group import ProcessGroup, Stdin
from kube_actors.node.runtimes.process.sandbox.host_paths import (
    PRIVATE,
    host_paths,
    make_mount_points,
)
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
        security, has_users = config.security, "users" in pod.launcher.can
        uid = os.geteuid() if security.user is None else security.user
        gid = os.getegid() if security.group is None else security.group
        self.user = User.of(uid, gid, security.groups if has_users else ())
        shown, closed = host_paths(config, image, self.user if has_users else None, bare=bare)
        ours = [Mount(path, Path(path), True) for path in shown]
        covers = [Mount(path, directory / f"cover-{n}") for n, path in enumerate(closed)]
        guarded = not config.security.privileged
        volumes = Volumes(config, directory / "message", (*covers, *ours, pod.shared_memory))
        make_mount_points(volumes.mounts, hidden)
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
            **identity_order(security, self.user, has_users=has_users),
        }
        self._root = {
            "root": str(directory / "root"),
            "host": host,
            "layer": pod.launcher.layer,
            "layered": [] if bare or security.read_only_root else layered,
            "skeleton": "" if has_users else str(hidden / "skeleton"),
            "skeleton_trees": list(trees) if pod.launcher.layer and not bare else [],
            "owned": [clean(path) for path in homes if path],
            "own_terminals": bare,
            "layers": str(directory / "layers"),
            "hostname": pod.hostname,
            "hidden": [str(hidden), *(MASKED_PATHS if guarded else ())],
            "kubeconfigs": _outside_volumes(user_kubeconfigs(), config),
            "mounts": volumes.order,
            "protected": READ_ONLY_PATHS if guarded else (),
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


def identity_order(security: Security, user: User, *, has_users: bool) -> dict[str, Any]:
    """Return the launcher's user and privilege settings; without root, the UID is only mapped."""
    uid, gid, held = user.uid, user.gid, security.capabilities
    return {
        **({"become": (uid, gid, list(user.groups))} if has_users else {"map_user": (uid, gid)}),
        "dropped": [number for number, name in enumerate(CAPABILITIES) if name not in held],
        "no_new_privileges": security.no_new_privileges,
        "seccomp": compiled(security.denied_calls),
    }


def _outside_volumes(paths: Sequence[str], config: ContainerConfig) -> list[str]:
    volumes = [Path("/", mount.container_path) for mount in config.mounts]
    return [path for path in paths if not any(map(Path(path).is_relative_to, volumes))]


def _top_level(*, links_only: bool) -> list[str]:
    """Return the host's top-level directories and links that a container sees."""
    entries = [entry for entry in os.scandir("/") if entry.name not in (*PRIVATE, "lost+found")]
    return sorted(e.path for e in entries if e.is_symlink() or (e.is_dir() and not links_only))
