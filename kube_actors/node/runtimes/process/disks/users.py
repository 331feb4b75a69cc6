"""The containers that use a volume, and the paths at which they see its files."""

import os
import re
from collections.abc import Iterable
from pathlib import Path
from typing import Final, NamedTuple, cast

from kube_actors.faults import FileLoss, LossAssumption, LossKind
from kube_actors.node.runtimes.protocol import Mount
from kube_actors.simulation.files import Undone

_OWN_MOUNT: Final = re.compile(rb"/([^/ ]+)/containers/([^/ ]+)/\d+/message ")


class VolumeUser(NamedTuple):
    """A container that mounts the directory ``sub_path`` of a volume at ``mount_path``."""

    pod_uid: str
    pod: str
    container: str
    sub_path: str
    mount_path: str

    @classmethod
    def of(cls, pod_uid: str, pod: str, container: str, mount: Mount) -> "VolumeUser":
        """Describe a mount of a volume. ``pod`` is the pod's target name."""
        sub_path = str(mount.host_path).removeprefix(str(mount.volume))
        return cls(pod_uid, pod, container, sub_path, os.path.normpath(mount.container_path))

    def sees(self, path: str) -> str | None:
        """Return the container's path for a path in the volume; None if it is not mounted."""
        if f"{path}/".startswith(f"{self.sub_path}/"):
            return self.mount_path + path.removeprefix(self.sub_path)
        return None


def container_of(thread: int) -> tuple[str, str] | None:
    """Return the pod UID and the container's name of a thread; None if it is in no container.

    The mount of its termination log tells, which is readable even where its namespaces are not.
    """
    try:
        found = _OWN_MOUNT.search(Path(f"/proc/{thread}/mountinfo").read_bytes())
    except OSError:
        return None
    return (os.fsdecode(found[1]), os.fsdecode(found[2])) if found else None


def loss_of(undone: Undone, users: Iterable[VolumeUser]) -> FileLoss | None:
    """Describe a loss as the first user that has the file sees it."""
    for user in users:
        if (path := user.sees(undone.path)) is not None:
            text = os.fsencode(path).decode(errors="replace")
            kind, assumption = cast(LossKind, undone.kind), cast(LossAssumption, undone.assumption)
            return FileLoss(user.pod, text, kind, undone.offset, undone.length, assumption)
    return None
