"""The annotations that script simulated behaviour: their names, places and values. Pure."""

import math
from collections.abc import Callable
from typing import Final

from kube_actors._base.near_miss import did_you_mean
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


def annotation_problem(kind: str | None, key: str, text: str) -> str:
    """Say why an annotation on an object of this kind would script nothing, or return "".

    A pod template counts as a Pod, and the kind None takes every annotation. Annotations that do
    not resemble ours have no problem.
    """
    prefix, _, name = key.rpartition("/")
    if f"{prefix}/" != SIMULATE_PREFIX:
        return f"its prefix must be {SIMULATE_PREFIX}" if _is_misspelt(prefix, name) else ""
    if name not in _VALUES:
        return f"it is not known{did_you_mean(name, _VALUES) or f'; use {", ".join(_VALUES)}'}"
    kinds: tuple[str, ...] = (_PLACES.get(name, "Pod"),)
    if name.startswith("webhook"):
        kinds += ("Service", *_WEBHOOK_KINDS)
    if kind not in (None, *kinds):
        place = f"a {_PLACES[name]}" if name in _PLACES else "a pod or its template"
        return f"it has no effect on a {kind}: put it on {place}"
    is_valid, expected = _VALUES[name]
    return "" if is_valid(text) else f"expected {expected}"


def _is_misspelt(prefix: str, name: str) -> bool:
    if prefix.startswith(("simulate.kube-actors", "simulate.kubeactors", "simulate.kube_actors")):
        return True
    if name not in _VALUES or not prefix:
        return False
    from difflib import SequenceMatcher

    is_similar = SequenceMatcher(None, f"{prefix}/", SIMULATE_PREFIX).ratio() > 0.8
    return is_similar or prefix == "kube-actors.dev"
