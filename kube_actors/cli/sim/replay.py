"""``kube-actors sim replay``: rerun one seed, optionally writing a report and a trace."""

import sys
from pathlib import Path

import click

from kube_actors import selftest
from kube_actors.cli.flags import FILE
from kube_actors.cli.output import echo, echo_report
from kube_actors.cli.output_paths import check_outputs
from kube_actors.cli.parameters import InputPath
from kube_actors.cli.sim.findings import print_findings, run_seed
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
    help="Inject the faults of this schedule file instead of those that the seed generates.",
)
@click.option(
    "--report",
    type=FILE,
    metavar="FILE.html",
    help="Write an HTML report to this path.",
)
@click.option(
    "--trace",
    type=FILE,
    metavar="FILE.json",
    help="Write a Perfetto trace to this file.",
)
@click.option(
    "--faults", is_flag=True, help="Print the fault schedule, to edit and pass to --schedule."
)
@protocol_option
@import_option
def replay(
    seed: int,
    scenario: str,
    mutant: str | None,
    only: tuple[str, ...],
    schedule: Path | None,
    report: Path | None,
    trace: Path | None,
    faults: bool,
    modules: tuple[str, ...],
    protocol: str,
) -> None:
    """Rerun one SEED, optionally writing a report and a trace."""
    from kube_actors.campaign.report import html, perfetto
    from kube_actors.serialization import output_kinds, write_output

    import_modules(modules)
    found = find_variant(scenario, only, mutant, protocol)
    scenario = found.name
    given = read_schedule(schedule, found.scenario, seed)
    check_outputs(report=(report, output_kinds.PAGE), trace=(trace, output_kinds.PERFETTO))
    recording = selftest.Recording(scenario, seed) if report or trace else None
    outcome = run_seed(found, seed, given, schedule, recording)
    if faults:
        echo_report(outcome.schedule.to_text())
    echo(
        f"{scenario} seed {seed}: {outcome.steps} steps, {outcome.simulated_s:.2f} simulated s, "
        f"digest {outcome.digest}",
        err=faults,
    )
    for text in outcome.withheld:
        echo(f"fault withheld at {text}", err=faults)
    if recording is not None:
        command = selftest.replay_command(
            outcome, str(schedule or ""), modules, mutant or "", only, protocol
        )
        if report:
            title = f"{scenario} seed {seed}"
            page = html.render(recording, title=title, command=command)
            write_output(report, page, output_kinds.PAGE)
        if trace:
            write_output(trace, perfetto.render(recording), output_kinds.PERFETTO)
    print_findings(outcome)
    if outcome.findings:
        sys.exit(FOUND_EXIT)
    echo(*outcome.evidence.lines(), err=faults)
