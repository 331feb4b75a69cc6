"""Words a ``CampaignVerdict`` as the last lines of a terminal, and as JSON data. Pure.

The lines may contain the user's own text, and are not yet escaped.
"""

from collections import Counter
from collections.abc import Iterable, Sequence
from typing import Any

from kube_actors.campaign.exemptions import Exempted, exemptions_to_data
from kube_actors.campaign.finding import Finding
from kube_actors.campaign.verdict import CampaignVerdict, Ending
from kube_actors.faults import Evidence


def summary(verdict: CampaignVerdict) -> str:
    """Return the verdict in one line. Without a failure, the line says how much was searched."""
    parts = []
    if verdict.error:
        parts.append("ended by an error")
    elif verdict.ending is not Ending.COMPLETE:
        parts.append("stopped early")
    if verdict.untested and not verdict.has_failure:
        more = len(verdict.untested) - 1
        parts.append(f"not tested: {verdict.untested[0]}" + (f" (and {more} more)" if more else ""))
    parts.append(verdict.headline)
    shares = [f"{done:,} of {total:,} {unit}" for done, total, unit in verdict.searched if total]
    if shares and not verdict.has_failure:
        parts.append(f"tried {', '.join(shares)}")
    return "; ".join(filter(None, parts))


def verdict_line(verdict: CampaignVerdict) -> str:
    """Return the line with which the verdict begins in a terminal."""
    return f"verdict: {summary(verdict)}"


def last_lines(verdict: CampaignVerdict, files: Iterable[str] = ()) -> list[str]:
    """Return the lines that end the output: the gaps of the search, and what to do next.

    ``files`` has a line for each file that the command wrote, such as its report.
    """
    is_in_summary = len(verdict.untested) == 1 and not verdict.has_failure
    lines = [] if is_in_summary else [f"not tested: {text}" for text in verdict.untested]
    lines += accepted_lines(verdict)
    lines += [*verdict.not_measured, _count_exemptions(verdict.exemptions), *files]
    if next_command := verdict.next_command:
        lines += [f"next, {next_command.purpose}:", f"  {next_command.command}"]
    return list(filter(None, lines))


def accepted_lines(verdict: CampaignVerdict) -> list[str]:
    """Return a line for each accepted finding."""
    return [
        f"accepted: {_check_of(each)}: {each.text.partition('\n')[0]} ({', '.join(each.ids)})"
        for each in verdict.accepted
    ]


def _check_of(finding: Finding) -> str:
    return f"{finding.property} of {finding.object}" if finding.object else finding.property


def to_data(verdict: CampaignVerdict) -> dict[str, Any]:
    """Return the fields that the ``--json`` output of every bug finder has."""
    return {
        "passed": verdict.passed,
        "headline": summary(verdict),
        "findings": [finding.to_data() for finding in verdict.findings],
        "accepted": [finding.to_data() for finding in verdict.accepted],
        "untested": list(verdict.untested),
        **(verdict.evidence or Evidence()).to_data(),
        "interrupted": verdict.ending is Ending.INTERRUPTED,
        "exemptions": exemptions_to_data(verdict.exemptions),
        "not_measured": list(verdict.not_measured),
        "searched": [share._asdict() for share in verdict.searched],
        "notes": list(verdict.notes),
    }


def _count_exemptions(exemptions: Sequence[Exempted]) -> str:
    counts = Counter(each.exemption.name for each in sorted(set(exemptions)))
    names = ", ".join(f"{name} {count:,}" for name, count in counts.items())
    return f"exempted: {counts.total():,} ({names})" if counts else ""
