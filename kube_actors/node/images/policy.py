"""The policy that decides where a node gets real images."""

from pathlib import Path

from kube_actors._base.frozen import frozen

IMAGE_RUNTIMES = ("oci", "runc", "crun")
"""The runtimes whose nodes run real images from the store."""


@frozen
class ImagePolicy:
    """The settings that decide where a cluster's nodes get real images.

    Attributes:
        is_local: Pods get the images of the user's Docker or Podman, and that user's logins.
        fetched: The names that were fetched before the start, each with the ID that it keeps.
        entries_win: A catalogue entry replaces its image even if the image is stored, or a
            container has a command.
        store: The directory of an image store that the nodes use in place of the machine's.
    """

    is_local: bool = False
    fetched: tuple[tuple[str, str], ...] = ()
    entries_win: bool = False
    store: Path | None = None
