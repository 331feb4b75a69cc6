"""``kube-actors top``: the dashboard as a terminal UI. Requires ``kube-actors[tui]``."""

from importlib.util import find_spec

import click

from kube_actors.cli.default_directory import Kubeconfig, kubeconfig_option


@click.command()
@kubeconfig_option
def top(kubeconfig: Kubeconfig) -> None:
    """Watch masters, nodes and pods of a running `up`, browse history, and inject faults."""
    if find_spec("textual") is None:
        raise click.ClickException(
            "top needs the extra kube-actors[tui]: install it, or use `kube-actors status --watch`"
        )
    from kube_actors.cli.remote import request_json
    from kube_actors.cli.top.screen import Top

    request_json(kubeconfig, "status")
    Top(kubeconfig).run()
