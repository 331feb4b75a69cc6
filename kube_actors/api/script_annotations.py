"""The annotations that script simulated behaviour: their names, places and values. Pure."""

import math
from collections.abc import Callable
from typing import Final

from kube_actors.api.quantities import is_quantity
from kube_actors.api.simulated import SIMULATE_PREFIX, VOLUME_KINDS
from kube_actors.serialization import Malformed, parse_duration


def annotation_seconds(text: str) -> float | None:
    """Return the seconds of a number, ``inf`` or a duration such as ``3s``; None if it is none."""
    try:
        value = float(text)
    except ValueError:
        try:
            return parse_duration(text.strip())
        except Malformed:
            return None
    return None if math.isnan(value) else value


def _is_time(text: str) -> bool:
    return (seconds := annotation_seconds(text)) is not None and seconds >= 0


def _is_code(text: str) -> bool:
    try:
        return float(text).is_integer()
    except ValueError:
        return False


_Rule = tuple[Callable[[str], bool], str]
_TIME: Final[_Rule] = (_is_time, "seconds, a duration such as 30s, or inf")
_TEXT: Final[_Rule] = (lambda _: True, "")
_TIMES: Final = ("sandbox", "pull", "start", "ready", "unhealthy-after", "run", "init-run", "stop")
_VALUES: Final[dict[str, _Rule]] = {
    **{f"{name}-s": _TIME for name in (*_TIMES, "live", "webhook")},
    **dict.fromkeys(("exit-code", "init-exit-code", "exec-exit-code"), (_is_code, "an integer")),
    **dict.fromkeys(("cpu", "memory"), (is_quantity, "a quantity such as 250m or 64Mi")),
    **dict.fromkeys(("exec-output", "webhook-message"), _TEXT),
    "pull-failure": (("true", "false").__contains__, '"true" or "false"'),
    "webhook": (("allow", "deny", "fail").__contains__, "allow, deny or fail"),
    "volumes": (VOLUME_KINDS.__contains__, f"one of {', '.join(VOLUME_KINDS)}"),
    "hosts": _TEXT,
    "load-balancer": (("pending",).__contains__, "pending"),
}
_PLACES: Final = {"load-balancer": "Service", "hosts": "Service", "volumes": "StorageClass"}
"""The kind that takes each annotation that is not a pod's."""
_WEBHOOK_KINDS: Final = ("MutatingWebhookConfiguration", "ValidatingWebhookConfiguration")


def annotation_problem(kind: str, key: str, text: str) -> str:
    """Say why an annotation on an object of this kind scripts nothing, or return "".

    A pod template counts as a Pod. Annotations that do not resemble the prefix have no problem.
    """
    prefix, _, name = key.rpartition("/")
    if not prefix.startswith("simulate.kube"):
        return ""
    if f"{prefix}/" != SIMULATE_PREFIX:
        return f"the annotation {key} is ignored: its prefix must be {SIMULATE_PREFIX}"
    if name not in _VALUES:
        from difflib import get_close_matches

        close = get_close_matches(name, _VALUES, 1)
        advice = f"did you mean {close[0]}?" if close else f"choose from {', '.join(_VALUES)}"
        return f"the annotation {key} is not known; {advice}"
    kinds: tuple[str, ...] = (_PLACES.get(name, "Pod"),)
    if name.startswith("webhook"):
        kinds += ("Service", *_WEBHOOK_KINDS)
    if kind not in kinds:
        place = f"a {_PLACES[name]}" if name in _PLACES else "a pod or its template"
        return f"the annotation {key} is ignored on a {kind}: put it on {place}"
    is_valid, expected = _VALUES[name]
    if is_valid(text):
        return ""
    return f"the annotation {key} is not valid: expected {expected}, got {text[:40]!r}"
