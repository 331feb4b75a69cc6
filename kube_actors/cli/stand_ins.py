"""Reads ``run --as``: the tool whose programs get stand-ins, and the options that apply to it."""

from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from functools import partial
from typing import Any, Final

import click
from attrs import evolve

from kube_actors.api import release_of
from kube_actors.cli.cluster_options import ClusterOptions
from kube_actors.cli.errors import as_usage_error
from kube_actors.cli.flags import NODE_OPTIONS
from kube_actors.cli.output import echo
from kube_actors.cli.parameters import is_given
from kube_actors.cluster import Cluster, InvalidConfig
from kube_actors.cluster.kind_replacement import describe_cluster, wait_for_defaults
from kube_actors.cluster.stand_ins import Envtest, Kind

_OF_EVERY_TOOL: Final = (
    *("tool", "command", "skip_idle", "backend", "log_level", "log_format"),
    "kubernetes_version",
)
_OF_KIND: Final = (
    *("config", "masters", "nodes", "images", "stages", "manifests", *NODE_OPTIONS),
    *("pod_network", "ip_family", "dns", "allow_host_ports"),
    *("quick", "controllers", "scheduler", "scheduler_config", "enable_admission_plugins"),
    *("authentication_config", "event_ttl", "raft", "store_quota"),
)
"""The options that can apply to each of several clusters, which start after the command."""


def tool_of(options: ClusterOptions) -> Envtest | Kind:
    """Return the tool that ``--as`` names. Raises UsageError for an option that it cannot use."""
    if options["tool"] == "kind":
        with as_usage_error(InvalidConfig):
            return _kind(options)
    _reject_options_except("controllers", reason="the suite configures each of its control planes")
    is_chosen = options.is_given("kubernetes_version")
    release = release_of(options["kubernetes_version"]) if is_chosen else None
    with as_usage_error(InvalidConfig):
        return Envtest(options.controllers(), release=release)


def _kind(options: ClusterOptions) -> Kind:
    reason = "the command creates its own clusters, and may create several"
    _reject_options_except(*_OF_KIND, reason=reason)
    for name, field in (("data_dir", "dataDir"), ("listen", "listen")):
        if options.is_given(name):
            raise click.UsageError(
                f"{options['config']}: remove {field}: it cannot be used with --as kind, "
                f"because {reason}"
            )
    cluster = options.cluster()  # Bad options are rejected before the command starts.
    if not cluster.config.nodes:
        raise click.UsageError("a cluster of --as kind needs a node: pass --nodes 1 or more")
    release = cluster.config.release if options.is_given("kubernetes_version") else None
    return Kind(partial(_running_cluster, options), cluster.config.nodes, release)


@asynccontextmanager
async def _running_cluster(
    options: ClusterOptions, arguments: dict[str, Any], prepare: Callable[[Cluster], None]
) -> AsyncIterator[Cluster]:
    cluster = options.cluster(
        timings=evolve(options.timings(), paced_controllers=True), **arguments
    )
    prepare(cluster)
    async with cluster, options.reporting_images(cluster):
        for line in filter(None, (describe_cluster(cluster), cluster.wiring.address_note)):
            echo(f"kube-actors: {line}", err=True)
        await wait_for_defaults(cluster)
        try:
            await options.apply_manifests(cluster, partial(echo, err=True))
        except click.ClickException as error:  # It must fail this creation, and not the command.
            raise InvalidConfig(error.message) from None
        yield cluster


def _reject_options_except(*names: str, reason: str) -> None:
    context = click.get_current_context()
    for option in context.command.params:
        if option.name and option.name not in (*_OF_EVERY_TOOL, *names) and is_given(option.name):
            name = next(each for each in option.opts if each.startswith("--"))
            flags = "/".join((name, *option.secondary_opts))
            raise click.UsageError(
                f"omit {flags}: it cannot be used with --as {context.params['tool']}, "
                f"because {reason}"
            )
