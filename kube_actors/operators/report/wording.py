"""The sentences for what the judge finds. Pure."""

from collections import Counter
from collections.abc import Mapping, Sequence

from kube_actors.operators.judge import Loss, Sign, Unmet
from kube_actors.operators.record import COUNT, Key, truncated

ONLY_THIS_SCHEDULE = "; another fault-free schedule passed, so this is a race"
_GOALS_MAX = 3
_MESSAGE_MAX = 160
_SIGNS: Mapping[Sign, str] = {
    Sign.FAILING_HANDLER: "{key} has a handler that is still failing, {subject}: {message}",
    Sign.UNSCHEDULABLE: "{key} is unschedulable: {message}",
    Sign.BAD_CONDITION: "{key} has {subject}: {message}",
    Sign.NOT_STARTING: "{key} does not start: {message}",
    Sign.BAD_PHASE: "{key} is still {subject}",
    Sign.FAILING_REQUEST: "`{subject}` still fails with {message}",
    Sign.FAILING_CONNECTION: "it keeps failing to connect to {subject}",
    Sign.FORBIDDEN: "`{subject}` is forbidden to it",
    Sign.NO_WRITE: "it writes nothing, so there is no final state to compare",
    Sign.NO_READ: (
        "it writes nothing, and never reads what the steps change: see its log in the report"
    ),
    Sign.ONLY_BOOKKEEPING: "it writes only bookkeeping, such as finalizers or kopf's annotations",
    Sign.LOGGED_GIVING_UP: "{message}",
    Sign.LOGGED_LAST: "its last action was to log {message}",
    Sign.LOGGED_REPEATEDLY: "it keeps logging {message}",
}
"""The ids of findings are hashes of these sentences, and users store them."""


def describe_unmet(unmet: Unmet) -> str:
    """Describe a sign of unfinished work in one line."""
    sign, key, subject, message = unmet
    if sign is not Sign.LOGGED_REPEATEDLY:
        absent = "no message" if sign is Sign.FAILING_HANDLER else "no reason"
        message = truncated(" ".join(message.split()), _MESSAGE_MAX) or absent
    text = _SIGNS[sign].format(key=key, subject=subject, message=message)
    if sign is Sign.ONLY_BOOKKEEPING and subject:
        return f"{text}; `{subject}` finds nothing"
    return text


def describe_goals(goals: Sequence[Unmet]) -> str:
    """Describe the first few signs of unfinished work, and count the others."""
    more = f"; and {len(goals) - _GOALS_MAX} more" if len(goals) > _GOALS_MAX else ""
    return "; ".join(map(describe_unmet, goals[:_GOALS_MAX])) + more


def describe_loss(lost: Loss) -> str:
    """Describe a violation of ``no-loss``."""
    return f"{lost.key} was deleted {lost.times} times, not {lost.allowed}: what it held is lost"


def describe_unmatched(pattern: str, similar: str) -> str:
    """Warn of a pattern that ignores nothing; ``similar`` is one that would match, or ""."""
    advice = f": did you mean {similar!r}?" if similar else ""
    return f"warning: --ignore {pattern!r} matched nothing in these runs{advice}"


def describe_race(key: Key, path: str, values: Sequence[str]) -> str:
    """Describe a field by its value in each fault-free run; "" stands for an absent one."""
    counts = Counter(values).most_common()
    outcomes = ", ".join(f"{value or 'absent'} in {count}" for value, count in counts)
    return f"{key}: {'the count' if path == COUNT else path} is {outcomes} of the fault-free runs"
