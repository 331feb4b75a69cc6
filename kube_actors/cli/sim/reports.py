"""HTML reports of a campaign: a summary, and a report, trace and schedule per finding."""

from collections.abc import Callable, Mapping
from pathlib import Path

from kube_actors import selftest
from kube_actors.cli.output import echo


def findings_of(
    campaign: "selftest.Campaign", replay: Callable[..., str]
) -> "list[selftest.Finding]":
    """Return the first finding of each failed run, with its command and its shrunk schedule."""
    from attrs import evolve

    findings = []
    for run in campaign.found:
        details: tuple[str, ...] = ()
        if smaller := campaign.shrunk.get((run.scenario, run.seed)):
            details = (f"shrunk to {smaller.describe()}:", *map(str, smaller.after.faults))
        findings.append(evolve(run.findings[0], replay=replay(run), details=details))
    return findings


def write_pages(
    directory: Path,
    campaign: "selftest.Campaign",
    command: str,
    scenarios: "Mapping[str, selftest.Scenario]",
    replay: Callable[..., str],
) -> None:
    """Write a page for the campaign, and a page, a trace and a schedule for each finding."""
    from kube_actors.campaign.report import campaign as campaign_page
    from kube_actors.campaign.report import html, junit, perfetto
    from kube_actors.serialization import is_stream, output_kinds, write_attachment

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
    found, runs, events = findings_of(campaign, replay), campaign.seeds, campaign.events
    report = campaign_page.report_of(
        results, found, campaign.evidence, runs=runs, title="sim", command=command, events=events
    )
    cases = [junit.Case(f"{f.scenario} seed {f.seed}", f.text, details=f.lines()) for f in found]
    cases += [junit.Case(f"{name} seed {seed}") for name, seed, *_ in sorted(campaign.sound)]
    page = report.write(directory, cases, is_complete=not campaign.interrupted)
    if not is_stream(page):  # Earlier releases gave the page this name.
        write_attachment(directory / "campaign.html", page.read_bytes(), output_kinds.PAGE)
    summary = campaign_page.to_json(campaign.runs, results, campaign.events, campaign.digest)
    write_attachment(directory / "campaign.json", summary, output_kinds.CAMPAIGN)
    echo(f"report: {page}")
