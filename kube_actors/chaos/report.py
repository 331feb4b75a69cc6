"""The report of a chaos test: the verdict, then each run's faults, requests and pod logs."""

from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Final

from kube_actors.api.manifest import dump_yaml
from kube_actors.campaign import Finding
from kube_actors.campaign.report import (
    Block,
    Code,
    Report,
    Section,
    Series,
    Table,
    Text,
    Timeline,
    junit,
)
from kube_actors.chaos.application import short_name
from kube_actors.chaos.result import Result
from kube_actors.chaos.summary import HEAD, folded, headline, outage_text, outages, table
from kube_actors.chaos.traffic import Traffic, seconds
from kube_actors.chaos.verdict import Row, patches_of, remarks, summarize_writes, worst_rows
from kube_actors.faults import Evidence
from kube_actors.serialization import write_remedies

_COLUMNS_MAX: Final = 12
_WRITES_MAX: Final = 20
_DETAILED_MAX: Final = 200
"""Beyond this many runs, a passing one is shown only if the verdict refers to it."""


def finding_of(result: Result, replay: str) -> Finding:
    """Return a failed run's violation, with its schedule and the command that repeats it."""
    assert result.violation is not None
    details = [f"  {entry}" for entry in result.schedule.entries]
    if result.repeats:
        details.append(result.recurrence)
    return Finding.of(result.name, result.seed, result.violation, replay, details)


def total_evidence(results: Sequence[Result]) -> Evidence:
    """Add up what the runs injected, hit and checked."""
    evidence = Evidence()
    for result in results:
        evidence.add(result.evidence)
    return evidence


def write_report(
    results: Sequence[Result],
    replays: Mapping[int, str] | Mapping[str, str],
    directory: Path,
    rows: Sequence[Row] | None = None,
    *,
    name: str = "",
    is_complete: bool = True,
) -> Path:
    """Write ``report.html``, ``junit.xml`` and the remedies that helped, as ``remedies.yaml``.

    ``replays`` has the command that reproduces each failed run, by its seed or name. ``rows`` is
    the verdict, if remedies were tried, and ``name`` the application's. Returns the path of the
    HTML file. Raises OSError.
    """
    rows = worst_rows(results) if rows is None else rows
    commands = {
        f"seed {key}" if isinstance(key, int) else key: text for key, text in replays.items()
    }
    anchors = {result.name: f"run-{number}" for number, result in enumerate(results)}
    cells: list[Sequence[str | Text]] = [
        (*line[:2], Text(line[2], href=f"#{anchors[group[0].result.name]}"), *line[3:])
        for group, line in zip(folded(rows), table(rows), strict=True)
    ]
    blocks: list[Block] = [_overview(results, rows, anchors), Table(HEAD, cells)]
    blocks += [*remarks(results, rows)]
    patches = "---\n".join(map(dump_yaml, patches_of([row for row in rows if row.helps])))
    if patches:
        blocks.append(Section("The patches that helped", [Code(patches, copy=True)], folded=True))
    cases, cited = [], {row.result.name for row in rows}
    for index, result in enumerate(sorted(results, key=lambda run: run.violation is None)):
        found = finding_of(result, commands.get(result.name, "")) if result.violation else None
        skipped = [f"not injected: {text}" for text in result.skipped]
        details = [*(found.lines() if found else ()), *skipped]
        cases.append(junit.Case(result.name, found.text if found else None, details=details))
        if found or index < _DETAILED_MAX or result.name in cited:
            title = f"{result.name}: {'failed' if found else 'passed'}"
            title += f"; down: {', '.join(down[:3])}" if (down := outages(result)) else ""
            parts = [found or "", *skipped, *_observations(result)]
            is_open = index == 0 if found else result.name == (rows and rows[0].result.name)
            blocks.append(
                Section(title, parts, anchors[result.name], not is_open, "failed" * bool(found))
            )
    verdict, is_green = headline(results, rows, is_complete=is_complete)
    passed = sum(result.violation is None for result in results)
    facts = {"runs that passed their checks": f"{passed} of {len(results)}"}
    title = f"Chaos run of {name}" if name else "Chaos run"
    report = Report(title, verdict, is_green, blocks, total_evidence(results), facts=facts)
    if not is_complete:
        cases.append(junit.Case("the remaining runs", "the test was stopped before its end"))
    page = report.write(directory, cases, "chaos run")
    if patches:
        write_remedies(directory / "remedies.yaml", patches)
    return page


def _overview(results: Sequence[Result], rows: Sequence[Row], anchors: Mapping[str, str]) -> Table:
    """Return each subject's worst harm under each kind of fault, as coloured cells."""
    runs = [result for result in results if result.hits and not result.is_preparation]

    def label(result: Result, *, with_nodes: bool) -> str:
        if len(result.hits) > 1:
            return "combinations"
        hit = result.hits[0]
        nodes = [name.removeprefix("node/") for name in hit.targets if name.startswith("node/")]
        return f"{hit.fault.name} {', '.join(nodes) * with_nodes}".strip()

    with_nodes = len({label(result, with_nodes=True) for result in runs}) <= _COLUMNS_MAX
    columns: dict[str, list[Result]] = {}
    for result in runs:
        columns.setdefault(label(result, with_nodes=with_nodes), []).append(result)

    def cell(subject: str, column: Sequence[Result]) -> Text:
        if not (measured := [result for result in column if subject in result.traffic]):
            return Text("not measured", "cell faint")
        worst = max(
            measured, key=lambda r: (r.traffic[subject].outage_s, r.traffic[subject].failed)
        )
        href, failed = f"#{anchors[worst.name]}", worst.traffic[subject].failed
        if text := outage_text(worst, subject):
            tone = "down" if worst.traffic[subject].outage_s >= 1 else "hurt"
            return Text(f"down {text}", f"cell {tone}", href)
        return Text(f"{failed:,} failed", "cell hurt", href) if failed else Text("ok", "cell well")

    subjects = list(dict.fromkeys(row.weakness.subject for row in rows)) if columns else []
    lines: list[Sequence[str | Text]] = [
        (short_name(name, subjects), *(cell(name, column) for column in columns.values()))
        for name in subjects
    ]
    return Table(("Service", *columns), lines)


def _observations(result: Result) -> Iterator[Block]:
    if result.writes:
        yield summarize_writes([result.writes])
    hurt = {name: traffic for name, traffic in result.traffic.items() if traffic.failed}
    series = [Series(f"Failed requests a second to {name}", _steps(hurt[name])) for name in hurt]
    for name, counts in result.ready.items():
        if len(counts) > 1 or len(result.ready) == 1:
            series.append(Series(f"Ready replicas of {name}", counts))
    for name, requests in result.requests.items():
        errors = [at_s for at_s, _, succeeded in requests if not succeeded]
        title = f"{name}: latency in ms; {len(errors)} of {len(requests)} requests failed (red)"
        series.append(
            Series(title, [(at_s, 1000 * took_s) for at_s, took_s, _ in requests], errors)
        )
    yield Timeline(result.end_s, result.injected, series)
    yield Table(
        ("Requests to", "sent", "failed", "longest outage"),
        [
            (name, found.sent, f"{count:,} {reason}", seconds(found.outage_s))
            for name, found in hurt.items()
            for reason, count in found.reasons.most_common()
        ],
    )
    if (audit := result.writes) and (audit.lost or audit.duplicated):
        fates = [(write, "lost") for write in audit.lost[:_WRITES_MAX]]
        fates += [(write, "applied twice or more") for write in audit.duplicated[:_WRITES_MAX]]
        yield Table(
            (f"Acknowledged write (up to {_WRITES_MAX} of each kind)", "sent at", "outcome"),
            [(write.value, f"{write.sent_s:.1f} s", fate) for write, fate in fates],
        )
    lines = [(begin_s, "FAULT", text) for begin_s, _, text in result.injected] + result.pod_logs
    lines.sort(key=lambda line: line[0])
    if result.pod_logs:
        yield Code("\n".join(f"{at:8.2f} s  {who}  {text}" for at, who, text in lines), "Pod logs")
    if result.event_lines:
        events = (f"{at:6.0f} s  {about}  {text}" for at, about, text in result.event_lines)
        yield Code("\n".join(events), "Events")
    if result.log:
        yield Code("\n".join(result.log), "Errors of the cluster's components")


def _steps(traffic: Traffic) -> list[tuple[float, float]]:
    counts = traffic.failures
    times = sorted({0, *counts, *(second + 1 for second in counts)})
    return [
        (at, counts.get(at, 0)) for at in times if not at or counts.get(at) != counts.get(at - 1)
    ]
