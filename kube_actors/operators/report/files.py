"""Writes a search's report files: a static HTML summary, each run's timeline, and JUnit XML."""

from collections.abc import Iterator, Sequence
from itertools import groupby, pairwise
from pathlib import Path

import orjson
from attrs import evolve

from kube_actors.campaign import CampaignVerdict, Ending
from kube_actors.campaign.report import (
    Block,
    Code,
    Columns,
    Event,
    Events,
    Links,
    Report,
    Section,
    Table,
    Text,
    html,
    junit,
    perfetto,
)
from kube_actors.client.admin_api import REQUESTS
from kube_actors.faults import Traced
from kube_actors.operators.plan import OperatorTest
from kube_actors.operators.record.events import LogLine, Remark, StepTaken
from kube_actors.operators.record.fields import COUNT, Difference
from kube_actors.operators.record.logs import readable
from kube_actors.operators.record.record import INVARIANTS, is_write
from kube_actors.operators.report.failures import Diagnosis
from kube_actors.operators.report.regression import regression_tests
from kube_actors.operators.report.timeline import Entry, changed_fields, entries_of, recording_of
from kube_actors.operators.report.verdict import Verdict
from kube_actors.operators.report.wording import describe_unmet
from kube_actors.serialization import (
    ANY_FILE,
    EMPTY_FILE,
    FileKind,
    check_output,
    expand_home,
    output_kinds,
    write_attachment,
)

_DIFFERENCES_MAX = 30
_LAUNCHERS = ("env", "exec", "go", "run")
_BEFORE, _AFTER = 3, 12
"""The rows that are unfolded around a fault, the divergence and the last exception."""


def write_report(
    verdict: Verdict, directory: str | Path, title: str = "operator", *, is_complete: bool = True
) -> Path:
    """Write ``report.html`` and return its path. Raises OSError.

    The directory also gets ``junit.xml``. Each failure and the fault-free run get their
    requests as JSON lines, their log, a timeline page and a Perfetto trace. Without
    ``is_complete``, the report says that the search was stopped, and is not green.
    """
    ending = Ending.COMPLETE if is_complete else Ending.INTERRUPTED
    return write_files(verdict, verdict.for_campaign(ending), expand_home(directory), title)


def write_files(verdict: Verdict, shared: CampaignVerdict, directory: Path, title: str) -> Path:
    """Write the files of ``write_report``, with ``shared`` as the page's head and as JUnit."""
    title = verdict.redactor.text(title)
    kinds = {
        "finding": verdict.findings,
        "undecided": verdict.undecided,
        "accepted": verdict.accepted,
    }
    failures = {
        f"{kind}-{number}": failure
        for kind, found in kinds.items()
        for number, failure in enumerate(found, 1)
    }
    for name, failure in {
        "faultless": Diagnosis("", (), verdict.fault_free),
        **failures,
    }.items():
        record, divergence = verdict.redactor.data((failure.record, failure.divergence))
        lines = (orjson.dumps(REQUESTS.write(line)) + b"\n" for line in record.lines)
        recording = recording_of(record, divergence)
        page = html.render(recording, title=f"{title}: {name}", command=failure.replay)
        trace = directory / f"{name}.perfetto.json"
        write_attachment(directory / f"{name}.log", record.log, _log_kind(trace))
        write_attachment(trace, perfetto.render(recording), output_kinds.PERFETTO)
        write_attachment(directory / f"{name}.html", page, output_kinds.PAGE)
        write_attachment(directory / f"{name}.jsonl", b"".join(lines), output_kinds.REQUESTS)
    links = [Text(name.replace("-", " "), href=f"#{name}") for name in failures]
    blocks: list[Block] = [
        Links(links) if len(links) > 1 else "",
        *(_section(name, finding, verdict) for name, finding in failures.items()),
        Section("Coverage", [*verdict.advice, Text("The fault-free run", href="faultless.html")]),
    ]
    return verdict.redactor.data(Report(title, shared, blocks)).write(directory)


def _log_kind(trace: Path) -> FileKind:
    """Return which existing file a run's log may overwrite.

    If the ``trace`` file beside it is from an earlier report, any file; otherwise only an empty
    file.
    """
    try:
        check_output(trace, output_kinds.PERFETTO)
    except FileExistsError:
        return EMPTY_FILE
    return ANY_FILE if trace.exists() else EMPTY_FILE


def operator_name(test: OperatorTest) -> str:
    """Name the operator after its workload, or else after its module, script or program."""
    objects = test.deployment.objects if test.deployment else ()
    for obj in objects:
        if obj["kind"] in ("Deployment", "StatefulSet") and obj["spec"].get("replicas") == 0:
            return str(obj["metadata"]["name"])
    source, *_ = test.operator.arguments.values()
    if callable(source):
        return getattr(source, "__name__", "operator")
    command = source if isinstance(source, list | tuple) else str(source).split()
    words = [
        str(word).strip("'\"") for word in (*command, *test.operator.arguments.get("args", ()))
    ]
    scripts = [word for word in words if word.endswith((".py", ".js", ".jar", ".sh"))]
    modules = [word for option, word in pairwise(words) if option == "-m"]
    programs = [word for word in words if "=" not in word and word not in _LAUNCHERS]
    candidates = [*scripts, *modules[-1:], *programs, "operator"]
    return Path(candidates[0]).absolute().name


def junit_xml(verdict: Verdict, title: str = "operator") -> str:
    """Return JUnit XML with one test case for the fault-free runs and a case for each other run."""
    return junit.render(title, verdict.for_campaign())


def _section(name: str, finding: Diagnosis, verdict: Verdict) -> Section:
    kind, _, number = name.partition("-")
    same_symptom = verdict.same_symptom(finding) if kind == "finding" else []
    test = verdict.test and regression_tests(verdict.test, [finding])
    other_triggers = [
        Section(run.description, [run.symptom, Code(run.replay, copy=True)], folded=True)
        for run in finding.also
    ]
    error = finding.error
    summary: list[Block] = [
        Text(f"{finding.invariant}: it must hold that {INVARIANTS[finding.invariant]}.", "faint"),
        f"Scenario {finding.scenario}: {finding.steps}" if finding.scenario else "",
        *(Text(fault, "fault") for fault in finding.circumstances),
        Text(error.text, "failed") if error else "",
        *(f"Not ready: {describe_unmet(pod)}" for pod in finding.unready_pods),
        Table(("final state", "expected", "this run"), list(_differences(finding.rows))),
        *(
            Text(f"Same symptom, other cause: finding {other}", href=f"#finding-{other}")
            for other in same_symptom
        ),
        Code(finding.replay, "Replay", copy=True),
        Code("\n".join(finding.ids), "Id, for --accepted", copy=True),
        Code(test or "", "pytest test", copy=True),
        Section(f"Same cause: {finding.cause.situation}", other_triggers) if other_triggers else "",
    ]
    at_s = next(
        (moment.at_s for moment in finding.record.moments if moment.what == finding.divergence),
        None,
    )
    view = "" if at_s is None else f"#from={max(at_s - 1, 0):g}&to={at_s + 1:g}"
    files = [
        Text("Interactive timeline", href=f"{name}.html{view}"),
        Text("Whole log", href=f"{name}.log"),
    ]
    label = f"{number}." if kind == "finding" else f"{kind.title()}:"
    heading = f"{label} {finding.text}"
    columns = Columns(summary, [_events(name, finding, verdict), Links(files)])
    tone = "warning" if kind == "undecided" else kind
    return Section(heading, [columns], anchor=name, folded=kind == "accepted", tone=tone)


def _differences(differences: Sequence[Difference]) -> Iterator[list[str | Text]]:
    for key, fields in groupby(differences[:_DIFFERENCES_MAX], lambda field: field.key):
        yield [str(key)]
        for field in fields:
            values = {"expected": field.expected, "actual": field.actual}
            cells = (
                Text("absent" if value is None else str(value), tone)
                for tone, value in values.items()
            )
            yield ["number of objects" if field.path == COUNT else field.path, *cells]


def _events(name: str, finding: Diagnosis, verdict: Verdict) -> Events:
    """List a run's events for the HTML report, folding those far from any fault or failure."""
    entries = entries_of(finding.record)
    output = finding.record.output
    error = finding.error
    error_lines = {id(line) for line in output[error.first : error.last + 1]} if error else set()
    faults = [
        index
        for index, entry in enumerate(entries)
        if isinstance(entry.what, Remark) and entry.what.who == "fault"
    ]
    diverged = [index for index, entry in enumerate(entries) if entry.what == finding.divergence]
    marks = dict.fromkeys(diverged, "the first change that the fault-free run did not make")
    if faults and not diverged:
        reference = finding.reference or verdict.fault_free
        missing = verdict.mask.divergence(reference, finding.record, finding.differences)
        marks[faults[0]] = "the run diverges here"
        if missing:
            marks[faults[0]] += f": unlike the fault-free run, it lacks a change of {missing.key}"
    anchors = [*faults, *diverged] or [_last_relevant(entries, finding)]
    unfolded = {index for anchor in anchors for index in range(anchor - _BEFORE, anchor + _AFTER)}
    error_bounds = {id(output[index]) for index in (error.first, error.last)} if error else set()
    unfolded.update(index for index, entry in enumerate(entries) if id(entry.what) in error_bounds)
    rows = [
        evolve(
            _row(entry, id(entry.what) in error_lines),
            mark=marks.get(index, ""),
            folded=index not in unfolded,
        )
        for index, entry in enumerate(entries)
    ]
    return Events(("operator: requests and log", "store"), rows, f"diverged-{name}")


def _last_relevant(entries: Sequence[Entry], finding: Diagnosis) -> int:
    """Return the index of the timeline entry to focus on, for a finding that needed no fault.

    That is the line that logged a secret, or the user's last step if the finding has differences,
    or else an entry near the end.
    """
    for number, (_, _, event, _) in reversed(list(enumerate(entries))):
        if (
            isinstance(event, LogLine)
            and finding.invariant == "no-secret-logged"
            and "‹" in event.text
        ):
            return number
        if isinstance(event, StepTaken) and finding.differences:
            return number
    return len(entries) - _AFTER


def _row(entry: Entry, is_error: bool) -> Event:
    event, at_s = entry.what, entry.at_s
    times = f" (×{entry.times})" if entry.times > 1 else ""
    if isinstance(event, LogLine):
        return Event(at_s, readable(event.text) + times, "log failed" if is_error else "log")
    if isinstance(event, Remark):
        step = f"step {entry.step}: " if event.who == "user" else ""
        return Event(at_s, step + event.text, event.who)
    if isinstance(event, Traced):
        if event.code >= 400:
            tone = "failed"
        elif event.newest:
            tone = "stale"
        else:
            tone = "" if is_write(event) else "faint"
        prefix = "sees " if event.event else ""
        return Event(at_s, f"{prefix}{event}{times}", tone)
    if event.after is None:
        return Event(at_s, f"@{event.revision} {event.key} is deleted", "store")
    text = f"@{event.revision} {event.key}{'' if event.before else ' is created'}"
    return Event(at_s, text, "store", list(changed_fields(event)))
