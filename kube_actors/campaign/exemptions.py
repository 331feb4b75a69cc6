"""Exemptions: the named reasons why a failure that a run observed is not reported as a bug."""

from collections.abc import Iterable
from typing import Any, Final, NamedTuple

_SUBJECTS_MAX: Final = 3


class Exemption(NamedTuple):
    """A named reason not to report a failure; it applies only if the run's record supports it."""

    name: str
    reason: str


class Exempted(NamedTuple):
    """A failure that was observed but is not reported as a bug, with the reason (the exemption).

    ``subject`` is what failed, such as a field or a pod.
    """

    exemption: Exemption
    subject: str


def _subjects(used: Iterable[Exempted]) -> dict[Exemption, list[str]]:
    grouped: dict[Exemption, list[str]] = {}
    for exemption, subject in sorted(set(used)):
        grouped.setdefault(exemption, []).append(subject)
    return grouped


def describe_exemptions(used: Iterable[Exempted]) -> str:
    """Return one line that lists why failures were excused, or "" if none was.

    Each reason (exemption) is followed by the first few fields, pods or other subjects that it
    excused.
    """
    parts = []
    for exemption, subjects in _subjects(used).items():
        listed = ", ".join(subjects[:_SUBJECTS_MAX])
        if len(subjects) > _SUBJECTS_MAX:
            listed += f" and {len(subjects) - _SUBJECTS_MAX:,} more"
        parts.append(f"{exemption.name} ({listed})")
    return f"exempted: {'; '.join(parts)}" if parts else ""


def exemptions_to_data(used: Iterable[Exempted]) -> list[dict[str, Any]]:
    """Return the excused failures as JSON data: each exemption, its reason and what it excused."""
    return [
        {"name": exemption.name, "reason": exemption.reason, "subjects": subjects}
        for exemption, subjects in _subjects(used).items()
    ]
