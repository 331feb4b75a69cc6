"""The file of accepted findings: one identifier on each line, and comments after ``#``."""

import re
from collections.abc import Collection, Iterable, Mapping
from pathlib import Path

from kube_actors.operators.judge import Cause, Failure, Tally
from kube_actors.operators.plan import InvalidTest
from kube_actors.operators.record import INVARIANTS
from kube_actors.operators.report import describe, notes
from kube_actors.serialization import (
    ANY_FILE,
    InputError,
    expand_home,
    is_stream,
    printable,
    read_text,
    shown,
    write_output,
)

_ENTRY = re.compile(r"(?:id:\s*)?(([a-z-]+)-[0-9a-f]{8})")
_HEADER = (
    "# Findings of `kube-actors test` that are accepted. Delete a line once its bug is fixed.\n"
)


def read_accepted(path: str | Path | None) -> frozenset[str]:
    """Return the identifiers in a file, or none without a file. Raises InvalidTest."""
    if path is None:
        return frozenset()
    identifiers = set()
    try:
        for number, line in enumerate(re.split(r"\r\n?|\n", read_text(expand_home(path))), 1):
            if not (entry := line.partition("#")[0].strip()):
                continue
            match = _ENTRY.fullmatch(entry.lower())
            if not match or match[2] not in INVARIANTS:
                expected = "the id of one finding, such as final-state-1a2b3c4d, or a # comment"
                raise InputError(path, f"expected {expected}, not {shown(entry)}", number)
            identifiers.add(match[1])
    except InputError as error:
        raise InvalidTest(f"accepted: {error}") from None
    return frozenset(identifiers)


def add_accepted(path: str | Path, findings: Iterable[Failure]) -> int:
    """Append the findings' identifiers that a file lacks, and return their number.

    The file is created if it does not exist. Raises InvalidTest or OSError.
    """
    comments = {id: describe(finding.symptom) for finding in findings for id in finding.ids}
    return append_accepted(path, comments)


def append_accepted(path: str | Path, comments: Mapping[str, str]) -> int:
    """Do as ``add_accepted`` does, given a comment for each identifier."""
    path = expand_home(path)
    known: frozenset[str] = frozenset()
    text = _HEADER
    exists = path.exists() and not is_stream(path)
    if exists:
        known = read_accepted(path)
        text = read_text(path)
    lines = {
        identifier: f"{identifier}  # {printable(' '.join(comment.split()))}\n"
        for identifier, comment in comments.items()
        if identifier not in known
    }
    if lines or not exists:
        ending = "\n" if text and not text.endswith("\n") else ""
        write_output(path, text + ending + "".join(lines.values()), ANY_FILE)
    return len(lines)


def is_accepted(finding: Failure, accepted: Collection[str]) -> bool:
    """Check whether the user has accepted every symptom of a finding.

    The grouping of failed runs into one finding is a heuristic, so it must not hide a new symptom
    or trigger behind an accepted finding.
    """
    return not _new_causes(finding, accepted)


def _new_causes(finding: Failure, accepted: Collection[str]) -> list[Cause]:
    known = [cause for cause in finding.causes if cause.id in accepted]
    related = list(known)
    for cause in related:  # The list grows.
        others = (other for other in finding.causes if other not in related)
        related += [each for each in others if cause.same_trigger(each) or each.same_trigger(cause)]
    return [
        cause
        for cause in finding.causes
        if cause not in related or not any(map(cause.same_symptom, known))
    ]


def count_new(tally: Tally[Failure], accepted: Collection[str]) -> int:
    """Count the findings that are not accepted."""
    return sum(not is_accepted(finding, accepted) for finding in tally.findings)


def conclude(
    tally: Tally[Failure], accepted: frozenset[str], *, strict: bool, searched: bool
) -> None:
    """Turn warnings into findings if ``strict``, and set the accepted findings aside.

    ``searched`` is false if no run with faults could be made. No finding is set aside then, since
    the test would otherwise pass without any fault injected.
    """
    if strict:
        tally.findings = tally.findings + tally.warnings
        tally.warnings = []
    if not accepted:
        return
    if not searched:
        tally.notes.append(notes.NOTHING_ACCEPTED)
        return
    findings = tally.findings
    unaccepted = [
        index for index, finding in enumerate(findings) if not is_accepted(finding, accepted)
    ]
    tally.accepted = [finding for index, finding in enumerate(findings) if index not in unaccepted]
    tally.findings = [findings[index] for index in unaccepted]
    new_index_by_old: dict[int | None, int] = {old: index for index, old in enumerate(unaccepted)}
    new_index_by_run = {finding.run: index for index, finding in enumerate(tally.findings)}
    tally.results = [
        run._replace(finding=new_index_by_old.get(run.finding, new_index_by_run.get(number)))
        for number, run in enumerate(tally.results, 1)
    ]
    failed = (run.finding for run in tally.results if run.finding is not None)
    tally.broken = sum(bool(tally.findings[index].faults) for index in failed)
    tally.notes += [
        notes.new_symptom(number, cause)
        for number, finding in enumerate(tally.findings, 1)
        if finding.id in accepted
        for cause in _new_causes(finding, accepted)
    ]
    seen = {identifier for finding in findings + tally.warnings for identifier in finding.ids}
    if unseen := accepted - seen:
        tally.notes.append(notes.unseen(unseen))
