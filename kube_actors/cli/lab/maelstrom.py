"""``kube-actors lab maelstrom``: a node in any language under the lab's faults and checker."""

import tempfile
from pathlib import Path
from typing import Any

import click

from kube_actors.cli.output import echo, echo_report
from kube_actors.cli.parameters import InputPath, Number


@click.command(context_settings={"allow_interspersed_args": False})
@click.argument("command", nargs=-1, required=True)
@click.option("--seed", default=0, show_default=True, help="Decides the faults and the requests.")
@click.option("--nodes", default=3, show_default=True, help="The number of nodes.")
@click.option("--clients", default=5, show_default=True, help="Concurrent clients.")
@click.option("--keys", default=5, show_default=True, help="The number of registers.")
@click.option(
    "--duration", default=30.0, type=Number("s"), show_default=True, help="Seconds of real time."
)
@click.option(
    "--faults", "--fault", multiple=True, help="Faults or groups to generate, with commas; or none."
)
@click.option("--schedule", type=InputPath(), help="A schedule file instead of generated faults.")
@click.option(
    "--report",
    type=click.Path(file_okay=False, path_type=Path),
    help="A directory for the schedule and each node's stderr.",
)
def maelstrom(command: tuple[str, ...], report: Path | None, **given: Any) -> None:
    """Run COMMAND as each node of Maelstrom's lin-kv workload; exit with 1 at a violation."""
    from kube_actors.faults import Schedule
    from kube_actors.lab import Setup
    from kube_actors.lab.maelstrom import maelstrom_schedule, run_maelstrom

    given["faults"] = ",".join(given["faults"])
    if given["schedule"] and given["faults"]:
        raise click.UsageError("--faults generates faults, so it cannot be used with --schedule")
    try:
        size = (given["nodes"], given["clients"], given["duration"])
        setup = Setup(*size, keys=given["keys"], timeout_s=1.0, think_s=lambda r: 0.1 * r.random())
        schedule = Schedule.read(given["schedule"]) if given["schedule"] else Schedule()
        if not given["schedule"] and given["faults"] != "none":
            names = given["faults"].replace(",", " ").split()
            schedule = maelstrom_schedule(given["seed"], setup, names)
        echo(f"{len(schedule.entries)} faults in {setup.duration_s:g} s")
        for entry in schedule.entries:
            echo(f"  {entry}")
        if report is not None:
            report.mkdir(parents=True, exist_ok=True)
            (report / "schedule.json").write_text(schedule.to_text(), encoding="utf-8")
        with tempfile.TemporaryDirectory(prefix="kube-actors-maelstrom-") as temporary:
            logs = report or Path(temporary)
            outcome = run_maelstrom(command, given["seed"], schedule, setup, logs)
    except BrokenPipeError:
        raise
    except (ValueError, OSError) as error:
        raise click.UsageError(str(error)) from error
    counts = f"{outcome.completed:,} of {len(outcome.operations):,} requests completed"
    if outcome.violation is not None:
        echo_report(f"{counts}; not linearizable: {outcome.violation.text}")
    else:
        echo(f"{counts}, {'no violation' if outcome.completed else 'so nothing was checked'}")
    echo(*outcome.evidence.lines())
    raise SystemExit(1 if outcome.violation or not outcome.completed else 0)
