"""The options that name a protocol's settings, shared by ``lab explore`` and ``lab step``."""

import click

from kube_actors.cli.flags import together

subject_options = together(
    click.option("--nodes", default=3, show_default=True, help="The number of nodes."),
    click.option("--option", multiple=True, help="A protocol option, as NAME=VALUE."),
    click.option("--mutant", default="", help="A mutant of Raft's rules, from `sim mutants`."),
    click.option(
        "--slow-disks",
        is_flag=True,
        help="Make finishing a write a step, so that a crash can lose it.",
    ),
)
"""Adds ``--nodes``, ``--option``, ``--mutant`` and ``--slow-disks`` to a command."""
