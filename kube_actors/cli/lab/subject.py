"""The options that name a protocol's settings, shared by ``lab explore`` and ``lab step``."""

import click

from kube_actors.cli.flags import together

subject_options = together(
    click.option("--nodes", default=3, show_default=True, help="The number of nodes."),
    click.option("--option", multiple=True, help="A protocol option, as NAME=VALUE."),
    click.option(
        "--mutant",
        default="",
        help="Inject this known bug into Raft's rules; `sim mutants` lists the bugs.",
    ),
    click.option(
        "--slow-disks",
        is_flag=True,
        help="Complete each disk write in a separate step, so that a crash can lose the write.",
    ),
)
"""Adds ``--nodes``, ``--option``, ``--mutant`` and ``--slow-disks`` to a command."""
