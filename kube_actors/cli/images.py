"""``kube-actors images``: manage the local image store of the ``oci`` runtime."""

import sys
from pathlib import Path

import click

from kube_actors.cli.errors import as_failure
from kube_actors.cli.output import echo


@click.group()
def images() -> None:
    """Manage images for --runtime oci, kept in $KUBE_ACTORS_IMAGES or the user's cache."""


@images.command("load")
@click.argument("path", default="-", type=click.Path(exists=True, allow_dash=True, path_type=Path))
@click.option("--name", default="", help="Store the image under this name instead of its own.")
def load_images(path: Path, name: str) -> None:
    """Load images from PATH: an OCI layout, a tar of one, or a `docker save` archive.

    Without PATH, or with -, the archive is read from standard input.
    """
    from kube_actors.node.images import BadImage, Fetch, ImageStore, load

    is_piped = str(path) == "-"
    if is_piped and sys.stdin.isatty():
        raise click.UsageError("give a PATH, or an archive on standard input")
    with as_failure(BadImage, prefix=f"{'standard input' if is_piped else path}: "):
        for each in load(ImageStore(), sys.stdin.buffer if is_piped else path, name):
            Fetch(ImageStore(), each.removeprefix("localhost/")).note_loaded()
            echo(f"loaded {each}")


@images.command("list")
def list_images() -> None:
    """List the loaded and pulled images."""
    from kube_actors.node.images import ImageStore

    for name, digest in ImageStore().names().items():
        echo(f"{digest[:19]}  {name}")


@images.command()
@click.argument("name")
def remove(name: str) -> None:
    """Remove the image with this NAME or ID; files that a pod still uses are deleted later."""
    from kube_actors.node.images import ImageStore

    try:
        removed = ImageStore().remove(name)
    except FileNotFoundError:
        raise click.ClickException(
            f"{name}: there is no such image: see `kube-actors images list`"
        ) from None
    except OSError as error:
        raise click.ClickException(f"{name}: {error.strerror}") from None
    echo(*(f"removed {each}" for each in removed))
