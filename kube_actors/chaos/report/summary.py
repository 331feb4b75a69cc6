"""A chaos test in few words: its headline, the table without repeats, and the remarks. Pure."""

from collections.abc import Iterator, Sequence
from typing import Final

from kube_actors.campaign import Exempted
from kube_actors.chaos.plan import Group, Page, short_name
from kube_actors.chaos.record import Exit
from kube_actors.chaos.report.dependencies import find_dependencies
from kube_actors.chaos.report.phrases import describe_crash, describe_reads, last_lines, seconds
from kube_actors.chaos.report.result import Result
from kube_actors.chaos.report.rows import Row, twins
from kube_actors.checkers import WriteAudit

HEAD: Final = ("Service", "worst outage", "under", "cause", "remedy", "with it")
_FOLD_MIN: Final = 3


def outage_text(result: Result, subject: str) -> str:
    """Return the length of a subject's longest outage in a run, or "" if it had none."""
    traffic = result.traffic.get(subject)
    if traffic is None or not traffic.outage_s:
        return ""
    return "at least " * traffic.is_cut_short + seconds(traffic.outage_s)


def outages(result: Result) -> list[str]:
    """Return a phrase for each subject that was down in a run, the longest outage first."""
    hidden, names = twins(result), list(result.traffic)
    ranked = sorted(names, key=lambda name: -result.traffic[name].outage_s)
    return [
        f"{short_name(name, names)} for {text}"
        for name in ranked
        if name not in hidden and (text := outage_text(result, name))
    ]


def run_notes(result: Result) -> list[str]:
    """Return the faults that a run did not inject, its crashes and, without faults, its groups."""
    first = {crash.name: crash for crash in reversed(result.crashes) if crash.seen_s >= 0}
    groups = () if result.injected else result.groups
    return [
        *(f"a group: {_members(group)}" for group in groups),
        *(f"not injected: {text}" for text in result.skipped),
        *(f"crashed: {describe_crash(crash)}" for crash in reversed(first.values())),
    ]


def image_warnings(result: Result) -> list[str]:
    """Return a line for each image that may not be the user's latest build."""
    doubts = result.outdated_images.items()
    return [f"the image {name} may be outdated: {reason}" for name, reason in doubts]


def _members(group: Group) -> str:
    primary, *others = (name.rpartition("/")[2] for name in group.members)
    return ", ".join((f"{primary} (the primary)", *others))


def headline(
    results: Sequence[Result], rows: Sequence[Row], *, is_complete: bool = True
) -> tuple[str, bool]:
    """Return lost data, the worst outage and all else that needs attention, and if nothing does."""
    names = [row.weakness.subject for row in rows]
    down = [row for row in rows if row.weakness.outage_s]
    parts = list(_wrong_data(results))
    if gone := sum(len(result.reads.vanished) for result in results if result.reads):
        parts.append(f"{gone:,} value{' was' if gone == 1 else 's were'} read and then gone")
    if down:
        worst = max(down, key=lambda row: int(row.weakness.outage_s))
        subject, under = worst.weakness.subject, worst.weakness.under
        length = outage_text(worst.result, subject) or seconds(worst.weakness.outage_s)
        parts.append(f"{short_name(subject, names)} was down for {length} under {under}")
        if others := len({row.weakness.subject for row in down}) - 1:
            parts.append(f"{others} more had an outage")
    if failed := [result for result in results if result.violation]:
        checks = ", ".join(dict.fromkeys(v.invariant for run in failed for v in run.violations))
        parts.append(f"{len(failed)} of {len(results)} runs failed ({checks})")
    if unmeasured := len({name for result in results for name in result.unmeasured}):
        parts.append(f"{unmeasured} Service{' was' if unmeasured == 1 else 's were'} not measured")
    crashes = (crash for result in results for crash in result.crashes if crash.seen_s >= 0)
    if crashed := len({(crash.workload, crash.container) for crash in crashes}):
        parts.append(f"{crashed} container{'s' * (crashed != 1)} crashed")
    if outdated := sorted({name for result in results for name in result.outdated_images}):
        parts.append(f"the tested image of {', '.join(outdated)} may be outdated")
    if not is_complete:
        parts.append(f"stopped early, after {len(results)} run{'s' * (len(results) != 1)}")
    elif not (failed or any(result.injected for result in results)):
        parts.append("no fault was injected")
    elif not (failed or any(result.traffic for result in results)):
        parts.append("there was no Service or pod to measure")
    if parts:
        return "; ".join(parts), False
    text = f"no outage in {len(results)} run{'s' * (len(results) != 1)}"
    if weak := len({row.weakness.subject for row in rows if row.weakness.under}):
        text += f"; {weak} Service{' has' if weak == 1 else 's have'} lesser weaknesses"
    if warnings := sum(row.weakness.kind == "warning" for row in rows):
        text += f"; {warnings} warning{'s' * (warnings != 1)} about a real cluster"
    return text, not warnings


def _wrong_data(results: Sequence[Result]) -> Iterator[str]:
    audits = [result.writes for result in results if result.writes]
    lost, doubled = sum(len(a.lost) for a in audits), sum(len(a.duplicated) for a in audits)
    for count, fate in ((lost, "lost"), (doubled, "applied twice")):
        if count:
            yield f"{count:,} acknowledged write{' was' if count == 1 else 's were'} {fate}"


def folded(rows: Sequence[Row]) -> list[list[Row]]:
    """Group three or more rows that have one cause and one remedy, at the place of the first."""

    def key(row: Row) -> tuple[object, ...]:
        found = row.weakness
        return (
            found.kind,
            found.gist or found.cause,
            found.remedy.text,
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
    """Return the cells below ``HEAD``: a line for each group of ``folded``, with its worst case."""
    subjects = [row.weakness.subject for row in rows]
    lines: list[tuple[str, ...]] = []
    for group in folded(rows):
        row, found = group[0], group[0].weakness
        names = ", ".join(sorted(short_name(each.weakness.subject, subjects) for each in group))
        if len(group) > 1:
            are_services = all(each.weakness.subject.startswith("service/") for each in group)
            names = f"{len(group)} {'Services' if are_services else 'workloads'}: {names}"
        outage = found.outage_s and (
            outage_text(row.result, found.subject) or seconds(found.outage_s)
        )
        cells = (outage, found.under, found.cause, found.remedy.text, row.after)
        lines.append((names, *(cell or "-" for cell in cells)))
    return lines


def summarize_writes(audits: Sequence[WriteAudit]) -> str:
    """Return one line with the totals of some runs' writes."""
    return (
        f"writes: {sum(audit.acknowledged for audit in audits):,} acknowledged, of which "
        f"{sum(len(audit.lost) for audit in audits):,} lost and "
        f"{sum(len(audit.duplicated) for audit in audits):,} applied twice; "
        f"{sum(audit.unknown for audit in audits):,} with an unknown outcome"
    )


def remarks(results: Sequence[Result], rows: Sequence[Row]) -> list[str]:
    """Return what else the runs showed, their warnings, and the verdict's assumptions."""
    warnings = [text for result in results for text in result.warnings]
    warnings += (text for result in results for text in image_warnings(result))
    properties = [found for result in results for found in result.properties]
    met = {(found.kind, found.message) for found in properties if not found.missed}
    warnings += (str(found) for found in properties if (found.kind, found.message) not in met)
    lines = [str(dependency) for dependency in find_dependencies(results)]
    lines += _crash_lines(results)
    lines += _load_lines(results)
    if audits := [result.writes for result in results if result.writes]:
        unread = sum(bool(run.injected and not run.writes) for run in results)
        rest = f"; not counting {unread} run{'s' * (unread != 1)} that ended before the final reads"
        lines.append(summarize_writes(audits) + rest * bool(unread))
    if text := describe_reads([result.reads for result in results if result.reads]):
        lines.append(f"reads: {text}")
    lines += (f"warning: {text}" for text in dict.fromkeys(warnings))
    checked = {name for run in results for name in run.evidence.checked}
    limited = checked & {"max-outage", "max-errors", "max-drain"}
    if not limited and any(row.weakness.under and row.weakness.kind != "rollout" for row in rows):
        lines.append(
            "note: only --max-outage, --max-errors or --max-drain make these rows fail a run."
        )
    if any(result.has_skipped and result.injected for result in results):
        lines.append(
            "note: TIME_WAIT, conntrack and ARP entries expire on the machine's clock: if an "
            "outage may depend on one, repeat this command with --no-jumps"
        )
    if images := {image for result in results for image in result.scripted}:
        lines.append(
            f"note: {len(images)} of the images did not run (see --images). Unless annotations say "
            "otherwise, their pods listen at once, stop at SIGTERM and call no other Service."
        )
    if any(row.weakness.remedy.adds_replica for row in rows):
        lines.append(
            "note: a second replica is wrong for a pod that keeps data, as a database does."
        )
    return lines


def _load_lines(results: Sequence[Result]) -> Iterator[str]:
    """Say what the load sent to each Service that runs a program, and what that cannot show."""

    def describe(page: Page) -> str:
        errors = " or ".join(str(each) for each in sorted(page.usual_statuses) if each >= 400)
        return f"{page.path} (status {errors} before any fault too)" if errors else page.path

    visits = {name: visit for run in reversed(results) for name, visit in run.visits.items()}
    bare = []
    for name, visit in visits.items():
        service = short_name(name, list(visits))
        if visit.pages:
            scheme = "HTTPS" if visit.uses_tls else "HTTP"
            yield f"load: {service} got {scheme} GET {', '.join(map(describe, visit.pages))}"
            if min(status for page in visit.pages for status in page.usual_statuses) >= 400:
                yield (
                    f"warning: {service} gave only errors before any fault, so its row proves "
                    "little; correct it, or name a page that works with --probe"
                )
        else:
            bare.append(service)
    if bare:
        yield (
            f"load: {', '.join(bare)} got only bare connections. Such a row proves little, since a "
            "broken program still accepts them; --probe, --requests or --client ask more"
        )


def _crash_lines(results: Sequence[Result]) -> Iterator[str]:
    """Yield a line for each container that crashed, with its first crash under a fault."""
    crashes: dict[tuple[str, str, int], list[tuple[Exit, Result]]] = {}
    for result in results:
        for crash in result.crashes:
            key = crash.workload, crash.container, crash.code
            crashes.setdefault(key, []).append((crash, result))
    for found in crashes.values():
        crash, result = min(found, key=lambda pair: pair[0].seen_s < 0)
        count = sum(run is result for _, run in found)
        text = f"crashed: {describe_crash(crash)}"
        if len(results) > 1:
            text += f", in the run of {result.name}"
        if count > 1:
            text += f", {count} times in all"
        yield "; ".join(filter(None, (text, last_lines(crash))))


def exemptions_of(results: Sequence[Result]) -> list[Exempted]:
    """Return the exemptions that the runs needed."""
    return [each for result in results for each in result.exempted]
