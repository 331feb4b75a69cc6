"""The end of the output of ``chaos run``: the notes, and then the verdict and the next command."""

import shutil
from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING

from kube_actors.cli.campaign_options import CampaignOptions
from kube_actors.cli.next_commands import Commands
from kube_actors.cli.output import echo, is_terminal

if TYPE_CHECKING:
    from kube_actors.chaos import Result, Row


def print_verdict(
    campaign: CampaignOptions,
    commands: Commands,
    results: "Sequence[Result]",
    rows: "Sequence[Row] | None",
    page: Path | None,
    *,
    is_complete: bool,
) -> None:
    """Print the notes and the verdict, and give the campaign its result for ``--json``."""
    from attrs import asdict

    from kube_actors import chaos
    from kube_actors.campaign import exemptions_to_data

    rows = rows or chaos.worst_rows(results)
    headline, _ = chaos.headline(results, rows, is_complete=is_complete)
    failed = [run for run in results if run.violation]
    ending = [f"report: {page}"] if page else []
    if command := commands.damage_disks(results):
        ending += ["to damage one member's disk too:", f"  {command}"]
    if step := commands.next_step(results, rows):
        ending += [f"next, {step.purpose}:", f"  {step.command}"]
    echo("", *commands.notes(), *chaos.closing_notes(results, rows))
    campaign.finish(
        chaos.total_evidence(results),
        [chaos.finding_of(run, commands.replays[run.name]) for run in failed],
        passed=not failed,
        runs=len(results),
        verdict=[row.to_data() for row in rows],
        remarks=chaos.remarks(results, rows),
        exemptions=exemptions_to_data(chaos.exemptions_of(results)),
        headline=headline,
        file_losses={run.name: list(map(asdict, run.losses)) for run in failed if run.losses},
        unmeasured_runs={run.name: run.not_measured for run in results if run.not_measured},
        unmeasured={name: text for run in results for name, text in run.unmeasured.items()},
    )
    columns = shutil.get_terminal_size().columns if is_terminal() else None
    echo(*chaos.verdict_screen(results, rows, headline, ending, columns))
