"""Reads ``run --as``: the tool whose programs get stand-ins, and the options that apply to it."""

from typing import Final

import click

from kube_actors.cli.cluster_options import ClusterOptions
from kube_actors.cli.errors import as_usage_error
from kube_actors.cli.parameters import is_given
from kube_actors.cluster import InvalidConfig
from kube_actors.cluster.stand_ins import Envtest, Tool

_OF_EVERY_TOOL: Final = ("tool", "command", "skip_idle", "backend", "log_level", "log_format")


def tool_of(options: ClusterOptions) -> Tool:
    """Return the tool that ``--as`` names. Raises UsageError for an option that it cannot use."""
    _reject_options_except("controllers", reason="the suite configures each of its control planes")
    with as_usage_error(InvalidConfig):
        return Envtest(options.controllers())


def _reject_options_except(*names: str, reason: str) -> None:
    context = click.get_current_context()
    for option in context.command.params:
        if option.name and option.name not in (*_OF_EVERY_TOOL, *names) and is_given(option.name):
            flags = "/".join((option.opts[-1], *option.secondary_opts))
            raise click.UsageError(
                f"omit {flags}: it cannot be used with --as {context.params['tool']}, "
                f"because {reason}"
            )
