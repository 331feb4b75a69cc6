"""Groups the findings of different runs and scenarios by their cause. Pure."""

from collections.abc import Sequence

from kube_actors.operators.paths import ORACLE
from kube_actors.operators.verdict import Diagnosis


def index_of_cause(findings: Sequence[Diagnosis], finding: Diagnosis) -> int | None:
    """Return the index of the finding with the same cause."""
    for index, known in enumerate(findings):
        if finding.invariant == known.invariant == ORACLE:
            exception = finding.causes[0].exception
            is_same_error = exception and exception == known.causes[0].exception
            fields = [each.differences[0][:2] for each in (known, finding) if each.differences]
            is_same_field = len(fields) == 2 and fields[0] == fields[1]
            if is_same_error or is_same_field or _subject(known) == _subject(finding):
                return index
        elif known.explains(finding) or _follows_from_stuck_deletion(known, finding):
            return index
    return None


def _follows_from_stuck_deletion(known: Diagnosis, finding: Diagnosis) -> bool:
    """Check for a state that differs by an object which is known never to go."""
    stuck = (key for key, path, *_ in finding.differences if path == ".metadata.deletionTimestamp")
    is_lasting = known.invariant == "finalizers" and not known.faults
    return is_lasting and any(known.text.startswith(f"{key} ") for key in stuck)


def _subject(finding: Diagnosis) -> tuple[object, ...]:
    """Return the key that groups path-dependence findings, whichever field was changed."""
    if not finding.differences:
        return (finding.cause.symptom,)
    key, _, actual, expected = finding.differences[0]
    return key.resource, actual is None, expected is None, finding.scenario.startswith("rollback")


def add_finding(findings: list[Diagnosis], finding: Diagnosis) -> int:
    """Add a finding, or list it under the one with the same cause; return the index."""
    if (index := index_of_cause(findings, finding)) is None:
        findings.append(finding)
        return len(findings) - 1
    findings[index] = findings[index].including(finding)
    return index
