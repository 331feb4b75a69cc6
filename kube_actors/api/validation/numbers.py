"""Validation of numbers, quantities, names and lists that many kinds have in common."""

from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping
from typing import Any

from kube_actors.api import names
from kube_actors.api.causes import Cause, Causes, Tree
from kube_actors.api.quantities import MalformedQuantity, Quantity, amount_of

NOT_NEGATIVE = "must be greater than or equal to 0"
POSITIVE = "must be greater than zero"


def spec_of(obj: Tree) -> Tree:
    """Return an object's ``spec``, or an empty one if it has none."""
    return obj.get("spec") or {}


def child_path(path: str, key: str) -> str:
    """Return the path of a field of the object at ``path``."""
    return f"{path}.{key}" if path else key


def not_negative(tree: Tree, key: str, path: str) -> Causes:
    """Check that ``tree[key]``, if set, is not negative; ``path`` is the path of ``tree``."""
    value = tree.get(key)
    if value is not None and value < 0:
        yield Cause.invalid(child_path(path, key), value, NOT_NEGATIVE)


def none_negative(tree: Tree, keys: tuple[str, ...], path: str) -> Causes:
    """Check that none of the fields ``keys`` is negative; ``path`` is the path of ``tree``."""
    for key in keys:
        yield from not_negative(tree, key, path)


def within(tree: Tree, key: str, path: str, low: int, high: int) -> Causes:
    """Check that ``tree[key]``, if set, is between ``low`` and ``high`` inclusive."""
    value = tree.get(key)
    if value is not None and not low <= value <= high:
        yield Cause.invalid(child_path(path, key), value, names.out_of_range(low, high))


def named(value: str | None, path: str, rule: names.NameRule, *, required: bool = False) -> Causes:
    """Validate a name with the function ``rule``, which returns error messages.

    If ``required`` is true, a name that is None or empty is an error. Otherwise None is accepted.
    """
    if required and not value:
        yield Cause.required(path)
    elif value is not None:
        for fault in rule(value):
            yield Cause.invalid(path, value, fault)


def each_at(tree: Tree, key: str, path: str) -> Iterator[tuple[Any, str]]:
    """Yield (item, field path) for each item of the optional list ``tree[key]``."""
    for index, item in enumerate(tree.get(key) or ()):
        yield item, f"{path}.{key}[{index}]" if path else f"{key}[{index}]"


def repeated(values: Iterable[Hashable]) -> Iterator[int]:
    """Yield the index of each value that already occurred earlier in ``values``."""
    seen: set[Hashable] = set()
    for index, value in enumerate(values):
        if value in seen:
            yield index
        seen.add(value)


def unique_items(items: list[Tree] | None, path: str, key: str) -> Causes:
    """Check that no two items have the same ``key``. Unlike ``once``, it blames the whole item."""
    values = [each.get(key) for each in items or ()]
    for index in repeated(values):
        yield Cause.duplicate(f"{path}[{index}]", values[index])


def once(items: list[Any] | None, path: str, key: str = "") -> Causes:
    """Check that a list has no duplicate items, or no duplicate values of the field ``key``."""
    values = [each.get(key) if key else each for each in items or ()]
    for index in repeated(values):
        yield Cause.duplicate(f"{path}[{index}]{key and '.'}{key}", values[index])


def unseen(value: str, path: str, seen: set[str]) -> Causes:
    """Check that a value is not among those ``seen`` so far, and add it to them."""
    if value in seen:
        yield Cause.duplicate(path, value)
    seen.add(value)


def unique_name(name: str, path: str, rule: names.NameRule, seen: set[str]) -> Causes:
    """Validate a name and add it to those ``seen``; only a valid name counts as a duplicate."""
    faults = rule(name)
    for fault in faults:
        yield Cause.invalid(path, name, fault)
    if not faults and name in seen:
        yield Cause.duplicate(path, name)
    seen.add(name)


def at_most(tree: Tree, key: str, path: str, most: int) -> Causes:
    """Check that the list ``tree[key]`` has at most ``most`` items."""
    if len(tree.get(key) or ()) > most:
        yield Cause.too_many(child_path(path, key), len(tree[key]), most)


def port(value: Any, path: str) -> Causes:
    """Check a port number: 1 to 65535."""
    for fault in names.port_number(value):
        yield Cause.invalid(path, value, fault)


def port_or_name(value: Any, path: str) -> Causes:
    """Validate a port given as a number or as a container port name."""
    if isinstance(value, str):
        yield from named(value, path, names.port_name)
    else:
        yield from port(value, path)


def count_or_percent(value: Any, path: str) -> Causes:
    """Check that a value is a non-negative integer or a percentage."""
    if isinstance(value, str):
        yield from named(value, path, names.percent)
    elif value < 0:
        yield Cause.invalid(path, value, NOT_NEGATIVE)


def percent_of(value: Any) -> int | None:
    """Return the number in a percentage such as "25%"; None for any other value."""
    if isinstance(value, str) and not names.percent(value):
        # A number too long to parse is certainly above 100%.
        return int(value[:-1].lstrip("0")[:19] or 0)
    return None


def no_more_than_all(value: Any, path: str) -> Causes:
    """Check that a value is not a percentage above 100%; a plain integer always passes."""
    percent = percent_of(value)
    if percent is not None and percent > 100:
        yield Cause.invalid(path, value, "must not be greater than 100%")


def quantity(value: Any, path: str) -> Causes:
    """Check that a value is a valid, non-negative quantity."""
    amount = amount_of(value)
    if isinstance(amount, MalformedQuantity):
        yield Cause.invalid(path, value, str(amount))
    elif amount.nano < 0:
        yield Cause.invalid(path, value, NOT_NEGATIVE)


def positive(value: Any, path: str, detail: str = POSITIVE) -> Causes:
    """Check that a quantity, if set, is greater than zero."""
    amount = None if value is None else amount_of(value)
    if isinstance(amount, Quantity) and amount.nano <= 0:
        yield Cause.invalid(path, value, detail)


def driver_name(name: str, path: str) -> Causes:
    """Validate the name of a CSI or DRA driver."""
    if not name:
        yield Cause.required(path)
        return
    if len(name) > names.LABEL_MAX:
        yield Cause.too_long(path, names.LABEL_MAX)
    for fault in names.dns1123_subdomain(name.lower()):
        yield Cause.invalid(path, name, fault)


def one_of(
    tree: Mapping[str, Any],
    key: str,
    path: str,
    allowed: tuple[str, ...],
    *,
    required: bool = False,
) -> Causes:
    """Check that the field ``tree[key]``, if set, has one of the values in ``allowed``."""
    value = tree.get(key)
    if required and not value:
        yield Cause.required(child_path(path, key))
    elif value is not None and value not in allowed:
        yield Cause.not_supported(child_path(path, key), value, allowed)


def required(tree: Tree, keys: tuple[str, ...], path: str, detail: str = "") -> Causes:
    """Report each of the fields ``keys`` that is missing or empty in the object ``tree``."""
    for key in keys:
        if not tree.get(key):
            yield Cause.required(child_path(path, key), detail)


def unchanged(new: Any, old: Any, path: str, detail: str = "field is immutable") -> Causes:
    """Reject a changed immutable field, showing its new value (``ValidateImmutableField``)."""
    if new != old:
        yield Cause.invalid(path, new, detail)


def immutable(*paths: str, unset: Any = None) -> Callable[[Tree, Tree], Causes]:
    """Build an update check that rejects changes to the fields at these dotted paths.

    A missing field has the value ``unset``.
    """
    fields = [(path, path.split(".")) for path in paths]

    def check(new: Tree, old: Tree) -> Causes:
        for path, (*parents, key) in fields:
            after, before = new, old
            for parent in parents:
                after, before = after.get(parent) or {}, before.get(parent) or {}
            yield from unchanged(after.get(key, unset), before.get(key, unset), path)

    return check


def wildcard_list(values: list[str], path: str, noun: str, if_empty: str = "") -> Causes:
    """Check that a rule's list is not empty, and that ``*`` is its only item if it is there."""
    if not values:
        yield Cause.required(path, if_empty)
    elif len(values) > 1 and "*" in values:
        yield Cause.invalid(path, values, f"if '*' is present, must not specify other {noun}")
