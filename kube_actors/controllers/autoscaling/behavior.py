"""HPA scaling behavior: stabilization windows and scaling rate limits.

Without ``behavior`` a workload at most doubles (or grows to four) at a time, and shrinks to the
highest of the last five minutes' recommendations. With it, each direction has its own window and
policies (pkg/controller/podautoscaler/horizontal.go). The history is kept only in memory, so a new
leader starts from the current size.
"""

from collections.abc import Mapping, Sequence
from math import ceil
from typing import Any

from kube_actors._base.frozen import frozen

DOWN_WINDOW_S = 300
_FASTER = "the desired replica count is {} faster than the maximum scale rate"
_STABILIZED = (
    "recent recommendations were {} than current one, applying the {} recent recommendation"
)


@frozen
class Moment:
    """One timestamped entry in an HPA's scaling history.

    ``replicas`` is either a recommended replica count or a change in the count, which is negative
    for a scale-down.
    """

    at_s: float
    replicas: int


@frozen
class ScaleHistory:
    """An HPA's recent recommendations and replica changes, oldest first."""

    recommended: tuple[Moment, ...] = ()
    changed: tuple[Moment, ...] = ()

    def since(self, since_s: float) -> "ScaleHistory":
        """Return the history without the entries older than ``since_s``."""
        kept = (
            tuple(one for one in moments if one.at_s >= since_s)
            for moments in (self.recommended, self.changed)
        )
        return ScaleHistory(*kept)


@frozen
class ScaleDecision:
    """A replica count after stabilization or rate limiting, and the explanation for it.

    The reason and message go into a status condition of the HPA.
    """

    replicas: int
    reason: str
    message: str


def _window_s(behavior: Mapping[str, Any], direction: str, default: int) -> int:
    rules = behavior.get(direction) or {}
    return int(rules.get("stabilizationWindowSeconds", default))


def longest_s(behavior: Mapping[str, Any]) -> int:
    """Return the longest stabilization window or policy period, in seconds."""
    periods = [
        policy["periodSeconds"]
        for rules in behavior.values()
        for policy in (rules or {}).get("policies") or ()
    ]
    windows = (_window_s(behavior, "scaleUp", 0), _window_s(behavior, "scaleDown", DOWN_WINDOW_S))
    return int(max(*windows, *periods, 0))


def stabilize(
    behavior: Mapping[str, Any], current: int, wanted: int, past: ScaleHistory, now_s: float
) -> ScaleDecision:
    """Apply an HPA's stabilization windows to the recommended replica count ``wanted``.

    The workload scales only as far as all recommendations within the window agree, which prevents
    flapping.
    """
    lowest = highest = wanted
    up_s = now_s - _window_s(behavior, "scaleUp", 0)
    down_s = now_s - _window_s(behavior, "scaleDown", DOWN_WINDOW_S)
    for one in past.recommended:
        if one.at_s > up_s:
            lowest = min(lowest, one.replicas)
        if one.at_s > down_s:
            highest = max(highest, one.replicas)
    stable = min(max(current, lowest), highest) if behavior else highest
    if stable == wanted:
        return ScaleDecision(stable, "ReadyForNewScale", "recommended size matches current size")
    if behavior and wanted >= current:
        return ScaleDecision(stable, "ScaleUpStabilized", _STABILIZED.format("lower", "lowest"))
    return ScaleDecision(stable, "ScaleDownStabilized", _STABILIZED.format("higher", "highest"))


def limit(
    behavior: Mapping[str, Any],
    current: int,
    wanted: int,
    bounds: tuple[int, int],
    past: ScaleHistory,
    now_s: float,
) -> ScaleDecision:
    """Clamp the replica count to ``bounds`` (min, max) and to the scaling rate limits."""
    least, most = bounds
    if not behavior:
        fastest, slowest = max(2 * current, 4), least
    else:
        fastest, slowest = most, least
        if wanted > current:
            fastest = max(current, _reach(behavior["scaleUp"], current, past, now_s, up=True))
        elif wanted < current:
            slowest = min(current, _reach(behavior["scaleDown"], current, past, now_s, up=False))
    if wanted > min(fastest, most):
        if fastest < most:
            return ScaleDecision(fastest, "ScaleUpLimit", _FASTER.format("increasing"))
        text = "the desired replica count is more than the maximum replica count"
        return ScaleDecision(most, "TooManyReplicas", text)
    if wanted < max(slowest, least):
        if slowest > least:
            return ScaleDecision(slowest, "ScaleDownLimit", _FASTER.format("decreasing"))
        text = "the desired replica count is less than the minimum replica count"
        return ScaleDecision(least, "TooFewReplicas", text)
    text = "the desired count is within the acceptable range"
    return ScaleDecision(wanted, "DesiredWithinRange", text)


def _reach(
    rules: Mapping[str, Any], current: int, past: ScaleHistory, now_s: float, *, up: bool
) -> int:
    """Return the furthest replica count that one direction's policies allow now."""
    chosen = rules.get("selectPolicy", "Max")
    if chosen == "Disabled":
        return current
    reached = [_policy(policy, current, past.changed, now_s, up=up) for policy in rules["policies"]]
    # Max allows the greatest change: upwards the highest number, downwards the lowest.
    return max(reached) if (chosen == "Max") == up else min(reached)


def _policy(
    policy: Mapping[str, Any], current: int, changed: Sequence[Moment], now_s: float, *, up: bool
) -> int:
    since_s = now_s - policy["periodSeconds"]
    before = current - sum(one.replicas for one in changed if one.at_s > since_s)
    value = policy["value"] if up else -policy["value"]
    if policy["type"] == "Pods":
        return int(before + value)
    share = before * (100 + value) / 100
    return ceil(share) if up else int(share)
