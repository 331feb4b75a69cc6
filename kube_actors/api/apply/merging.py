"""Merging of an apply configuration into a live object, and removal of fields. Pure.

Both follow structured-merge-diff (``Merge``, ``RemoveItems``). A merged list keeps the order of the
applied items; items that only the live list has keep their positions between them. Nothing is
mutated.
"""

from typing import Any

from kube_actors.api.apply.elements import step_of, steps_of
from kube_actors.api.apply.fields import SELF, Fields
from kube_actors.api.apply.shapes import ANY, Form, Shape, turned_out


def merge(shape: Shape | None, live: Any, applied: Any) -> Any:
    """Merge an apply configuration into a live value; return the live value if nothing changes.

    ``shape`` is their merge schema. The configuration must already be validated, so that its lists
    have no duplicate keys. Raises ``Nameless`` if a list item has no usable key.
    """
    shape = turned_out(ANY if shape is None else shape, applied)
    if shape.form is Form.LEAF or not live:
        return applied
    if not applied and (applied is None or isinstance(applied, type(live))):
        # An empty map or list specifies no field, so a live value of that type stays.
        return live
    if shape.type == "map" and isinstance(live, dict) and isinstance(applied, dict):
        changed = {}
        for name, value in applied.items():
            if name not in live:
                changed[name] = value
            elif live[name] != value or shape.loose:
                inner, before = shape.fields.get(name) or shape.item, live[name]
                after = merge(inner, before, value)
                if after is not before:
                    changed[name] = after
        return {**live, **changed} if changed else live
    if shape.type == "list" and isinstance(live, list) and isinstance(applied, list):
        return _elements(shape, live, applied)
    return applied


def _elements(shape: Shape, live: list[Any], applied: list[Any]) -> list[Any]:
    before, after = steps_of(shape, live), steps_of(shape, applied)
    if before == after:
        pairs = [(old, merge(shape.item, old, new)) for old, new in zip(live, applied, strict=True)]
        return live if all(old is new for old, new in pairs) else [new for _, new in pairs]
    wanted = dict(zip(after, applied, strict=True))
    found: dict[str, Any] = {}
    for step, element in zip(before, live, strict=True):
        # Duplicates are replaced by what is applied, not merged with it.
        found[step] = None if step in found else element

    def merged(step: str) -> Any:
        element = found.get(step)
        return wanted[step] if element is None else merge(shape.item, element, wanted[step])

    made: list[Any] = []
    shared = [step for step in after if step in found]
    done: set[str] = set()
    left = right = 0
    while left < len(before) or right < len(after):
        if left < len(before):
            step = before[left]
            if step not in wanted:
                made.append(live[left])
                left += 1
                continue
            if right < len(after) and step != after[right] and shared and step != shared[0]:
                # The applied order puts this item elsewhere.
                left += 1
                continue
            if step in done or (right < len(after) and step == after[right]):
                left += 1
        if right < len(after):
            step = after[right]
            made.append(merged(step))
            done.add(step)
            right += 1
            if shared and shared[0] == step:
                shared.pop(0)
    return made


def remove(shape: Shape | None, value: Any, doomed: Fields) -> Any:
    """Return a copy of ``value`` without the fields in the field set ``doomed``.

    Returns None for a list that becomes empty, and for an atomic map or list.
    """
    shape = turned_out(ANY if shape is None else shape, value)
    if shape.form is Form.LEAF:
        return None if isinstance(value, dict | list) else value
    if shape.type == "map" and isinstance(value, dict):
        made = {}
        for name, child in value.items():
            below = doomed.get(f"f:{name}")
            if below is None:
                made[name] = child
            elif below and SELF not in below:
                rest = remove(shape.fields.get(name) or shape.item, child, below)
                if rest is not None:
                    made[name] = rest
        # Upstream leaves null here, which loses an empty map that a manager specified.
        return made
    if shape.type == "list" and isinstance(value, list):
        kept = []
        for element in value:
            below = doomed.get(step_of(shape, element))
            if below is None:
                kept.append(element)
            elif below and SELF not in below:
                kept.append(remove(shape.item, element, below) or {})
        return kept or None
    return value
