"""The end of the output of ``chaos run``: the notes, and then the verdict and the next command."""

import shutil
from collections.abc import Collection
from pathlib import Path
from typing import TYPE_CHECKING

from kube_actors.cli.campaign_options import CampaignOptions
from kube_actors.cli.next_commands import Commands
from kube_actors.cli.output import echo, is_terminal

if TYPE_CHECKING:
    from kube_actors.campaign import CampaignVerdict
    from kube_actors.chaos.report import Outcome


def print_verdict(
    campaign: CampaignOptions,
    commands: Commands,
    outcome: "Outcome",
    verdict: "CampaignVerdict",
    page: Path | None,
    printed_warnings: set[str],
    reproducers: Collection[Path],
) -> None:
    """Print the notes and the verdict, and give the campaign its result for ``--json``."""
    from attrs import asdict

    from kube_actors import chaos
    from kube_actors.campaign.report import closing
    from kube_actors.chaos.report import UNREDACTED_VOLUMES, Stage

    results, rows = outcome.results, outcome.table()
    more_lines = [f"report: {page}"] if page else []
    more_lines += (f"to show the store's maintainer: {path}" for path in reproducers)
    if reproducers:
        more_lines.append(f"  {UNREDACTED_VOLUMES}")
    if command := commands.damage_disks(results):
        more_lines += ["to damage one member's disk too:", f"  {command}"]
    warnings = list(outcome.warnings)
    if outcome.cut_stage and not campaign.interrupted:
        missed = "any random combination of faults had been tried"
        if outcome.cut_stage is Stage.SWEEP:
            missed = "each fault had been tried on its own"
        elif outcome.cut_stage is Stage.POINTS:
            missed = "each point on the disk had been tried"
        warnings.append(f"the --time limit was reached before {missed}")
    echo("", *commands.notes(), *chaos.closing_notes(results, rows, warnings, printed_warnings))
    injected, _, checked = chaos.total_evidence(results).lines()
    echo(injected, checked)
    failed = [run for run in results if run.violation]
    campaign.finish(
        verdict,
        runs=len(results),
        verdict=[row.to_data() for row in rows],
        remarks=chaos.remarks(results, rows, outcome.warnings),
        file_losses={run.name: list(map(asdict, run.losses)) for run in failed if run.losses},
        unmeasured_runs={run.name: run.not_measured for run in results if run.not_measured},
        unmeasured={name: text for run in results for name, text in run.unmeasured.items()},
    )
    columns = shutil.get_terminal_size().columns if is_terminal() else None
    ending = closing.last_lines(verdict, more_lines)
    echo(*chaos.verdict_screen(results, rows, verdict, ending, columns))
