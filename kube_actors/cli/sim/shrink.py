"""``kube-actors sim shrink``: the shortest schedule with which a seed still fails."""

import sys
import time
from pathlib import Path

import click

from kube_actors import selftest
from kube_actors.cli.flags import FILE
from kube_actors.cli.output import echo, echo_report
from kube_actors.cli.output_paths import check_outputs
from kube_actors.cli.parameters import Duration, InputPath
from kube_actors.cli.sim.findings import run_seed
from kube_actors.cli.sim.options import (
    FOUND_EXIT,
    find_variant,
    import_modules,
    import_option,
    protocol_option,
    read_schedule,
    seed_options,
)


@click.command()
@seed_options
@click.option(
    "--schedule",
    type=InputPath(),
    help="Shrink the faults of this schedule file instead of those that the seed generates.",
)
@click.option("--out", type=FILE, help="Write the shrunk schedule to this file.")
@click.option(
    "--time",
    "time_s",
    default=60.0,
    show_default=True,
    type=Duration(),
    help="Seconds to spend shrinking.",
)
@protocol_option
@import_option
def shrink(
    seed: int,
    scenario: str,
    mutant: str | None,
    only: tuple[str, ...],
    schedule: Path | None,
    out: Path | None,
    time_s: float,
    modules: tuple[str, ...],
    protocol: str,
) -> None:
    """Find the shortest schedule with which SEED still fails."""
    from kube_actors.serialization import output_kinds, write_output

    end_s = time.monotonic() + time_s
    import_modules(modules)
    found = find_variant(scenario, only, mutant, protocol)
    scenario = found.name
    check_outputs(out=(out, output_kinds.SCHEDULE))
    outcome = run_seed(found, seed, read_schedule(schedule, found.scenario, seed), schedule, None)
    if not outcome.findings:
        raise click.UsageError(
            f"seed {seed} of {scenario} violates no invariant: nothing to shrink"
        )
    smaller = selftest.shrink_schedule(
        outcome,
        lambda other: found.run(seed, schedule=other),
        runs_max=5_000,
        expired=lambda: time.monotonic() > end_s,
    )
    echo(f"{smaller.finding.property}: {smaller.finding.text}")
    echo(smaller.describe())
    if out is None:
        echo_report(smaller.after.to_text())
    else:
        write_output(out, smaller.after.to_text(), output_kinds.SCHEDULE)
        command = selftest.replay_command(
            outcome, str(out), modules, mutant or "", protocol=protocol
        )
        echo(f"replay: {command}")
    sys.exit(FOUND_EXIT)
