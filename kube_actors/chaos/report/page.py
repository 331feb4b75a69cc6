"""The report of a chaos test: the verdict, then each run's faults, requests and pod logs."""

from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Final

from kube_actors.api.manifest import dump_yaml
from kube_actors.campaign import Finding, describe_exemptions
from kube_actors.campaign.report import (
    Block,
    Code,
    Report,
    Section,
    Table,
    Text,
    junit,
)
from kube_actors.chaos.plan import short_name
from kube_actors.chaos.report.logs import log_block, log_file
from kube_actors.chaos.report.phrases import seconds
from kube_actors.chaos.report.result import Result
from kube_actors.chaos.report.rows import Row, patches_of, worst_rows
from kube_actors.chaos.report.summary import (
    HEAD,
    exemptions_of,
    folded,
    headline,
    image_warnings,
    outage_text,
    outages,
    remarks,
    run_notes,
    summarize_writes,
    table,
)
from kube_actors.chaos.report.timeline import timeline_of
from kube_actors.faults import Evidence
from kube_actors.serialization import output_kinds, write_attachment, write_remedies

_COLUMNS_MAX: Final = 12
_WRITES_MAX: Final = 20
_DETAILED_MAX: Final = 200
"""Beyond this many runs, a passing one is shown only if the verdict refers to it."""


def finding_of(result: Result, replay: str) -> Finding:
    """Return a failed run's violations, with its schedule and the command that repeats it."""
    assert result.violation is not None
    details = [f"  {entry}" for entry in result.schedule.entries]
    details += (f"also {v.invariant}, by {v.object}: {v.text}" for v in result.further_violations)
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
    is_out_of_time: bool = False,
    error: str = "",
) -> Path:
    """Write ``report.html``, ``junit.xml``, each run's logs, and ``remedies.yaml`` if one helped.

    ``replays`` has the command that reproduces each failed run, by its seed or name. ``rows`` is
    the verdict, if remedies were tried, and ``name`` the application's. A test that is not complete
    fails in JUnit, unless it ``is_out_of_time``; ``error`` is what ended it. Returns the path of
    the HTML file. Raises OSError.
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
    blocks += [*remarks(results, rows), describe_exemptions(exemptions_of(results))]
    patches = "---\n".join(map(dump_yaml, patches_of([row for row in rows if row.helps])))
    if patches:
        blocks.append(Section("The patches that helped", [Code(patches, copy=True)], folded=True))
    cases, cited = [], {row.result.name for row in rows}
    for index, result in enumerate(sorted(results, key=_gravity)):
        found = finding_of(result, commands.get(result.name, "")) if result.violation else None
        notes = [*run_notes(result), *filter(None, [describe_exemptions(result.exempted)])]
        details = [*(found.lines() if found else ()), *notes, *image_warnings(result)]
        cases.append(junit.Case(result.name, found.text if found else None, details=details))
        if found or index < _DETAILED_MAX or result.name in cited:
            title = f"{result.name}: {'failed' if found else 'passed'}"
            title += f"; down: {', '.join(down[:3])}" if (down := outages(result)) else ""
            parts = [found or "", *notes, *_observations(result, directory, anchors[result.name])]
            is_open = index == 0 if found else result.name == (rows and rows[0].result.name)
            blocks.append(
                Section(title, parts, anchors[result.name], not is_open, "failed" * bool(found))
            )
    verdict, is_green = headline(results, rows, is_complete=is_complete)
    if error:
        verdict, is_green = f"ended by an error; {verdict}", False
        blocks.insert(0, Code(error, "The error"))
    passed = sum(result.violation is None for result in results)
    facts = {"runs that passed their checks": f"{passed} of {len(results)}"}
    title = f"Chaos run of {name}" if name else "Chaos run"
    report = Report(title, verdict, is_green, blocks, total_evidence(results), facts=facts)
    if error or not is_complete:
        cases.append(_remaining_runs(error, is_out_of_time=is_out_of_time))
    page = report.write(directory, cases, "chaos run")
    if patches:
        write_remedies(directory / "remedies.yaml", patches)
    return page


def _remaining_runs(error: str, *, is_out_of_time: bool) -> junit.Case:
    """Return a case that agrees with the command's exit code."""
    name = "the remaining runs"
    if error:
        return junit.Case(name, error=error)
    if is_out_of_time:
        return junit.Case(name, skipped="--time ended the test")
    return junit.Case(name, "the test was stopped before its end")


def _gravity(result: Result) -> tuple[bool, bool]:
    """Sort lost data first, and then other failures."""
    return not (result.writes and result.writes.lost), result.violation is None


def _overview(results: Sequence[Result], rows: Sequence[Row], anchors: Mapping[str, str]) -> Table:
    """Return the wrong data and each subject's worst harm by kind of fault, as coloured cells."""
    runs = [run for run in results if run.hits and (run.writes or not run.is_preparation)]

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
            is_exempt = all(result.is_preparation for result in column)
            return Text("not judged" if is_exempt else "not measured", "cell faint")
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
    if any(result.writes for result in runs):
        lines.insert(0, ("acknowledged writes", *(_data(c, anchors) for c in columns.values())))
    return Table(("Service", *columns), lines)


def _data(results: Sequence[Result], anchors: Mapping[str, str]) -> Text:
    audits = {result.name: result.writes for result in results if result.writes}
    for fate, text in (("lost", "lost"), ("duplicated", "applied twice")):
        counts = {name: len(getattr(audit, fate)) for name, audit in audits.items()}
        if total := sum(counts.values()):
            return Text(
                f"{total:,} {text}", "cell down", f"#{anchors[max(counts, key=counts.__getitem__)]}"
            )
    is_whole = len(audits) == len(results)
    return Text("none lost", "cell well") if is_whole else Text("not measured", "cell faint")


def _observations(result: Result, directory: Path, anchor: str) -> Iterator[Block]:
    """Yield what the page shows of a run, and write its logs."""
    if result.writes:
        yield summarize_writes([result.writes])
    hurt = {name: traffic for name, traffic in result.traffic.items() if traffic.failed}
    yield timeline_of(result)
    if (audit := result.writes) and (audit.lost or audit.duplicated):
        fates = [(write, "lost") for write in audit.lost[:_WRITES_MAX]]
        fates += [(write, "applied twice or more") for write in audit.duplicated[:_WRITES_MAX]]
        yield Table(
            (f"Acknowledged write (up to {_WRITES_MAX} of each kind)", "sent at", "outcome"),
            [(write.value, f"{write.sent_s:.1f} s", fate) for write, fate in fates],
        )
    yield Table(
        ("Requests to", "sent", "failed", "longest outage"),
        [
            (name, found.sent, f"{count:,} {reason}", seconds(found.outage_s))
            for name, found in hurt.items()
            for reason, count in found.reasons.most_common()
        ],
    )
    if result.pod_logs:
        path = write_attachment(
            directory / f"{anchor}.log", log_file(result), output_kinds.RUN_LOGS
        )
        yield log_block(result, path.name)
    if result.event_lines:
        events = (f"{at:6.0f} s  {about}  {text}" for at, about, text in result.event_lines)
        yield Code("\n".join(events), "Events")
    if result.log:
        yield Code("\n".join(result.log), "Errors of the cluster's components")
