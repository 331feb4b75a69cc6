"""Summarizes a chaos test: its headline, the table of weaknesses, and the notes. Pure."""

from collections.abc import Collection, Iterator, Sequence
from typing import Final, NamedTuple

from kube_actors.campaign import Exempted
from kube_actors.chaos.judge.dependencies import find_dependencies, twins, untested_stores
from kube_actors.chaos.plan import REQUEST_S, Group, Page, Visit, short_name
from kube_actors.chaos.record import Exit
from kube_actors.chaos.report.audits import summarize_operations
from kube_actors.chaos.report.disk_points import ageing_notes
from kube_actors.chaos.report.failed_checks import failed_checks
from kube_actors.chaos.report.names import run_title, short_object, with_names
from kube_actors.chaos.report.phrases import (
    counted,
    describe_crash,
    describe_dependency,
    describe_reads,
    last_lines,
    seconds,
)
from kube_actors.chaos.report.result import Result
from kube_actors.chaos.report.rows import Row
from kube_actors.checkers import WriteAudit

HEAD: Final = ("Service", "worst outage", "under", "cause", "remedy", "with it")
_FOLD_MIN: Final = 3

CrashKey = tuple[str, str, int]


class Crashes(NamedTuple):
    """Repeated crashes of a container with one exit code, represented by the first crash."""

    first: Exit
    run: Result
    text: str


def crash_key(crash: Exit) -> CrashKey:
    """Return the key that groups repeated crashes: workload, container and exit code."""
    is_of_job = crash.workload == crash.pod and not crash.is_server  # Each retry has a new pod.
    return crash.pod.rsplit("-", 1)[0] if is_of_job else crash.workload, crash.container, crash.code


def outage_text(result: Result, subject: str) -> str:
    """Format the longest outage of a Service or workload in a run; "" if it had none."""
    traffic = result.traffic.get(subject)
    if traffic is None or not traffic.outage_s:
        return ""
    length = seconds(traffic.outage_s)
    return f"at least {length}" if traffic.is_cut_short else length


def row_outage(row: Row) -> str:
    """Format the length of the outage in a row of the table of weaknesses; "" if it has none."""
    if not row.weakness.outage_s:
        return ""
    return outage_text(row.result, row.weakness.subject) or seconds(row.weakness.outage_s)


def outages(result: Result) -> list[str]:
    """Return "NAME for DURATION" for each Service or workload that was down, the longest first."""
    hidden, names = twins(result.record), list(result.traffic)
    ranked = sorted(names, key=lambda name: -result.traffic[name].outage_s)
    return [
        f"{short_name(name, names)} for {text}"
        for name in ranked
        if name not in hidden and (text := outage_text(result, name))
    ]


def run_notes(result: Result, *, known_crashes: Collection[CrashKey] = ()) -> list[str]:
    """Return the notes on one run: faults that were not injected, and crashes.

    A run without faults also gets a note on the replica groups that were detected. Crashes in
    ``known_crashes`` are left out.
    """
    first = {
        crash.name: crash
        for crash in reversed(result.verdict.crashes)
        if crash.seen_s >= 0 and crash_key(crash) not in known_crashes
    }
    groups, absent = () if result.injected else result.record.groups, result.verdict.absent_file
    return [
        *(f"replica group: {_members(group)}" for group in groups),
        *(f"not injected: {with_names(text, result)}" for text in result.skipped),
        *(f"crashed: {describe_crash(crash)}" for crash in reversed(first.values())),
        *(f"{pod} refused to start on its damaged disk" for pod in result.refused_starts),
        *filter(None, [result.not_measured]),
        *([f"nothing was damaged: no file with data matched {absent}"] if absent else []),
        *([f"rollback: {result.rollback}"] if result.rollback else []),
    ]


def _members(group: Group) -> str:
    primary, *others = (name.rpartition("/")[2] for name in group.members)
    return ", ".join((group.titled(f"{primary} (the primary)"), *others))


def headline(
    results: Sequence[Result], rows: Sequence[Row], *, is_complete: bool = True
) -> tuple[str, bool]:
    """Return the headline of a chaos test's summary, and True if there is nothing to fix.

    Its order is that of the verdict: wrong data, failed checks, outages, and single replicas.
    """
    singles = [row for row in rows if row.weakness.is_single_replica and row.weakness.outage_s]
    others = [row for row in rows if not row.weakness.is_single_replica]
    failed = [result for result in results if result.violation]
    parts = list(_wrong_data(results))
    if gone := sum(
        len(result.verdict.reads.vanished) for result in results if result.verdict.reads
    ):
        parts.append(f"{gone:,} value{' was' if gone == 1 else 's were'} read and then gone")
    if failed:
        parts.append(f"{len(failed)} of {len(results)} runs failed ({_checks(results, rows)})")
    parts += _worst_outages([row for row in others if row.weakness.outage_s])
    crashes = (crash for result in results for crash in result.verdict.crashes if crash.seen_s >= 0)
    if crashed := len({(crash.workload, crash.container) for crash in crashes}):
        parts.append(f"{counted(crashed, 'container')} crashed")
    if singles and not parts:
        parts += _lesser_weaknesses(others)
    parts += _doubts(results)
    if singles:
        own = (row.weakness for row in singles if row.weakness.kind != "dependency")
        count = len({each.subject.partition(":")[0] for each in own})
        longest = row_outage(max(singles, key=lambda row: row.weakness.outage_s))
        parts.append(f"{counted(count, 'single replica')} had an outage of up to {longest}")
    if not is_complete:
        parts.insert(0, "stopped early")
    elif not (failed or any(result.injected for result in results)):
        parts.append("no fault was injected")
    if parts:
        return "; ".join(parts), False
    parts = [f"no outage in {counted(len(results), 'run')}", *_lesser_weaknesses(rows)]
    if warnings := sum(row.weakness.kind == "warning" for row in rows):
        parts.append(f"{counted(warnings, 'warning')} about a real cluster")
    return "; ".join(parts), not warnings


def _checks(results: Sequence[Result], rows: Sequence[Row]) -> str:
    """Name the failed checks, the gravest first."""
    checks = failed_checks(results, rows)
    return ", ".join(dict.fromkeys(check.violation.invariant for check in checks))


def _worst_outages(down: Sequence[Row]) -> Iterator[str]:
    """Name the longest outage in an ordinary operation, and then any outage that is longer."""
    ranked = sorted(down, key=lambda row: (row.weakness.priority, -int(row.weakness.outage_s)))
    longest = sorted(ranked, key=lambda row: -int(row.weakness.outage_s))
    named = {id(row): row for row in (*ranked[:1], *longest[:1])}.values()
    for row in named:
        name = short_object(row.weakness.subject, row.result)
        under = with_names(row.weakness.under, row.result)
        yield f"{name} was down for {row_outage(row)} under {under}"
    if others := len({r.weakness.subject for r in down} - {r.weakness.subject for r in named}):
        yield f"{others} more had an outage"


def _lesser_weaknesses(rows: Sequence[Row]) -> Iterator[str]:
    if weak := len({row.weakness.subject for row in rows if row.weakness.under}):
        yield f"{weak} Service{' has' if weak == 1 else 's have'} weaknesses other than outages"


def _doubts(results: Sequence[Result]) -> Iterator[str]:
    """Yield the reasons why the chaos test may have missed a weakness of the application."""
    if unmeasured := len({name for result in results for name in result.unmeasured}):
        yield f"{unmeasured} Service{' was' if unmeasured == 1 else 's were'} not measured"
    if broken := services_with_only_errors(results):
        names = ", ".join(short_object(name, results[0]) for name in broken)
        yield f"{names} did not serve its pages even before the faults"
    changed = {n: run for run in results for n, each in run.traffic.items() if each.changes}
    if changed:
        names = ", ".join(short_object(name, run) for name, run in changed.items())
        yield f"{names} answered differently under the faults"


def _visits(results: Sequence[Result]) -> dict[str, Visit]:
    """Return the pages that the load generator fetched from each Service.

    A Service that the ``--client`` file writes to is left out, unless it also served working pages.
    """
    visits = {name: visit for run in reversed(results) for name, visit in run.record.visits.items()}
    measured = {name for run in results for name in run.traffic}
    return {
        name: visit
        for name, visit in visits.items()
        if f"{name}:writes" not in measured or (visit.pages and not visit.is_broken)
    }


def services_with_only_errors(results: Sequence[Result]) -> list[str]:
    """Return the Services that gave HTTP errors, or no answer for ``/``, even before any fault."""
    return [name for name, visit in _visits(results).items() if visit.is_broken]


def _wrong_data(results: Sequence[Result]) -> Iterator[str]:
    rollbacks = (run.verdict.rollback for run in results if run.verdict.rollback)
    audits = [run.verdict.writes for run in results if run.verdict.writes]
    audits += (each.writes for each in rollbacks if each.writes)
    lost, doubled = sum(len(a.lost) for a in audits), sum(len(a.duplicated) for a in audits)
    for count, fate in ((lost, "lost"), (doubled, "applied twice")):
        if count:
            yield f"{count:,} acknowledged write{' was' if count == 1 else 's were'} {fate}"
    invalid = [
        run.verdict.history
        for run in results
        if run.verdict.history and run.verdict.history.anomaly
    ]
    if names := dict.fromkeys(each.anomaly.name for each in invalid if each.anomaly):
        yield f"the history is invalid for {invalid[0].model} ({', '.join(names)})"


def folded(rows: Sequence[Row]) -> list[list[Row]]:
    """Group the table's rows, so that three or more with the same cause and fix form one group.

    A group takes the position of its first row. Every other row is a group by itself.
    """

    def key(row: Row) -> tuple[object, ...]:
        found = row.weakness
        return (
            found.kind,
            found.priority,
            found.gist or found.cause,
            row.advice,
            row.helps,
            found.outage_s >= 1,
        )

    groups: dict[object, list[Row]] = {}
    for row in rows:
        groups.setdefault(key(row), []).append(row)
    pairs = ((row, groups[key(row)]) for row in rows)
    return [
        [row] if len(group) < _FOLD_MIN else group
        for row, group in pairs
        if len(group) < _FOLD_MIN or row is group[0]
    ]


def table(rows: Sequence[Row]) -> list[tuple[str, ...]]:
    """Return the text cells of the table of weaknesses, without the header.

    Rows that ``folded`` groups together become one line, which shows their worst case.
    """
    subjects = [row.weakness.subject for row in rows]
    lines: list[tuple[str, ...]] = []
    for group in folded(rows):
        row, found = group[0], group[0].weakness
        names = ", ".join(sorted(short_name(each.weakness.subject, subjects) for each in group))
        if len(group) > 1:
            are_services = all(each.weakness.subject.startswith("service/") for each in group)
            names = f"{len(group)} {'Services' if are_services else 'workloads'}: {names}"
        under, cause = (with_names(text, row.result) for text in (found.under, found.cause))
        cells = (row_outage(row), under, cause, row.advice, row.after)
        lines.append((names, *(cell or "-" for cell in cells)))
    return lines


def summarize_writes(audits: Sequence[WriteAudit]) -> str:
    """Return one line that counts the acknowledged, lost and duplicated writes of several runs."""
    return (
        f"writes: {sum(audit.acknowledged for audit in audits):,} acknowledged, of which "
        f"{sum(len(audit.lost) for audit in audits):,} lost and "
        f"{sum(len(audit.duplicated) for audit in audits):,} applied twice; "
        f"{sum(audit.unknown for audit in audits):,} with an unknown outcome"
    )


def remarks(
    results: Sequence[Result], rows: Sequence[Row], more_warnings: Sequence[str] = ()
) -> list[str]:
    """Return the summary's remarks: dependencies between Services, crashes, and test notes."""
    crashes = (
        "; ".join(filter(None, (each.text, last_lines(each.first)))) for each in crashes_of(results)
    )
    dependencies = find_dependencies([run.record for run in results])
    return [*map(describe_dependency, dependencies), *crashes, *notes(results, rows, more_warnings)]


def notes(
    results: Sequence[Result],
    rows: Sequence[Row],
    more_warnings: Sequence[str] = (),
    *,
    with_details: bool = True,
    printed: Collection[str] = (),
) -> list[str]:
    """Return the notes and warnings on how the test ran, such as what load it sent.

    They are not findings about the application. The details are the notes that help nobody to
    choose the next step, such as those about the machine. The ``printed`` warnings are left out.
    """
    starvations = sorted(result.starvation for result in results if result.starvation)
    hidden = {text for _, text in starvations} - {text for _, text in starvations[-1:]}
    if not with_details:
        hidden |= {each.text for result in results for each in result.remarks if each.is_detail}
    warnings = [
        with_names(text, result)
        for result in results
        for text in result.warnings
        if text not in hidden
    ]
    warnings += more_warnings
    lines = [*_load_lines(results), *ageing_notes(results)]
    if audits := [result.verdict.writes for result in results if result.verdict.writes]:
        unread = sum(bool(run.injected and not run.verdict.writes) for run in results)
        lines.append(summarize_writes(audits))
        if unread:
            runs = counted(unread, "run")
            lines[-1] += f"; not counting {runs} that ended before the final reads"
    if histories := [result.verdict.history for result in results if result.verdict.history]:
        lines.append(summarize_operations(histories))
    if text := describe_reads([result.verdict.reads for result in results if result.verdict.reads]):
        lines.append(f"reads: {text}")
    lines += (f"warning: {text}" for text in dict.fromkeys(warnings) if text not in printed)
    if with_details and any(result.record.has_skipped and result.injected for result in results):
        lines.append(
            "note: TIME_WAIT, conntrack and ARP entries expire on the machine's clock: if an "
            "outage may depend on one, repeat this command with --no-jumps"
        )
    if images := {image for result in results for image in result.record.scripted}:
        lines.append(
            f"note: {len(images)} of the images did not run (see --images). Unless annotations say "
            "otherwise, their pods listen at once, stop at SIGTERM and call no other Service."
        )
    if any(row.weakness.remedy.adds_replica for row in rows):
        lines.append(
            "note: do not just add a second replica to a pod that keeps data, such as a database."
        )
    return lines


def _load_lines(results: Sequence[Result]) -> Iterator[str]:
    """Yield lines that list the HTTP pages which the load generator fetched from each Service.

    A warning is added if those pages prove little about the Service.
    """

    def describe(page: Page) -> str:
        if page.is_shallow and any(300 <= each < 400 for each in page.usual_statuses):
            return f"{page.path} (its redirect led to no page before any fault)"
        errors = " or ".join(str(each) for each in sorted(page.usual_statuses) if each >= 400)
        if errors:
            return f"{page.path} (status {errors} before any fault too)"
        if page.is_shallow:
            return f"{page.path} (its body did not end before any fault, and is not read)"
        return page.path + (
            f" (timeout {page.timeout_s:g} s)" if page.timeout_s > REQUEST_S else ""
        )

    visits = _visits(results)
    bare = []
    for name, visit in visits.items():
        service = short_name(name, list(visits))
        if visit.pages:
            method = "HTTPS GET" if visit.uses_tls else "HTTP GET"
            method = method if visit.pages[0].grpc_service is None else "gRPC"
            yield f"load: {service} got {method} {', '.join(map(describe, visit.pages))}"
        else:
            bare.append(service)
        if visit.unanswered:
            paths = ", ".join(visit.unanswered)
            yield f"load: {service} gave no response for {paths} before any fault; skipped"
        if visit.is_broken and not (visit.failure or visit.error_path):
            yield (
                f"warning: {service} gave only errors to visitors before any fault, so its row "
                "proves little; correct it, or name a page that works with --probe"
            )
    for pair in untested_stores([run.record for run in results]):
        site, store = (short_name(name, list(visits)) for name in (pair.subject, pair.needs))
        yield (
            f"warning: {site} talks to {store}, but its pages worked while {store} was down; "
            f"if visitors need {store}, name such a page with --probe"
        )
    if bare:
        yield (
            f"load: {', '.join(bare)} got only TCP connections, without requests. "
            "That proves little, since a "
            "broken program still accepts them; use --probe, --requests or --client to test more"
        )


def crashes_of(results: Sequence[Result]) -> Iterator[Crashes]:
    """Yield the container crashes of all runs, grouped by workload, container and exit code."""
    crashes: dict[CrashKey, list[tuple[Exit, Result]]] = {}
    for result in results:
        for crash in result.verdict.crashes:
            crashes.setdefault(crash_key(crash), []).append((crash, result))
    for found in crashes.values():
        crash, result = min(found, key=lambda pair: pair[0].seen_s < 0)
        count = sum(run is result for _, run in found)
        text = f"crashed: {describe_crash(crash)}"
        control = unprovoked([crash], result)
        if len(results) > 1 and not control:
            text += f", in the run of {run_title(result)}"
        if count > 1:
            text += f", {count} times in all"
        yield Crashes(crash, result, "; ".join((text, *control)))


def unprovoked(crashes: Sequence[Exit], result: Result) -> list[str]:
    """Return a line for each of a run's ``crashes`` that also happened in a run without faults."""
    keys = set(map(crash_key, crashes))
    same = (each for each in result.unprovoked if crash_key(each) in keys)
    return [f"in a run without faults too, {describe_crash(each)}" for each in same]


def exemptions_of(results: Sequence[Result]) -> list[Exempted]:
    """Return the failures that the runs observed but did not count, each with the reason."""
    return [each for result in results for each in result.verdict.exempted]
