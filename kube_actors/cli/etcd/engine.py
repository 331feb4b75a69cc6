"""``--store etcd=…``: a real etcd behind the apiservers."""

from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from kube_actors.cli.errors import as_usage_error
from kube_actors.serialization import InputError, read_secret

if TYPE_CHECKING:
    from kube_actors.cluster import Engine

_PREFIX = "etcd="


def store_engine(options: dict[str, Any]) -> "Engine":
    """Return a factory of clients for the external etcd that the ``--store*`` options describe.

    Raises ClickException.
    """
    text: str = options["store"]
    if not text.startswith(_PREFIX):
        raise click.UsageError(f"--store takes etcd=http://HOST:PORT[,…], not {text!r}")
    from kube_actors import etcd

    with as_usage_error(ValueError, prefix="--store: "):
        made: Engine = etcd.engine(
            text.removeprefix(_PREFIX),
            authority=options["store_cacert"],
            certificate=options["store_cert"],
            key=options["store_key"],
            user=options["store_user"],
            password=_password_in(options["store_password_file"]),
        )
    return made


def _password_in(path: Path | None) -> str | None:
    """Read a password, which no command line should show; a last line feed is not part of it."""
    if path is None:
        return None
    with as_usage_error(InputError, prefix="--store-password-file: "):
        return read_secret(path)
