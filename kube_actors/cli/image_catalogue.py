"""Reader of the image catalogue file (``--images``), the equivalent of ``Cluster(images=...)``."""

from functools import partial
from pathlib import Path

from kube_actors.cli.errors import as_usage_error
from kube_actors.node.images import Image, parse_images
from kube_actors.serialization import InputError, read_document


def read_images(path: Path | None) -> dict[str, Image]:
    """Read the ``--images`` file, which maps image names to the local programs that they run.

    Relative host directories are resolved against the file's directory. Raises UsageError.
    """
    if path is None:
        return {}
    with as_usage_error(InputError):
        return read_document(path).convert(partial(parse_images, base=path.parent))
