"""Runs an image whose user is not root, on a node that has only one ID.

runc needs a root in the container's user namespace. So the launcher starts such a container itself,
and maps the node's one ID to the image's user, who then owns all files.
"""

from pathlib import Path

from attrs import evolve

from kube_actors.node.images import Image, StoredImage
from kube_actors.node.runtimes.process.sandbox.bundle import DEFAULT_PATH
from kube_actors.node.runtimes.process.sandbox.mounted import MountedSandbox
from kube_actors.node.runtimes.process.sandbox.namespaces import PodNamespaces
from kube_actors.node.runtimes.process.sandbox.volumes import Volumes, declared_volumes
from kube_actors.node.runtimes.protocol import ContainerConfig


class SingleUserSandbox(MountedSandbox):
    """A container on an image's files, without the host's. Raises RuntimeRefused, OSError."""

    def __init__(
        self,
        pod: PodNamespaces,
        directory: Path,
        config: ContainerConfig,
        image: StoredImage,
        hidden: Path,
    ) -> None:
        uid, gid, _ = image.user(config.security.user, config.security.group)
        config = evolve(config, security=evolve(config.security, user=uid, group=gid))
        program = Image(working_dir=image.program.working_dir)
        super().__init__(pod, directory, config, program, hidden, bare=True)
        self.env = {"PATH": DEFAULT_PATH, "HOME": image.home(uid)}
        volumes = Volumes(config, directory / "message", (pod.shared_memory,))
        self._root |= {
            "image": str(image.root),
            "host": [],
            "mounts": volumes.order,
            "volumes": declared_volumes(image, volumes),
        }
