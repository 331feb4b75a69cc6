"""HTML reports of a campaign: a summary, and a report, trace and schedule per finding."""

from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING

from kube_actors import selftest
from kube_actors.cli.output import echo

if TYPE_CHECKING:
    from kube_actors.campaign import CampaignVerdict


def _findings_of(
    campaign: "selftest.Campaign", replay: Callable[..., str]
) -> "list[selftest.Finding]":
    """Return the first finding of each failed run, with its command and its shrunk schedule."""
    from attrs import evolve

    from kube_actors.faults import Entry

    findings = []
    for run in campaign.found:
        details: tuple[str, ...] = ()
        if smaller := campaign.shrunk.get((run.scenario, run.seed)):
            details = (
                f"shrunk to {smaller.describe()}:",
                *map(Entry.describe, smaller.after.entries),
            )
        ids = tuple(dict.fromkeys(name for each in run.findings for name in each.ids))
        findings.append(evolve(run.findings[0], replay=replay(run), details=details, ids=ids))
    return findings


def verdict_of(
    campaign: "selftest.Campaign", replay: Callable[..., str], error: str, untested: Sequence[str]
) -> "CampaignVerdict":
    """Return the verdict on all seeds. ``replay`` gives the command that repeats a run."""
    from kube_actors.campaign import CampaignVerdict, Ending, RunSummary

    findings = _findings_of(campaign, replay)
    runs = [
        RunSummary(f"{finding.scenario} seed {finding.seed}", finding.text, details=finding.lines())
        for finding in findings
    ]
    runs += (RunSummary(f"{name} seed {seed}") for name, seed, *_ in sorted(campaign.sound))
    passed = campaign.seeds - len(campaign.timed_out)
    count, outcome = (len(findings), "failed") if findings else (passed, "passed")
    return CampaignVerdict(
        f"{count:,} of {campaign.seeds:,} seeds {outcome}",
        runs,
        findings,
        evidence=campaign.evidence,
        ending=Ending.INTERRUPTED if campaign.interrupted and not error else Ending.COMPLETE,
        error=error,
        accepted=[*campaign.accepted.values()],
        untested=untested,
    )


def write_pages(
    directory: Path,
    campaign: "selftest.Campaign",
    verdict: "CampaignVerdict",
    command: str,
    scenarios: "Mapping[str, selftest.Scenario]",
    replay: Callable[..., str],
) -> None:
    """Write a page for the campaign, and a page, a trace and a schedule for each finding."""
    from kube_actors.campaign.report import campaign as campaign_page
    from kube_actors.campaign.report import html, perfetto
    from kube_actors.serialization import output_kinds, write_attachment

    results = []
    for run in campaign.found:
        name = f"{run.scenario}-{run.seed}"
        smaller = campaign.shrunk.get((run.scenario, run.seed))
        schedule = smaller.after if smaller is not None else run.schedule
        href = ""
        if run.digest:  # else the process died or hung: it would do so here as well
            path = directory / f"{name}.schedule"
            path = write_attachment(path, schedule.to_text(), output_kinds.SCHEDULE)
            recording = selftest.Recording(run.scenario, run.seed)
            scenarios[run.scenario].run(run.seed, schedule=schedule, recording=recording)
            shown = replay(run, str(path))
            text = html.render(recording, title=name, command=shown)
            href = write_attachment(directory / f"{name}.html", text, output_kinds.PAGE).name
            trace = perfetto.render(recording)
            write_attachment(directory / f"{name}.trace.json", trace, output_kinds.PERFETTO)
            echo(f"{directory / href}: {shown}")
        finding = run.findings[0]
        results.append(
            campaign_page.SeedResult(
                run.scenario,
                run.seed,
                finding.property,
                finding.text,
                run.steps,
                run.simulated_s,
                href,
                replay(run),
            )
        )
    for scenario, seed, steps, simulated_s in campaign.sound:
        results.append(
            campaign_page.SeedResult(scenario, seed, steps=steps, simulated_s=simulated_s)
        )
    results.sort(key=lambda result: (result.scenario, result.seed))
    report = campaign_page.report_of(
        results, verdict, title="sim", command=command, events=campaign.events
    )
    page = report.write(directory)
    summary = campaign_page.to_json(campaign.runs, results, campaign.events, campaign.digest)
    write_attachment(directory / "campaign.json", summary, output_kinds.CAMPAIGN)
    echo(f"report: {page}")
