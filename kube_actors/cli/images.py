"""``kube-actors images``: manage the local image store of the ``oci`` runtime."""

from pathlib import Path

import click

from kube_actors.cli.output import echo


@click.group()
def images() -> None:
    """Images for `up --runtime oci`; they lie in $KUBE_ACTORS_IMAGES, or in the user's cache."""


@images.command("load")
@click.argument("path", type=click.Path(exists=True, path_type=Path))
@click.option("--name", default="", help="What pods call it, if not what it calls itself.")
def load_images(path: Path, name: str) -> None:
    """Take what PATH has: an OCI layout, an archive of one, or one of `docker save`."""
    from kube_actors.node.images import BadImage, ImageStore, load

    try:
        for each in load(ImageStore(), path, name):
            echo(f"loaded {each}")
    except BadImage as error:
        raise click.ClickException(f"{path}: {error}") from None


@images.command("list")
def list_images() -> None:
    """List them, loaded or pulled."""
    from kube_actors.node.images import ImageStore

    for name, digest in ImageStore().names().items():
        echo(f"{digest[:19]}  {name}")


@images.command()
@click.argument("name")
def remove(name: str) -> None:
    """Forget NAME; files that a pod still uses go with a later change."""
    from kube_actors.node.images import ImageStore

    try:
        ImageStore().remove(name)
    except FileNotFoundError:
        raise click.ClickException(f"{name}: there is no such image: see `images list`") from None
    except OSError as error:
        raise click.ClickException(f"{name}: {error.strerror}") from None
    echo(f"removed {name}")
