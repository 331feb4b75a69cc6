"""Reports the failures that a client's background loops would otherwise retry in silence."""

import json
import logging
import re
from typing import Final

from kube_actors._base.frozen import define
from kube_actors.serialization import printable

LASTING_S: Final = 10.0
LASTING_ATTEMPTS: Final = 3
"""A failure is logged after this many seconds and attempts, which is more than a failover takes."""

_log = logging.getLogger("kube_actors.client")
_DENIAL: Final = re.compile(
    r'cannot (?P<verb>\S+) resource "(?P<resource>[^"]+)" in API group "(?P<group>[^"]*)"'
)
_ESCALATION: Final = "is attempting to grant RBAC permissions not currently held"


def is_denial(message: str) -> bool:
    """Check whether an API error's message is from RBAC. Quotas and webhooks also answer 403."""
    return _ESCALATION in message or _DENIAL.search(message) is not None


def with_missing_rule(message: str) -> str:
    """Append to the message of an RBAC denial the PolicyRule that would allow the request."""
    denial = _DENIAL.search(message)
    if denial is None:
        return message
    rule = {
        "apiGroups": [denial["group"]],
        "resources": [denial["resource"]],
        "verbs": [denial["verb"]],
    }
    return f"{message}; its role lacks the rule {json.dumps(rule)}"


@define
class _Failure:
    since_s: float
    attempts: int = 0
    report: str = ""


class FailureLog:
    """Tracks the tasks that are failing now, such as "watch pods", and logs those that last.

    A denial is logged at once, because no retry will help. ``subject`` names the tasks' owner.
    """

    def __init__(self, subject: str = "the client") -> None:
        self._subject = subject
        self._failures: dict[str, _Failure] = {}

    @property
    def problems(self) -> list[str]:
        """The messages of the logged failures that have not ended."""
        return [failure.report for failure in list(self._failures.values()) if failure.report]

    def failed(self, task: str, message: str, now_s: float) -> bool:
        """Record a failed attempt, and return whether the task's failure has been logged."""
        failure = self._failures.setdefault(task, _Failure(now_s))
        failure.attempts += 1
        is_lasting = now_s - failure.since_s >= LASTING_S and failure.attempts >= LASTING_ATTEMPTS
        # Messages vary with the server that was tried, so only a denial replaces the first.
        if is_denial(message) or (is_lasting and not failure.report):
            self.report(task, with_missing_rule(message), now_s)
        return bool(failure.report)

    def report(
        self, task: str, message: str, now_s: float, error: BaseException | None = None
    ) -> None:
        """Log a task's failure now, with ``error``'s traceback, unless it is logged already."""
        failure = self._failures.setdefault(task, _Failure(now_s))
        report = printable(f"{self._subject} cannot {task}: {message}")
        if report != failure.report:
            failure.report = report
            _log.warning("%s", report, exc_info=error)

    def clear(self, task: str) -> None:
        """End a task's failure, if it has one: the task has succeeded, or is no longer run."""
        self._failures.pop(task, None)

    def clear_all(self) -> None:
        """End the failures of all tasks."""
        self._failures.clear()
