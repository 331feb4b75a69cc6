"""Host paths that belong to one node, and not to the machine that all nodes share."""

from pathlib import Path
from typing import Final

from kube_actors.node.confinement import parts_below

OWN_HOST_PATHS: Final = "/.kube-actors/node"
"""A host path below this one lies in the node's directory, and is created when it is first used."""


def locate_host_path(root: Path, path: str, kind: str = "") -> Path:
    """Return where a host path of the type ``kind`` is, on the node with the directory ``root``.

    Raises OSError.
    """
    if not path.startswith(f"{OWN_HOST_PATHS}/"):
        return Path(path)
    place = root.joinpath("host", *parts_below(path.removeprefix(OWN_HOST_PATHS)))
    (place.parent if kind.startswith("File") else place).mkdir(0o755, parents=True, exist_ok=True)
    return place
