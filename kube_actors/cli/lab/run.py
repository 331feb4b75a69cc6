"""``kube-actors lab run``: simulate a protocol with many seeds, and save any violation's trace."""

import shlex
from contextlib import nullcontext
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from kube_actors.cli.campaign_options import CampaignOptions, campaign_options
from kube_actors.cli.errors import as_usage_error
from kube_actors.cli.lab.step import offer_trace
from kube_actors.cli.output import echo, echo_report
from kube_actors.cli.parameters import Duration, InputPath, Number, parse_assignments

if TYPE_CHECKING:
    from kube_actors._base.invariants import Violation
    from kube_actors.campaign import CampaignVerdict, Finding
    from kube_actors.lab import Counterexample, Summary

_SIZES = {"nodes": "nodes", "clients": "clients", "keys": "keys", "duration": "duration_s"}
"""The field of ``Setup`` for each option that a seed draws unless it is given."""
_DEFAULT_CPU_S = 50.0
_LINES_MAX = 20
_LOSSES_MAX = 4
_CLOCK_ADVICE = {
    "clock-skew": 'If your clocks never jump, add "clock-skew" to `excluded_faults`.',
    "clock-drift": "If this depends on the drift, leave a margin for it. If your clocks all run at "
    'the same rate, add "clock-drift" to `excluded_faults`.',
}


@click.command()
@click.argument("protocol")
@campaign_options(
    runs=1000,
    without=(),
    fault="Inject only these faults or groups of faults; `none` injects no faults.",
    mutant="Inject this built-in bug into the protocol, or into Raft's rules (see `sim mutants`).",
)
@click.option(
    "--nodes", type=int, help="The number of nodes [default: 3 to 5, chosen by the seed]."
)
@click.option("--option", multiple=True, help="A protocol option, as NAME=VALUE.")
@click.option(
    "--workload",
    help="The client workload: a built-in name or file.py:Class [default: the protocol's own].",
)
@click.option(
    "--clients", type=int, help="Concurrent clients [default: 2 to 5, chosen by the seed]."
)
@click.option(
    "--keys", type=int, help="The number of registers [default: 1 to 3, chosen by the seed]."
)
@click.option(
    "--duration",
    type=Number("s"),
    help="Simulated seconds per seed [default: 12 to 30 times the protocol's timeout].",
)
@click.option(
    "--shrink-time",
    default=10.0,
    show_default=True,
    type=Duration(zero_okay=True),
    help=(
        "Seconds to spend on removing faults that a failing run does not need. "
        "Its steps are then shrunk for the same time."
    ),
)
@click.option("--faults", default="", help="Like --fault, but takes a comma-separated list.")
@click.option(
    "--schedule",
    type=InputPath(),
    help="Inject the faults of this schedule file instead of random faults.",
)
@click.option(
    "--no-variants",
    is_flag=True,
    help=(
        "Make one run per seed, and no extra runs that branch off a run which reached a rare state."
    ),
)
def run(protocol: str, campaign: CampaignOptions, **given: Any) -> None:
    """Simulate PROTOCOL, a name or file.py:Class; exit with 1 at the first violation.

    Unless seeds or --time are given, it stops after 1,000 seeds or 50 s of CPU time.
    Exit with 2 if something that was asked for was not tested, such as a named fault.
    """
    from kube_actors.campaign.report import closing
    from kube_actors.lab.untimed import find_mutant, with_mutant

    given["faults"] = ",".join(filter(None, [given["faults"], *campaign.faults]))
    findings = []
    with as_usage_error(ValueError, OSError):
        protocol, given["mutant"] = with_mutant(protocol, campaign.mutant or "")
        with find_mutant(given["mutant"])() if given["mutant"] else nullcontext():
            summary = _campaign(protocol, campaign, given)
        if finding := summary.finding:
            _print_finding(finding)
            command = _save_finding(finding, protocol, given, campaign)
            findings.append(finding.to_finding(protocol, command))
        verdict = _verdict(summary, findings, campaign)
        if finding:
            echo(f"id: {', '.join(finding.ids)}", *closing.accepted_lines(verdict))
        else:
            notes = (f"note: {note}" for note in verdict.notes)
            echo(closing.summary(verdict), *notes, *closing.last_lines(verdict))
        if campaign.report is not None:
            _save_report(protocol, summary, verdict, campaign.report)
    echo(*summary.evidence.lines())
    campaign.finish(verdict, runs=summary.seeds, variants=summary.variants)
    raise SystemExit(verdict.exit_code)


def _campaign(protocol: str, campaign: CampaignOptions, given: dict[str, Any]) -> "Summary":
    from kube_actors.cli.progress import ProgressBar
    from kube_actors.faults import Schedule
    from kube_actors.lab import Setup, Summary, load_protocol, run_seeds
    from kube_actors.workloads import find_workload, is_register

    if given["schedule"] and given["faults"]:
        raise click.UsageError("--faults generates faults, so it cannot be used with --schedule")
    seeds = campaign.seeds
    loaded = load_protocol(protocol, parse_assignments("--option", given["option"]))
    sizes = {field: given[name] for name, field in _SIZES.items() if given[name] is not None}
    setup = Setup(**sizes, workload=given["workload"] and find_workload(given["workload"]))
    given["is_register"] = is_register(loaded.node, setup.workload)
    schedule = Schedule.read(given["schedule"]) if given["schedule"] else None
    is_default = not (campaign.seeds_given or campaign.time_s)
    latest = Summary()

    def on_seed(summary: "Summary") -> None:
        nonlocal latest
        cpu_s, latest = summary.cpu_s, summary
        if is_default and cpu_s:
            bar.total = min(len(seeds), int(summary.seeds * max(_DEFAULT_CPU_S / cpu_s, 1)))
        bar.update(summary.seeds)

    def on_violation(seed: int, violation: "Violation") -> None:
        bar.clear()
        headline = violation.text.partition("\n")[0]
        echo(f"seed {seed} violates {violation.invariant} at {violation.time_s:.3f} s: {headline}")

    with campaign.until_interrupt(), ProgressBar(len(seeds), "seeds") as bar:
        latest = run_seeds(
            loaded,
            seeds,
            setup,
            schedule=schedule,
            faults=given["faults"].replace(",", " ").split(),
            vary=[field for field in _SIZES.values() if field not in sizes],
            jobs=campaign.jobs or 1,
            expired=lambda: campaign.expired() or (is_default and latest.cpu_s >= _DEFAULT_CPU_S),
            on_seed=on_seed,
            seek_new=not given["no_variants"],
            on_violation=on_violation,
            shrink_s=given["shrink_time"],
            accepted=campaign.accepted,
        )
    return latest


def _print_finding(finding: "Counterexample") -> None:
    from kube_actors.lab.randomized import faults_of

    violation = finding.violation
    echo_report(f"The smallest run found fails at {violation.time_s:.3f} s: {violation.text}")
    entries = faults_of(finding.schedule)
    before = len(faults_of(finding.original))
    count = f"The run's faults, shrunk from {before} to {len(entries)}:"
    if before == len(entries):
        count = "Its faults:"
    echo("", count if entries else "The violation occurs even without any fault.")
    shown = entries
    if len(entries) > _LINES_MAX + 1:
        shown = [entry for entry in entries if entry.at_s <= finding.violation.time_s][-_LINES_MAX:]
    setup = [entry for entry in finding.schedule.entries if entry.fault.name == "setup"]
    echo(*(f"  {entry}" for entry in (*setup, *shown)))
    if len(shown) < len(entries):
        echo(f"  These are the last {len(shown)} faults; the schedule lists all of them.")
    _print_losses(finding)
    echo("")
    if finding.is_variant:
        echo(
            f"This run is a variant of seed {finding.seed} with other faults or settings, so "
            "replaying it needs its schedule file."
        )
    if finding.advice:
        echo(finding.advice)
    elif len(finding.replay.outcome.statuses) == 4:
        echo("If the protocol needs an odd number of nodes, reject even numbers in its `validate`.")
    if finding.violation.invariant == "catch-up":
        echo("If a replica may stay behind, set `catches_up = False` on the protocol's class.")
    elif any(entry.fault.name == "residual-cut" for entry in entries):
        echo(
            'If the protocol assumes that partitions heal, add "residual-cut" to `excluded_faults`.'
        )
    elif finding.violation.invariant == "progress" and entries:
        echo(
            "If the protocol need not recover from these faults, set `recovers "
            "= False` on its class."
        )
    for name, advice in _CLOCK_ADVICE.items():
        if any(entry.fault.name == name for entry in entries):
            echo(advice)
    logs = finding.replay.logs(columns=6)
    for node, status in finding.replay.outcome.statuses.items():
        log = [f"{index}: {entry}" for index, entry, _ in logs.get(f"node/{node}", ())]
        parts = [
            status.role,
            f"term {status.term}" if status.term else "",
            f"committed {status.committed} of {status.last_index}" if status.last_index else "",
            f"({status.compacted} compacted)" if status.compacted else "",
            " | ".join(log),
        ]
        if any(parts):
            echo(f"node/{node}  {'  '.join(filter(None, parts))}")


def _print_losses(finding: "Counterexample") -> None:
    losses = [event for event in finding.replay.recording.events if event.kind == "lost"]
    if losses:
        is_cut = len(losses) > _LOSSES_MAX
        part = f", the last {_LOSSES_MAX} of {len(losses)} times" if is_cut else ""
        echo(f"Records that were lost{part}:")
    for loss in losses[-_LOSSES_MAX:]:
        echo(f"  at {loss.time_s:.4f} s: {loss.lane} lost {loss.text}")


def _save_finding(
    finding: "Counterexample", protocol: str, given: dict[str, Any], campaign: CampaignOptions
) -> str:
    from attrs import evolve

    from kube_actors.campaign.report import html
    from kube_actors.serialization import output_kinds, write_attachment, write_temporary

    words = ["kube-actors", "lab", "run", protocol, "--seed", str(finding.seed)]
    words += [
        f"--{name}={given[name]}" for name in (*_SIZES, "workload") if given[name] is not None
    ]
    words += [f"--option={option}" for option in given["option"]]
    words += ["--mutant", given["mutant"]] if given["mutant"] else []
    report, has_accepted = campaign.report, bool(finding.replay.outcome.accepted)
    words += [f"--accepted={campaign.accepted_path}"] if has_accepted else []
    subject = evolve(finding.trace.subject, source=protocol, mutant=given["mutant"])
    trace = evolve(finding.trace, subject=subject)
    # The stepper has no other requests, and would stop at an accepted violation.
    if given["is_register"] and not has_accepted:
        offer_trace(
            trace, report and report / f"seed-{finding.seed}.trace.json", given["shrink_time"]
        )
    if report is None:
        # One seed need not inject all of several named faults, so its replay could never pass.
        if finding.is_variant or "," in given["faults"]:
            saved = write_temporary("lab-schedule-", ".json", finding.schedule.to_text())
            given = given | {"faults": "", "schedule": saved}
        words += [f"--{name}={given[name]}" for name in ("faults", "schedule") if given[name]]
        echo(f"To save its schedule and report: {shlex.join(words)} --report DIRECTORY")
        return shlex.join(words)
    schedule, page = (report / f"seed-{finding.seed}.{end}" for end in ("schedule.json", "html"))
    schedule = write_attachment(schedule, finding.schedule.to_text(), output_kinds.SCHEDULE)
    command = shlex.join([*words, "--schedule", str(schedule), "--shrink-time=0"])
    details, title = finding.replay, f"{protocol}, seed {finding.seed}"
    text = html.render(
        details.recording, title=title, command=command, logs=details.logs(), opens_at_fault=True
    )
    page = write_attachment(page, text, output_kinds.PAGE)
    echo(f"Report: {page}", f"To replay it: {command}")
    return command


def _verdict(
    summary: "Summary", findings: "list[Finding]", campaign: CampaignOptions
) -> "CampaignVerdict":
    from kube_actors.campaign import CampaignVerdict, RunSummary

    seeds = campaign.seeds
    is_range = isinstance(seeds, range) and len(seeds) > 1
    name = f"{seeds[0]}..{seeds[-1]}" if is_range else ", ".join(map(str, seeds))
    if not campaign.seeds_given:
        name = "from 0"
    noun = "seed" if summary.seeds == 1 else "seeds"
    outcome = "no other violation" if summary.accepted else "no violation"
    headline = f"{summary.seeds} {noun}, {summary.completed:,} completed requests, {outcome}"
    failure, untested, notes = "", [*summary.untested], [*summary.notes]
    if summary.variants:
        notes.append(
            f"with {summary.variants:,} variants (runs branched from earlier runs), the "
            f"seeds reached {summary.states:,} abstract states"
        )
    if findings:
        found = findings[0]
        headline = failure = f"seed {found.seed} violates {found.property} at {found.time_s:.3f} s"
    elif summary.seeds < len(seeds) and not campaign.interrupted:
        if campaign.seeds_given:
            untested.append(f"--time ended the search after {summary.seeds} of {len(seeds)} seeds")
        elif not campaign.time_s:
            notes.append(
                f"the search stopped at {_DEFAULT_CPU_S:g} s of CPU time, in which a faster "
                f"machine runs more seeds; --runs {len(seeds)} always runs all seeds"
            )
    details = findings[0].lines() if findings else [f"note: {note}" for note in notes]
    return CampaignVerdict(
        headline,
        [RunSummary(f"seeds {name}", failure, details=details)],
        findings,
        evidence=summary.evidence,
        notes=notes,
        ending=campaign.ending,
        accepted=[*summary.accepted.values()],
        untested=untested,
    )


def _save_report(
    protocol: str, summary: "Summary", verdict: "CampaignVerdict", directory: Path
) -> None:
    from kube_actors.campaign.report import Report, Section, Text

    blocks = [
        Section(f"Seed {f.seed}", [f, Text("Interactive timeline", href=f"seed-{f.seed}.html")])
        for f in verdict.findings
    ]
    facts = {"seeds run": f"{summary.seeds:,}", "completed requests": f"{summary.completed:,}"}
    Report(f"lab run {protocol}", verdict, blocks, facts=facts).write(directory)
