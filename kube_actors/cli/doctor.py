"""``kube-actors doctor``: print what this machine allows."""

import click

from kube_actors.cli.output import echo


@click.command()
def doctor() -> None:
    """Check which features for real pods this machine has, and how to get the missing ones.

    The command also checks Docker and Podman, and copies an image from each into a temporary
    directory. Simulated pods, virtual time and the lab need none of these features. The exit code
    is 0 even if features are missing.
    """
    from kube_actors.host import runs_processes
    from kube_actors.host.features import FEATURES
    from kube_actors.node.images import check_engines

    for feature in FEATURES:
        if lack := feature.lack():
            _print_lack(feature.name, lack.reason, feature.cost, lack.remedy)
        else:
            echo(f"yes  {feature.name}")
    for check in check_engines() if runs_processes() else ():  # Only Linux runs images.
        if check.works is False:
            _print_lack(check.subject, check.detail, check.cost, check.remedy)
        else:
            echo(f"{'yes' if check.works else '?':<5}{check.subject}: {check.detail}")


def _print_lack(subject: str, reason: str, cost: str, remedy: str) -> None:
    echo(f"no   {subject}: {reason}", f"       without it: {cost}", f"       to fix it: {remedy}")
