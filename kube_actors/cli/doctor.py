"""``kube-actors doctor``: print what this machine allows."""

import click

from kube_actors.cli.output import echo


@click.command()
def doctor() -> None:
    """Try what this machine can do for real pods, and say how to get what it lacks.

    Simulated pods, virtual time and the lab need none of it. The exit code is 0 either way.
    """
    from kube_actors.host.features import FEATURES

    for feature in FEATURES:
        if lack := feature.lack():
            echo(f"no   {feature.name}: {lack.reason}")
            echo(f"       without it: {feature.cost}", f"       to mend it: {lack.remedy}")
        else:
            echo(f"yes  {feature.name}")
