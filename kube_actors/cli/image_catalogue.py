"""Reader of the image catalogue file (``--images``), the equivalent of ``Cluster(images=...)``."""

from functools import partial
from pathlib import Path

import click

from kube_actors.node.images import Image, parse_images
from kube_actors.serialization import InputError, read_document


def read_images(path: Path | None) -> dict[str, Image]:
    """Read the ``--images`` file, which maps image names to the local programs that they run.

    Relative host directories are resolved against the file's directory. Raises UsageError.
    """
    if path is None:
        return {}
    try:
        return read_document(path).convert(partial(parse_images, base=path.parent))
    except InputError as error:
        raise click.UsageError(str(error)) from None
