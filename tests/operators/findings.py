"""The typed parts of findings and verdicts that tests assert, so that no test pins a sentence."""

from typing import Any

from kube_actors.operators import Verdict
from kube_actors.operators.judge import Failure, Unmet


def first_difference(finding: Failure) -> tuple[str, str, str, Any, Any]:
    """Return the resource, name and field that differ first, and the actual and expected value."""
    key, path, actual, expected = finding.symptom.differences[0]
    return key.resource, key.name, path, actual, expected


def first_goal(finding: Failure) -> Unmet:
    return finding.symptom.goals[0]


def exempted(verdict: Verdict, name: str) -> list[str]:
    """Return what the exemption with this name was needed for."""
    return [each.subject for each in verdict.exemptions if each.exemption.name == name]
