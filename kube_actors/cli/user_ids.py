"""Gives the real images of a command their own users, without root."""

from collections.abc import Iterable
from contextlib import suppress
from functools import cache
from pathlib import Path

import click

from kube_actors.cli.output import echo


def map_user_ids(runtimes: Iterable[str | None], data_dir: Path | None = None) -> None:
    """If one of these runtimes runs images, enter a namespace with the user's subordinate IDs.

    Call it before the first thread starts. Without such IDs it says so; on a machine that can run
    no image it raises UsageError.
    """
    from kube_actors.node.images import IMAGE_RUNTIMES

    if set(runtimes).intersection(IMAGE_RUNTIMES):
        _enter(data_dir)


@cache
def _enter(data_dir: Path | None) -> None:
    from kube_actors.cluster import cluster_directory, sweep_scratch
    from kube_actors.host import enter_user_namespace
    from kube_actors.host.features import NAMESPACES, OCI_RUNTIME, SUBORDINATE_IDS

    def clean_up() -> None:
        sweep_scratch()
        if data_dir and (data_dir / "nodes").is_dir():
            with suppress(OSError), cluster_directory(data_dir):
                pass  # Leaving it gives the directories back to the user.

    for feature in (NAMESPACES, OCI_RUNTIME):
        if obstacle := feature.obstacle():
            raise click.UsageError(f"real images need {feature.name}: {obstacle}")
    try:
        obstacle = enter_user_namespace(clean_up)
    except OSError as error:
        raise click.UsageError(str(error)) from None
    if obstacle:
        echo(f"warning: no {SUBORDINATE_IDS.name}: {obstacle}. So {SUBORDINATE_IDS.cost}", err=True)
    else:
        sweep_scratch()
