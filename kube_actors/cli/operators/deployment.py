"""The options of ``kube-actors test`` that install the operator from its chart or manifests."""

from typing import TYPE_CHECKING, Any

import click

from kube_actors.cli.errors import as_usage_error
from kube_actors.cli.flags import together
from kube_actors.cli.operators.once import once
from kube_actors.cli.parameters import InputPath, Manifest

if TYPE_CHECKING:
    from kube_actors.operators import Deployment

deployment_options = together(
    click.option(
        "--from",
        "sources",
        multiple=True,
        type=Manifest(dir_okay=True),
        help="The operator's Helm chart, kustomization or manifests. They are installed, and the "
        "operator gets its Deployment's environment, arguments, volumes, account and "
        "webhooks.",
    ),
    click.option(
        "--values", multiple=True, type=InputPath(), help="With --from: a Helm values file."
    ),
    click.option(
        "--set", "settings", multiple=True, metavar="KEY=VALUE", help="With --from: a Helm value."
    ),
    click.option("--namespace", metavar="NAME", help="With --from: the namespace to install into."),
    click.option(
        "--deployment",
        "workload",
        metavar="NAME[/CONTAINER]",
        help="With --from: the operator's Deployment, if there are several.",
    ),
    click.option(
        "--certificate",
        "certificates",
        multiple=True,
        metavar="/PATH",
        help="With --from: put the webhooks' TLS certificate at this path, or their private key "
        "if the file name contains `key`.",
    ),
    click.option(
        "--no-args",
        is_flag=True,
        help="With --from: do not pass the container's arguments to the operator.",
    ),
    click.option(
        "--host-network",
        is_flag=True,
        help="With --from and --operator: let the operator use this machine's network, and not "
        "only reach the API server.",
    ),
)
"""Adds ``--from`` (the operator's Helm chart or manifests) and related options to a command."""


def make_deployment(options: dict[str, Any]) -> "Deployment | None":
    """Load the operator's Helm chart, kustomization or manifests, as given by ``--from``.

    Returns None without ``--from``. The options used are removed from ``options``. Raises
    UsageError.
    """
    from kube_actors.api import StatusError
    from kube_actors.operators import read_deployment

    names = ("values", "settings", "namespace", "workload", "no_args", "host_network")
    sources, given = options.pop("sources"), [options.pop(name) for name in names]
    values, settings, namespace, workload, no_args, host_network = given
    certificates = options.pop("certificates")
    if not sources:
        if certificates:
            raise click.UsageError("--certificate needs --from")
        if any(given):
            raise click.UsageError(
                "--values, --set, --namespace, --deployment, --no-args and --host-network "
                "need --from"
            )
        return None
    with as_usage_error(ValueError, OSError, StatusError, prefix="--from: "):
        return once(
            read_deployment,
            sources,
            kubernetes_version=options["kubernetes_version"],
            name=workload or "",
            namespace=namespace or "",
            values=values,
            settings=settings,
            no_args=no_args,
            host_network=host_network,
            certificates=certificates,
        )
