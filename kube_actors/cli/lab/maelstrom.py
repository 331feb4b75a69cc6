"""``kube-actors lab maelstrom``: a node in any language under the lab's faults and checker."""

import tempfile
import warnings
from collections import Counter
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from kube_actors.cli.errors import as_usage_error
from kube_actors.cli.flags import DIRECTORY
from kube_actors.cli.output import echo, echo_report
from kube_actors.cli.output_paths import make_report_directory
from kube_actors.cli.parameters import InputPath, Number

if TYPE_CHECKING:
    from kube_actors.campaign import CampaignVerdict
    from kube_actors.faults import Schedule
    from kube_actors.lab import Outcome

_ATTEMPTS_MIN = 20
"""A kind of request that was sent this often and never completed counts as not tested."""


@click.command(context_settings={"allow_interspersed_args": False})
@click.argument("command", nargs=-1, required=True)
@click.option(
    "--workload",
    "-w",
    default="lin-kv",
    show_default=True,
    help="The workload: lin-kv, echo, broadcast, g-set, g-counter, pn-counter, unique-ids, "
    "kafka, lock, txn-list-append[/LEVEL], or file.py:Class.",
)
@click.option(
    "--seed",
    default=0,
    show_default=True,
    help="The seed that decides the faults and the requests.",
)
@click.option("--nodes", default=3, show_default=True, help="The number of nodes.")
@click.option(
    "--first-node",
    type=click.IntRange(0, 1),
    help="The number in the first node's name: 0 for n0 (default), or 1 for n1.",
)
@click.option("--clients", default=5, show_default=True, help="Concurrent clients.")
@click.option(
    "--keys", default=5, show_default=True, help="The number of keys that the clients use."
)
@click.option(
    "--duration",
    default=30.0,
    type=Number("s"),
    show_default=True,
    help="The duration of the run, in seconds of real time.",
)
@click.option(
    "--faults",
    "--fault",
    multiple=True,
    help="Comma-separated faults or groups of faults to inject, or `none`.",
)
@click.option(
    "--schedule",
    type=InputPath(),
    help="Inject the faults of this schedule file instead of random faults.",
)
@click.option(
    "--report",
    type=DIRECTORY,
    help="A directory for the report, the schedule and each node's stderr.",
)
def maelstrom(command: tuple[str, ...], report: Path | None, **given: Any) -> None:
    """Run COMMAND as each node of a Maelstrom workload; exit with 1 at a violation.

    Exit with 2 if a kind of request never completed, or a fault was never injected.
    """
    from kube_actors.campaign.report import Code, Report, closing
    from kube_actors.faults import Schedule
    from kube_actors.lab import Setup
    from kube_actors.lab.maelstrom import maelstrom_schedule, maelstrom_workload, run_maelstrom
    from kube_actors.serialization import output_kinds, write_attachment

    given["faults"] = ",".join(given["faults"])
    if given["schedule"] and given["faults"]:
        raise click.UsageError("--faults generates faults, so it cannot be used with --schedule")
    with as_usage_error(ValueError, OSError):
        size = (given["nodes"], given["clients"], given["duration"])
        workload = maelstrom_workload(given["workload"])
        setup = Setup(
            *size,
            workload=workload,
            keys=given["keys"],
            timeout_s=1.0,
            think_s=lambda r: 0.1 * r.random(),
        )
        schedule = Schedule.read(given["schedule"]) if given["schedule"] else Schedule()
        if not given["schedule"] and given["faults"] != "none":
            names = given["faults"].replace(",", " ").split()
            schedule = maelstrom_schedule(given["seed"], setup, names)
        echo(f"{len(schedule.entries)} faults in {setup.duration_s:g} s")
        for entry in schedule.entries:
            echo(f"  {entry}")
        if report is not None:
            make_report_directory(report)
            write_attachment(report / "schedule.json", schedule.to_text(), output_kinds.SCHEDULE)
        with (
            tempfile.TemporaryDirectory(prefix="kube-actors-maelstrom-") as temporary,
            warnings.catch_warnings(record=True, action="always", category=UserWarning) as caught,
        ):
            logs = report or Path(temporary)
            outcome = run_maelstrom(
                command, given["seed"], schedule, setup, logs, first_node=given["first_node"]
            )
        for warning in caught:
            echo(f"note: {warning.message}", err=True)
        title = f"lab maelstrom {given['workload']}"
        verdict = _verdict(title, outcome, schedule)
        details = outcome.violation.text.partition("\n")[2] if outcome.violation else ""
        echo_report(f"{closing.summary(verdict)}\n{details}".rstrip())
        echo(*closing.last_lines(verdict), *outcome.evidence.lines())
        if report is not None:
            echo(f"Report: {Report(title, verdict, [Code(details)]).write(report)}")
    raise SystemExit(verdict.exit_code)


def _verdict(title: str, outcome: "Outcome", schedule: "Schedule") -> "CampaignVerdict":
    from kube_actors.campaign import CampaignVerdict, RunSummary
    from kube_actors.lab.randomized import describe_gaps, missed_faults

    counts = f"{outcome.completed:,} of {len(outcome.operations):,} requests completed"
    evidence = outcome.evidence
    if found := outcome.violation:
        name = "not linearizable" if found.invariant == "linearizability" else found.invariant
        headline = f"{counts}; {name}: {found.text.partition('\n')[0]}"
        return CampaignVerdict(headline, [RunSummary(title, headline)], evidence=evidence)
    sent = Counter(operation.request.function for operation in outcome.operations)
    done = {op.request.function for op in outcome.operations if op.outcome == "ok"}
    stuck = [name for name in sorted(sent.keys() - done) if sent[name] >= _ATTEMPTS_MIN]
    untested = [f"no {name} completed" for name in (stuck if done else ["request"])]
    untested += describe_gaps(missed_faults(schedule, evidence), evidence)
    return CampaignVerdict(
        f"{counts}, no violation", [RunSummary(title)], evidence=evidence, untested=untested
    )
