"""Validation of LimitRanges, including that min ≤ default request ≤ default ≤ max."""

from collections.abc import Iterator

from kube_actors.api import names
from kube_actors.api.causes import Cause, Causes, Tree
from kube_actors.api.quantities import Quantity, amount_of
from kube_actors.api.validation.limits.resource_names import (
    any_name,
    container_name,
    may_overcommit,
)
from kube_actors.api.validation.numbers import unseen

_TYPES = ("Container", "Pod", "PersistentVolumeClaim")
_SIDES = ("max", "min", "default", "defaultRequest", "maxLimitRequestRatio")
# Ordering rules: (lower field, higher field, field to report, value to show, names in the message).
_ORDER = (
    ("min", "max", "min", "min", ("min", "max")),
    ("min", "defaultRequest", "defaultRequest", "defaultRequest", ("min", "default request")),
    ("defaultRequest", "max", "defaultRequest", "defaultRequest", ("default request", "max")),
    (
        "defaultRequest",
        "default",
        "defaultRequest",
        "defaultRequest",
        ("default request", "default limit"),
    ),
    ("min", "default", "default", "min", ("min", "default")),
    ("default", "max", "default", "max", ("default", "max")),
)
_Amounts = dict[str, Quantity]


def limit_range(obj: Tree) -> Causes:
    """Validate a LimitRange (``ValidateLimitRange``)."""
    seen: set[str] = set()
    for index, limit in enumerate((obj.get("spec") or {}).get("limits") or ()):
        here, kind = f"spec.limits[{index}]", limit.get("type", "")
        yield from _type(kind, f"{here}.type")
        yield from unseen(kind, f"{here}.type", seen)
        yield from _item(limit, kind, here)


def _type(kind: str, path: str) -> Causes:
    faults = names.qualified_name(kind)
    for fault in faults:
        yield Cause.invalid(path, kind, fault)
    if not faults and "/" not in kind and kind not in _TYPES:
        yield Cause.invalid(path, kind, "must be a standard limit type or fully qualified")


def _item(limit: Tree, kind: str, path: str) -> Causes:
    check = container_name if kind in ("Container", "Pod") else any_name
    found: dict[str, dict[str, Quantity]] = {}
    for side in _SIDES:
        given = limit.get(side) or {}
        if given and kind == "Pod" and side.startswith("default"):
            yield Cause.forbidden(f"{path}.{side}", "may not be specified when `type` is 'Pod'")
            continue
        for name in given:
            yield from check(name, f"{path}.{side}[{name}]")
            amount = amount_of(given[name])
            if isinstance(amount, Quantity):
                found.setdefault(name, {})[side] = amount
            else:
                yield Cause.invalid(f"{path}.{side}[{name}]", given[name], str(amount))
    storage = found.get("storage", {})
    if kind == "PersistentVolumeClaim" and "min" not in storage and "max" not in storage:
        detail = "either minimum or maximum storage value is required, but neither was provided"
        yield Cause.required(f"{path}.limits", detail)
    for name, sides in found.items():
        yield from _order(name, sides, path)
        yield from _ratio(name, sides, path)


def _order(name: str, sides: _Amounts, path: str) -> Iterator[Cause]:
    for low, high, wrong, shown, (lower, higher) in _ORDER:
        if low in sides and high in sides and sides[low] > sides[high]:
            detail = f"{lower} value {sides[low]} is greater than {higher} value {sides[high]}"
            yield Cause.invalid(f"{path}.{wrong}[{name}]", str(sides[shown]), detail)
    if may_overcommit(name):
        return
    default, request = sides.get("default"), sides.get("defaultRequest")
    if default is not None and request is not None and default != request:
        detail = f"default value {default} must equal to defaultRequest value {request} in {name}"
        yield Cause.invalid(f"{path}.defaultRequest[{name}]", str(request), detail)


def _ratio(name: str, sides: _Amounts, path: str) -> Iterator[Cause]:
    ratio, here = sides.get("maxLimitRequestRatio"), f"{path}.maxLimitRequestRatio[{name}]"
    if ratio is None:
        return
    if ratio < Quantity.of(1):
        yield Cause.invalid(here, str(ratio), f"ratio {ratio} is less than 1")
    if "min" in sides and "max" in sides and sides["min"]:
        most = sides["max"].nano / sides["min"].nano
        if ratio.nano / 10**9 > most:
            detail = f"ratio {ratio} is greater than max/min = {most:f}"
            yield Cause.invalid(here, str(ratio), detail)
