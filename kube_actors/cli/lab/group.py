"""The ``kube-actors lab`` command group and its ``run`` command."""

import json
import re
from pathlib import Path
from typing import Any

import click

from kube_actors.cli.output import echo, echo_report


@click.group()
def lab() -> None:
    """Run consensus protocols under faults, and check them."""


def _parse_option(text: str) -> tuple[str, Any]:
    name, _, value = text.partition("=")
    try:
        return name, json.loads(value)
    except ValueError:
        return name, value


def _parse_seeds(text: str) -> range:
    found = re.fullmatch(r"([0-9]{1,18})(?:\.\.([0-9]{1,18}))?", text)
    if found and (seeds := range(int(found[1]), int(found[2] or found[1]) + 1)):
        return seeds
    raise click.UsageError(f"--seeds: expected a number or a range such as 0..99, got {text!r}")


@lab.command()
@click.argument("protocol")
@click.option("--seeds", default="0..99", show_default=True, help="One seed, or FIRST..LAST.")
@click.option("--nodes", default=3, show_default=True, help="The number of nodes.")
@click.option("--option", multiple=True, help="A protocol option, as NAME=VALUE.")
@click.option("--schedule", type=Path, help="A schedule file to use instead of random faults.")
def run(
    protocol: str, seeds: str, nodes: int, option: tuple[str, ...], schedule: Path | None
) -> None:
    """Simulate PROTOCOL, a name or file.py:Class; exit with 1 at the first violation."""
    from kube_actors.faults import Schedule
    from kube_actors.lab import Setup, load_protocol, random_schedule, shrink, simulate

    numbers, completed = _parse_seeds(seeds), 0
    try:
        loaded, setup = load_protocol(protocol, dict(map(_parse_option, option))), Setup(nodes)
        given = Schedule.read(schedule) if schedule else None
        for seed in numbers:
            faults = given or random_schedule(seed, setup)
            outcome = simulate(loaded, seed, faults, setup)
            completed += sum(event.type == "ok" for event in outcome.history)
            if outcome.violation:
                faults, outcome = shrink(loaded, seed, faults, setup)
                break
    except ValueError as error:
        raise click.UsageError(str(error)) from error
    if outcome.violation is None:
        echo(f"{len(numbers)} seeds, {completed} completed requests, no violation")
        return
    echo_report(f"seed {seed} violates {outcome.violation.invariant}: {outcome.violation.text}")
    for node, status in outcome.statuses.items():
        echo(f"node/{node} {status.role} term {status.term}, log ends {status.log[-5:]}")
    echo(f"To replay, save this as FILE and use --seeds {seed} --schedule FILE:")
    echo_report(faults.to_text())
    raise SystemExit(1)
