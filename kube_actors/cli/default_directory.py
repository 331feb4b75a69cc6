"""The ``--kubeconfig`` and ``--context`` options, and the kubeconfig's default directory."""

import os
import shlex
from functools import wraps
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

import click

from kube_actors.cli.parameters import UserPath

if TYPE_CHECKING:
    from kube_actors.client.kubeconfig import ClientConfig, Credentials

DEFAULT_DIRECTORY: Final = Path(".kube-actors")
"""Relative to the directory in which the command is typed."""


class Kubeconfig:
    """The cluster that a command talks to, as chosen by ``--kubeconfig`` and ``--context``.

    It also caches the configuration and credentials once they are loaded.
    """

    def __init__(self, path: str | Path | None = None, context: str = "") -> None:
        self.path, self.context = path, context
        self.loaded: tuple[ClientConfig, Credentials] | None = None


def kubeconfig_option(command: Any) -> Any:
    """Add ``--kubeconfig`` and ``--context``; the command gets both as one ``Kubeconfig``."""

    @click.option(
        "--kubeconfig",
        type=UserPath(dir_okay=False),
        help="The kubeconfig to use [default: the files in $KUBECONFIG, merged, "
        f"or else {DEFAULT_DIRECTORY / 'kubeconfig'}].",
    )
    @click.option(
        "--context", default="", metavar="NAME", help="The context [default: current-context]."
    )
    @wraps(command)
    def with_kubeconfig(*args: Any, kubeconfig: str | None, context: str, **kwargs: Any) -> Any:
        return command(*args, kubeconfig=Kubeconfig(kubeconfig, context), **kwargs)

    return with_kubeconfig


def kubeconfig_advice(kubeconfig: Path) -> str:
    """Return the line that leads a shell's clients to a file: for sh, or Windows' PowerShell."""
    path = os.path.abspath(kubeconfig)
    if os.pathsep in path:
        return (
            f"pass --kubeconfig {shlex.quote(path)} to each client: "
            f"$KUBECONFIG would split this path at {os.pathsep!r}"
        )
    if os.name == "nt":
        quoted = path.replace("'", "''")
        return f"$env:KUBECONFIG = '{quoted}'"
    return f"export KUBECONFIG={shlex.quote(path)}"
