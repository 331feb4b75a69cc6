"""Field sets in the ``fieldsV1`` format, and set operations on them. Pure.

A set is the JSON tree of a managed-fields entry itself, so nothing is converted on the way to or
from the store. Each key is a path element, or "step" (``f:`` a field, ``k:`` a list item by its
keys, ``v:`` one by its value), and its value is the set below it. A step with the value ``{}`` is a
member of the set; a member that also has children is marked by ``.``. Sets are never mutated:
results share structure with their operands.
"""

from collections.abc import Iterator

import orjson

from kube_actors.api.causes import quote

Fields = dict[str, "Fields"]
Path = tuple[str, ...]

SELF = "."
LEAF: Fields = {}
_ITSELF: Fields = {SELF: LEAF}


class MalformedFields(ValueError):
    """A ``fieldsV1`` value is not a valid field set."""


def union(left: Fields, right: Fields) -> Fields:
    """Return the fields that are in either set."""
    if not left or not right:
        return left or right
    made = dict(left)
    for step, theirs in right.items():
        ours = made.get(step)
        if ours is None:
            made[step] = theirs
        elif ours or theirs:
            made[step] = union(ours or _ITSELF, theirs or _ITSELF)
    return made


def intersection(left: Fields, right: Fields) -> Fields:
    """Return the fields that are in both sets."""
    made: Fields = {}
    for step, ours in left.items():
        theirs = right.get(step)
        if theirs is None:
            continue
        if ours == theirs:
            made[step] = ours
        elif shared := intersection(ours or _ITSELF, theirs or _ITSELF):
            made[step] = _closed(shared)
    return made


def difference(left: Fields, right: Fields) -> Fields:
    """Return the fields that are in ``left`` but not in ``right``.

    Only exact matches are removed: a field stays if ``right`` contains just its parent or its
    child.
    """
    if not right:
        return left
    made: Fields = {}
    for step, ours in left.items():
        theirs = right.get(step)
        if theirs is None:
            made[step] = ours
        elif ours != theirs and (rest := difference(ours or _ITSELF, theirs or _ITSELF)):
            made[step] = _closed(rest)
    return made


def without(left: Fields, right: Fields) -> Fields:
    """Remove the fields in ``right``, and everything nested under them, from the set ``left``."""
    if not right:
        return left
    made: Fields = {}
    for step, ours in left.items():
        theirs = right.get(step)
        if theirs is None:
            made[step] = ours
        elif theirs and SELF not in theirs and (rest := without(ours or _ITSELF, theirs)):
            made[step] = _closed(rest)
    return made


def _closed(below: Fields) -> Fields:
    return LEAF if len(below) == 1 and SELF in below else below


def has(fields: Fields, path: Path) -> bool:
    """Check whether the field at ``path`` is itself a member of the set."""
    for step in path:
        found = fields.get(step)
        if found is None:
            return False
        fields = found or _ITSELF
    return SELF in fields


def only(path: Path) -> Fields:
    """Return a ``fieldsV1`` field set that contains only the field at ``path``."""
    made = LEAF
    for step in reversed(path):
        made = {step: made}
    return made


def paths(fields: Fields, above: Path = ()) -> Iterator[Path]:
    """Yield the path of every field in a ``fieldsV1`` field set.

    The fields of one level come in sorted order, before the fields nested below them.
    """
    steps = sorted(step for step in fields if step != SELF)
    for step in steps:
        if not fields[step] or SELF in fields[step]:
            yield (*above, step)
    for step in steps:
        yield from paths(fields[step], (*above, step))


def shown(path: Path) -> str:
    """Format a path for messages: ``.spec.ports[port=80,protocol="TCP"].name``."""
    return "".join(map(shown_step, path))


def shown_step(step: str) -> str:
    """Format one ``fieldsV1`` path element for a message, such as ``.spec`` or ``[port=80]``."""
    sort, text = step[:2], step[2:]
    if sort == "f:":
        return f".{text}"
    if sort == "k:":
        keys = orjson.loads(text)
        return f"[{','.join(f'{name}={_shown_value(keys[name])}' for name in sorted(keys))}]"
    return f"[={_shown_value(orjson.loads(text))}]" if sort == "v:" else f"[{text}]"


def _shown_value(value: object) -> str:
    return quote(value) if isinstance(value, str) else orjson.dumps(value).decode()


def read(given: object) -> Fields:
    """Parse a client's ``fieldsV1`` and normalize each path element.

    Path elements with an unknown prefix are dropped. Raises ``MalformedFields``.
    """
    if not isinstance(given, dict):
        raise MalformedFields("a field set must be an object")
    made: Fields = {}
    for step, below in given.items():
        if step == SELF:
            made[SELF] = LEAF
        elif (known := _known_step(step)) is not None:
            made[known] = _closed(read(below))
    return made


def _known_step(step: str) -> str | None:
    if step[1:2] != ":":
        raise MalformedFields(f"missing colon: {step}")
    sort, text = step[:2], step[2:]
    if sort == "f:":
        return step
    try:
        if sort == "i:":
            return f"i:{int(text)}"
        if sort not in ("k:", "v:"):
            return None
        value = orjson.loads(text)
    except ValueError as error:
        raise MalformedFields(f"{step}: {error}") from None
    if sort == "k:" and not isinstance(value, dict):
        raise MalformedFields(f"{step}: the keys must be an object")
    return sort + orjson.dumps(value, option=orjson.OPT_SORT_KEYS).decode()
