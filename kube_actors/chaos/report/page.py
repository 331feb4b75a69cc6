"""The report of a chaos test: the findings, then each run's faults, requests and pod logs."""

import math
from collections.abc import Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from types import MappingProxyType
from typing import Final

from kube_actors.api.manifest import dump_yaml
from kube_actors.campaign import CampaignVerdict, Ending, describe_exemptions
from kube_actors.campaign.report import (
    Block,
    Code,
    Report,
    Section,
    Table,
    Text,
)
from kube_actors.chaos.judge.identity import (
    DATA_CHECKS,
    LIMIT_CHECKS,
    READINESS_CHECKS,
    workloads_of,
)
from kube_actors.chaos.plan import READY, short_name
from kube_actors.chaos.record import write_record
from kube_actors.chaos.report.disks import describe_loss
from kube_actors.chaos.report.findings import FindingText, findings_of
from kube_actors.chaos.report.history_page import history_blocks, save_history
from kube_actors.chaos.report.logs import log_block, log_file, quoted_block
from kube_actors.chaos.report.names import finding_with_names, run_title
from kube_actors.chaos.report.outcome import Outcome
from kube_actors.chaos.report.phrases import seconds
from kube_actors.chaos.report.reproducers import UNREDACTED_VOLUMES
from kube_actors.chaos.report.result import Result
from kube_actors.chaos.report.rows import Row, patches_of
from kube_actors.chaos.report.summary import (
    HEAD,
    crashes_of,
    folded,
    outage_text,
    outages,
    run_notes,
    services_with_only_errors,
    summarize_writes,
    table,
)
from kube_actors.chaos.report.timeline import timeline_of
from kube_actors.chaos.report.verdict import finding_of, ranked_runs, verdict_of
from kube_actors.serialization import output_kinds, write_attachment, write_remedies

_COLUMNS_MAX: Final = 12
_WRITES_MAX: Final = 20
_QUOTED_MAX: Final = 8
_LEGEND: Final = (
    "Red: a check failed. Amber: any other harm, such as an outage that a single replica cannot "
    "avoid."
)
_DETAILED_MAX: Final = 200
"""Beyond this many runs, a passing one is shown only if the verdict refers to it."""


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
    """Write ``report.html``, ``junit.xml``, each run's logs, record and history, and the remedies.

    ``replays`` has the command that reproduces each failed run, by its seed or name. ``rows`` is
    the table of weaknesses, if suggested fixes were tried. ``name`` is the application's name. A
    test that is not complete fails in JUnit, unless ``is_out_of_time`` is set. ``error`` is the
    error that ended the test, if any. Returns the path of the HTML file. Raises OSError.
    """
    ending = Ending.COMPLETE
    if not (is_complete or error):
        ending = Ending.OUT_OF_TIME if is_out_of_time else Ending.INTERRUPTED
    outcome = Outcome(
        list(results), None if rows is None else list(rows), ending=ending, error=error
    )
    commands = {_run_name(key): text for key, text in replays.items()}
    return write_page(outcome, verdict_of(outcome, commands), directory, name)


def write_page(
    outcome: Outcome,
    verdict: CampaignVerdict,
    directory: Path,
    name: str,
    reproducers: Mapping[str, Path] = MappingProxyType({}),
) -> Path:
    """Write the files of ``write_report`` for a test's verdict, and return the page's path.

    The page links to the ``reproducers``, which are given by the names of their runs.
    """
    results, rows = outcome.results, outcome.table()
    commands = {finding.scenario: finding.replay for finding in verdict.findings}
    anchors = {result.name: f"run-{number}" for number, result in enumerate(results)}
    histories = _write_run_files(results, directory)
    cells: list[Sequence[str | Text]] = [
        (*line[:2], Text(line[2], href=f"#{anchors[group[0].result.name]}"), *line[3:])
        for group, line in zip(folded(rows), table(rows), strict=True)
    ]
    blocks: list[Block] = [*_finding_sections(results, rows, commands, anchors, reproducers)]
    if (overview := _overview(results, rows, anchors)).rows:
        blocks += [overview, Text(_LEGEND, "faint")]
    if cells:
        blocks.append(Section("The worst case of each weakness", [Table(HEAD, cells)], folded=True))
    patches = "---\n".join(map(dump_yaml, patches_of([row for row in rows if row.helps])))
    if patches:
        blocks.append(
            Section("Manifest patches that helped", [Code(patches, copy=True)], folded=True)
        )
    cited = {row.result.name for row in rows}
    cited |= {crashes.run.name for crashes in crashes_of(results)}
    for index, result in enumerate(ranked_runs(results, rows)):
        found = None
        if result.violation:
            found = finding_with_names(finding_of(result, commands.get(result.name, "")), result)
        about_run = [
            *run_notes(result),
            *filter(None, [describe_exemptions(result.verdict.exempted)]),
        ]
        if found or index < _DETAILED_MAX or result.name in cited:
            title = f"{run_title(result)}: {_outcome(result)}"
            title += f"; down: {', '.join(down[:3])}" if (down := outages(result)) else ""
            anchor = anchors[result.name]
            parts = [found or "", *about_run, *history_blocks(result, histories[result.name])]
            parts += _observations(result, directory, anchor)
            is_open = index == 0 if found else result.name == (rows and rows[0].result.name)
            blocks.append(Section(title, parts, anchor, not is_open, "failed" if found else ""))
    passed = sum(result.violation is None for result in results)
    facts = {"runs that passed their checks": f"{passed} of {len(results)}"}
    title = f"Chaos run of {name}" if name else "Chaos run"
    report = Report(title, verdict, blocks, facts=facts)
    page = report.write(directory, "chaos run")
    if patches:
        write_remedies(directory / "remedies.yaml", patches)
    return page


def _outcome(result: Result) -> str:
    if result.violation:
        return "failed"
    return "not measured" if result.group and result.not_measured else "passed"


def _run_name(seed_or_name: int | str) -> str:
    return f"seed {seed_or_name}" if isinstance(seed_or_name, int) else seed_or_name


def _write_run_files(results: Sequence[Result], directory: Path) -> dict[str, str]:
    """Save each run's record and client operations in ``directory``.

    Returns the name of each run's file of operations, by the run's name.
    """
    histories = {}
    for number, result in enumerate(results):
        if result.is_whole:
            write_record(directory / f"run-{number}.json.gz", result.record)
        histories[result.name] = save_history(result, number, directory)
    return histories


def _finding_sections(
    results: Sequence[Result],
    rows: Sequence[Row],
    replays: Mapping[str, str],
    anchors: Mapping[str, str],
    reproducers: Mapping[str, Path],
) -> Iterator[Block]:
    findings = findings_of(results, rows)
    for finding in filter(None, (*findings.ranked, findings.single_replicas)):
        blocks: list[Block] = list(finding.lines)
        if finding.drawing:
            blocks.insert(1, Code("\n".join(finding.drawing)))
        if (run := finding.run) is not None:
            blocks += quoted_block(finding.log_lines or _lines_near(finding), run)
            if finding.check:
                blocks.append(Code(replays.get(run.name, ""), "Replay", copy=True))
            # The worst run may have had ext4 volumes, which are not saved.
            names = (each.name for each in (finding.check.runs if finding.check else ()))
            if path := next(filter(None, map(reproducers.get, names)), None):
                text = f"The volume and its last operations, for the maintainer: {path.name}"
                blocks += [Text(text, href=path.name), UNREDACTED_VOLUMES]
            blocks.append(Text("Timeline and logs of this run", href=f"#{anchors[run.name]}"))
        yield Section(finding.title, blocks, tone="finding failed" if finding.check else "finding")
    yield from findings.unhurt


def _lines_near(finding: FindingText) -> list[tuple[str, str]]:
    """Choose log lines for a failed check whose message quotes none.

    These are the last lines of pods that never became ready or readable. For wrong data, they are
    the first lines of the pods that the faults hit.
    """
    if finding.check is None:
        return []
    violation, run = finding.check.violation, finding.check.runs[0]

    def logged_by(pods: Iterable[str], begin_s: float) -> list[tuple[str, str]]:
        names = {pod.rpartition("/")[2] for pod in pods}
        return [
            (container, line)
            for at_s, container, line in run.pod_logs
            if at_s >= begin_s and container.partition("/")[0] in names and line.strip()
        ]

    if violation.invariant in (*READINESS_CHECKS, "unchecked-writes"):
        timelines = (
            run.record.pods.get(name, ()) for name in workloads_of(violation.object, run.record)
        )
        last = [pod for timeline in timelines if timeline for pod in timeline[-1][1]]
        unready = [pod for pod in last if pod.state != READY] or last
        return logged_by((pod.name for pod in unready), -math.inf)[-_QUOTED_MAX:]
    if violation.invariant in DATA_CHECKS and run.record.hits:
        targets = {target for hit in run.record.hits for target in hit.targets}
        states = run.pods_at(tuple(run.record.pods), run.record.hits[0].begin_s)
        targets |= {pod.name for pod in states if pod.node in targets}
        return logged_by(targets, run.record.hits[0].begin_s)[:_QUOTED_MAX]
    return []


def _overview(results: Sequence[Result], rows: Sequence[Row], anchors: Mapping[str, str]) -> Table:
    """Return the overview table: the worst harm to the data and to each Service, by fault type."""
    runs = [
        run
        for run in results
        if run.record.hits and (run.verdict.writes or not run.record.is_preparation)
    ]

    def label(result: Result, *, with_nodes: bool) -> str:
        if len(result.record.hits) > 1:
            return "combinations"
        hit = result.record.hits[0]
        nodes = [name.removeprefix("node/") for name in hit.targets if name.startswith("node/")]
        return f"{hit.fault.name} {', '.join(nodes) if with_nodes else ''}".strip()

    with_nodes = len({label(result, with_nodes=True) for result in runs}) <= _COLUMNS_MAX
    columns: dict[str, list[Result]] = {}
    for result in runs:
        columns.setdefault(label(result, with_nodes=with_nodes), []).append(result)

    broken = services_with_only_errors(results)
    red = {(r.name, v.object) for r in runs for v in r.violations if v.invariant in LIMIT_CHECKS}

    def cell(subject: str, column: Sequence[Result]) -> Text:
        for result in column:
            if _did_not_recover(subject, result):
                return Text("not recovered", "cell down", f"#{anchors[result.name]}")
        if not (measured := [result for result in column if subject in result.traffic]):
            is_exempt = all(result.record.is_preparation for result in column)
            return Text("not judged" if is_exempt else "not measured", "cell faint")
        urgent = [result for result in measured if (result.name, subject) in red]
        tone = "cell down" if urgent else "cell hurt"
        worst = max(
            urgent or measured,
            key=lambda r: (r.traffic[subject].outage_s, r.traffic[subject].failed),
        )
        href, failed = f"#{anchors[worst.name]}", worst.traffic[subject].failed
        if text := outage_text(worst, subject):
            return Text(f"down {text}", tone, href)
        if failed:
            return Text(f"{failed:,} failed", tone, href)
        if changed := next((run for run in measured if run.traffic[subject].changes), None):
            return Text("changed", "cell hurt", f"#{anchors[changed.name]}")
        return Text("only errors", "cell faint") if subject in broken else Text("ok", "cell well")

    subjects = list(dict.fromkeys(row.weakness.subject for row in rows)) if columns else []
    lines: list[Sequence[str | Text]] = [
        (short_name(name, subjects), *(cell(name, column) for column in columns.values()))
        for name in subjects
    ]
    if any(result.verdict.writes for result in runs):
        lines.insert(0, ("acknowledged writes", *(_data(c, anchors) for c in columns.values())))
    return Table(("Service", *columns), lines)


def _did_not_recover(subject: str, result: Result) -> bool:
    names = {subject, *workloads_of(subject, result.record)}
    return any(each.invariant == "recovery" and each.object in names for each in result.violations)


def _data(results: Sequence[Result], anchors: Mapping[str, str]) -> Text:
    audits = {result.name: result.verdict.writes for result in results if result.verdict.writes}
    for fate, text in (("lost", "lost"), ("duplicated", "applied twice")):
        counts = {name: len(getattr(audit, fate)) for name, audit in audits.items()}
        if total := sum(counts.values()):
            return Text(
                f"{total:,} {text}", "cell down", f"#{anchors[max(counts, key=counts.__getitem__)]}"
            )
    is_whole = len(audits) == len(results) and not any(run.not_measured for run in results)
    return Text("none lost", "cell well") if is_whole else Text("not measured", "cell faint")


def _observations(result: Result, directory: Path, anchor: str) -> Iterator[Block]:
    """Yield the report's blocks for one run, and write the run's log file."""
    if result.verdict.writes:
        yield summarize_writes([result.verdict.writes])
    hurt = {name: traffic for name, traffic in result.traffic.items() if traffic.failed}
    yield timeline_of(result)
    if (audit := result.verdict.writes) and (audit.lost or audit.duplicated):
        fates = [(write, "lost") for write in audit.lost[:_WRITES_MAX]]
        fates += [(write, "applied twice or more") for write in audit.duplicated[:_WRITES_MAX]]
        yield Table(
            (f"Acknowledged write (up to {_WRITES_MAX} of each kind)", "sent at", "outcome"),
            [(write.value, f"{write.sent_s:.1f} s", fate) for write, fate in fates],
        )
    if result.losses:
        head = (
            f"Disk changes that the faults undid or damaged (up to {_WRITES_MAX} of "
            f"{len(result.losses):,} changes)"
        )
        yield Table((head,), [(describe_loss(loss),) for loss in result.losses[:_WRITES_MAX]])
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
