"""The ``kube-actors sim`` command group; each subcommand has its own module."""

import click

from kube_actors.cli.sim.check import check
from kube_actors.cli.sim.listing import list_scenarios
from kube_actors.cli.sim.mutants import mutants
from kube_actors.cli.sim.replay import replay
from kube_actors.cli.sim.run import run
from kube_actors.cli.sim.shrink import shrink


@click.group()
def sim() -> None:
    """Simulate whole clusters deterministically from a seed, and check their invariants."""


for _command in (list_scenarios, run, replay, shrink, check, mutants):
    sim.add_command(_command)
