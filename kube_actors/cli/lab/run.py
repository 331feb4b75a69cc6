"""``kube-actors lab run``: simulate a protocol with many seeds, and save any violation's trace."""

import shlex
from contextlib import nullcontext
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from kube_actors.cli.campaign_options import CampaignOptions, campaign_options
from kube_actors.cli.lab.step import offer_trace
from kube_actors.cli.output import echo, echo_report
from kube_actors.cli.parameters import InputPath, Number, parse_assignments

if TYPE_CHECKING:
    from kube_actors.lab import Counterexample, Summary
    from kube_actors.simulation import Finding

_SETUP = {"nodes": 3, "clients": 3, "keys": 1, "duration": 6.0}


@click.command()
@click.argument("protocol")
@campaign_options(
    runs=100,
    without=(),
    fault="Generate only these faults or groups; or none.",
    mutant="A built-in mutant of the protocol, or one of Raft's rules (see `sim mutants`).",
)
@click.option("--nodes", default=_SETUP["nodes"], show_default=True, help="The number of nodes.")
@click.option("--option", multiple=True, help="A protocol option, as NAME=VALUE.")
@click.option("--clients", default=_SETUP["clients"], show_default=True, help="Concurrent clients.")
@click.option("--keys", default=_SETUP["keys"], show_default=True, help="The number of registers.")
@click.option(
    "--duration",
    default=_SETUP["duration"],
    type=Number("s"),
    show_default=True,
    help="Simulated seconds per seed.",
)
@click.option("--faults", default="", help="The same as --fault, with commas.")
@click.option("--schedule", type=InputPath(), help="A schedule file instead of generated faults.")
def run(protocol: str, campaign: CampaignOptions, **given: Any) -> None:
    """Simulate PROTOCOL, a name or file.py:Class; exit with 1 at the first violation."""
    from kube_actors.lab.system import find_mutant, with_mutant

    given["faults"] = ",".join(filter(None, [given["faults"], *campaign.faults]))
    findings = []
    try:
        protocol, given["mutant"] = with_mutant(protocol, campaign.mutant or "")
        with find_mutant(given["mutant"])() if given["mutant"] else nullcontext():
            summary = _campaign(protocol, campaign, given)
        problem = _print_summary(summary, given["clients"])
        if summary.finding is not None:
            _print_finding(summary.finding)
            command = _save_finding(summary.finding, protocol, given, campaign.report)
            findings.append(summary.finding.to_finding(protocol, command))
        if campaign.report is not None:
            _save_report(protocol, summary, findings, problem, campaign)
    except BrokenPipeError:
        raise
    except (ValueError, OSError) as error:
        raise click.UsageError(str(error)) from error
    campaign.finish(summary.evidence, findings, passed=not problem, runs=summary.seeds)
    raise SystemExit(1 if problem else 0)


def _campaign(protocol: str, campaign: CampaignOptions, given: dict[str, Any]) -> "Summary":
    from kube_actors.cli.progress import ProgressBar
    from kube_actors.faults import Schedule
    from kube_actors.lab import Setup, load_protocol, run_seeds

    if given["schedule"] and given["faults"]:
        raise click.UsageError("--faults generates faults, so it cannot be used with --schedule")
    seeds = campaign.seeds
    loaded = load_protocol(protocol, parse_assignments("--option", given["option"]))
    setup = Setup(given["nodes"], given["clients"], given["duration"], keys=given["keys"])
    schedule = Schedule.read(given["schedule"]) if given["schedule"] else None
    with ProgressBar(len(seeds), "seeds") as bar:
        return run_seeds(
            loaded,
            seeds,
            setup,
            schedule=Schedule() if given["faults"] == "none" else schedule,
            faults=given["faults"].replace(",", " ").split(),
            jobs=campaign.jobs or 1,
            expired=campaign.expired,
            on_seed=lambda summary: bar.update(summary.seeds),
        )


def _print_summary(summary: "Summary", clients: int) -> str | None:
    """Print the verdict, and return it if it is a failure."""
    if (finding := summary.finding) is not None:
        violation = finding.violation
        problem = f"seed {finding.seed} violates {violation.invariant} at {violation.time_s:.3f} s"
        echo_report(f"{problem}: {violation.text}")
        return problem
    if clients and not summary.completed:
        problem = f"{summary.seeds} seeds, but no request got a reply, so nothing was checked"
        echo(problem)
        return problem
    echo(f"{summary.seeds} seeds, {summary.completed:,} completed requests, no violation")
    if stalled := summary.stalled:
        listed = ", ".join(map(str, stalled[:10])) + ", …" * (len(stalled) > 10)
        echo(f"warning: no request completed after the faults had ended in these seeds: {listed}")
    return None


def _print_finding(finding: "Counterexample") -> None:
    entries = finding.schedule.entries
    count = f"Its faults, shrunk from {len(finding.original.entries)} to {len(entries)}:"
    echo("", count if entries else "It needs no fault.")
    echo(*(f"  {entry}" for entry in entries), "")
    logs = finding.replay.logs(columns=6)
    for node, status in finding.replay.outcome.statuses.items():
        log = [f"{index}: {entry}" for index, entry, _ in logs.get(f"node/{node}", ())]
        parts = [status.role, f"term {status.term}" if status.term else "", " | ".join(log)]
        if any(parts):
            echo(f"node/{node}  {'  '.join(filter(None, parts))}")


def _save_finding(
    finding: "Counterexample", protocol: str, given: dict[str, Any], report: Path | None
) -> str:
    from attrs import evolve

    from kube_actors.simulation.report import html

    words = ["kube-actors", "lab", "run", protocol, "--seed", str(finding.seed)]
    words += [f"--{name}={given[name]}" for name in _SETUP if given[name] != _SETUP[name]]
    words += [f"--option={option}" for option in given["option"]]
    words += ["--mutant", given["mutant"]] if given["mutant"] else []
    subject = evolve(finding.trace.subject, source=protocol, mutant=given["mutant"])
    trace = evolve(finding.trace, subject=subject)
    offer_trace(trace, report and report / f"seed-{finding.seed}.trace.json")
    if report is None:
        words += [f"--{name}={given[name]}" for name in ("faults", "schedule") if given[name]]
        echo(f"To save its schedule and report: {shlex.join(words)} --report DIRECTORY")
        return shlex.join(words)
    schedule, page = (report / f"seed-{finding.seed}.{end}" for end in ("schedule.json", "html"))
    command = shlex.join([*words, "--schedule", str(schedule)])
    schedule.write_text(finding.schedule.to_text(), encoding="utf-8")
    details, title = finding.replay, f"{protocol}, seed {finding.seed}"
    text = html.render(details.recording, title=title, command=command, logs=details.logs())
    page.write_text(text, encoding="utf-8")
    echo(f"Report: {page}", f"To replay it: {command}")
    return command


def _save_report(
    protocol: str,
    summary: "Summary",
    findings: "list[Finding]",
    problem: str | None,
    campaign: CampaignOptions,
) -> None:
    from kube_actors.simulation.report import Report, Section, Text, junit

    assert campaign.report is not None
    seeds = campaign.seeds
    if not campaign.seeds_given and campaign.time_s:
        seeds = seeds[: summary.seeds]
    is_range = isinstance(seeds, range) and len(seeds) > 1
    name = f"{seeds[0]}..{seeds[-1]}" if is_range else ", ".join(map(str, seeds))
    blocks = [
        Section(f"Seed {f.seed}", [f, Text("Interactive timeline", href=f"seed-{f.seed}.html")])
        for f in findings
    ]
    facts = {"seeds run": f"{summary.seeds:,}", "completed requests": f"{summary.completed:,}"}
    title, verdict = f"lab run {protocol}", problem or "no violation"
    report = Report(title, verdict, not problem, blocks, summary.evidence, facts=facts)
    report.write(campaign.report, [junit.Case(f"seeds {name}", failure=problem)])
