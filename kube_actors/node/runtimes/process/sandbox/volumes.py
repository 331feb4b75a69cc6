"""The full set of mounts for one container run, including its termination log."""

import os
from collections.abc import Iterable
from pathlib import Path
from typing import TYPE_CHECKING

from kube_actors.node.confinement import parts_below, read_some
from kube_actors.node.runtimes.protocol import ContainerConfig, Mount, RuntimeRefused, refused_as

if TYPE_CHECKING:
    from kube_actors.node.images import StoredImage

MESSAGE_BYTES_MAX = 4096


class Volumes:
    """Collects all mounts of a container, including its termination log.

    ``mounts`` maps container paths to mounts, with parent directories first. The container's own
    mounts override those in ``defaults``. ``message`` is the host file that is created as the
    termination log. Raises RuntimeRefused, OSError.
    """

    def __init__(
        self, config: ContainerConfig, message: Path, defaults: Iterable[Mount] = ()
    ) -> None:
        self._message = message
        message.parent.mkdir(parents=True, exist_ok=True)
        message.touch()
        message.chmod(0o666)
        log = Mount(config.termination_message_path, message)
        found = {
            clean(m.container_path): m for m in (log, *defaults, *config.managed, *config.mounts)
        }
        if "/" in found:
            raise RuntimeRefused("CreateContainerError", "a volume cannot be mounted at /")
        self.mounts = dict(sorted(found.items(), key=lambda item: item[0].count("/")))

    @property
    def order(self) -> list[tuple[str, str, str, bool, str]]:
        """The mounts as plain tuples, to be sent to the helper process that starts the
        container.
        """
        return [
            (path, str(each.host_path), str(each.volume or ""), each.read_only, each.propagation)
            for path, each in self.mounts.items()
        ]

    def termination_message(self) -> str:
        """Return the last ``MESSAGE_BYTES_MAX`` bytes of the container's termination log."""
        try:
            base, name = self._message.parent, self._message.name
            found = read_some(base, (name,), MESSAGE_BYTES_MAX, last=True)
        except OSError:
            return ""
        return found.decode("utf-8", "replace")


def declared_volumes(image: "StoredImage", volumes: Volumes) -> dict[str, str]:
    """Return the image's ``VOLUME`` paths that the pod does not mount, each without its links.

    As in containerd, each stays writable, and hides what a mount above it has there.
    """
    paths = {"/" + os.path.normpath(f"/{path}").lstrip("/") for path in image.volumes}
    found = {path: image.find(path) for path in sorted(paths - {"/", *volumes.mounts})}
    return {
        path: f"/{place.relative_to(image.root)}"
        for path, place in found.items()
        if place != image.root and not place.is_file()
    }


def clean(path: str) -> str:
    """Normalize a container path to an absolute one. Raises RuntimeRefused for ``..``."""
    with refused_as("CreateContainerError"):
        return "/" + "/".join(parts_below(path))
