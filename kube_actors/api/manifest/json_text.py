"""JSON decoding with detection of duplicate fields.

The last duplicate key wins, as in Kubernetes; the caller's ``fieldValidation`` decides whether that
is an error, a warning or ignored. NaN and infinities are not valid JSON.
"""

import json
import re
from collections.abc import Iterable, Iterator, Sequence
from itertools import islice
from typing import Any

import orjson

from kube_actors._base.frozen import frozen
from kube_actors.api.causes import shortened
from kube_actors.api.errors import STRICT_ERRORS_MAX, StatusError
from kube_actors.api.manifest.value_limit import check_nodes

# orjson serializes at most 254 levels, and a decoded object must be serializable again.
DEPTH_MAX = 200


@frozen(slots=False)
class MalformedManifest(StatusError):
    """A manifest or request body is not valid JSON or YAML.

    ``line`` and ``column`` count from 1, and are 0 if unknown.
    """

    line: int = 0
    column: int = 0


def malformed(message: str, line: int = 0, column: int = 0) -> MalformedManifest:
    """Build the 400 error for input that cannot be parsed at this line and column."""
    return MalformedManifest(400, "BadRequest", message, line=line, column=column)


@frozen
class Decoded:
    """A parsed JSON or YAML value, and the fields that occurred more than once.

    For JSON, ``duplicates`` has their paths, such as ``spec.containers[0].name``, truncated after a
    thousand characters. For YAML, ``yaml_errors`` has the messages of Go's parser about them.
    """

    value: Any
    duplicates: tuple[str, ...] = ()
    yaml_errors: tuple[str, ...] = ()


class _Object(dict[str, Any]):
    """A JSON object that records its duplicate keys."""

    __slots__ = ("twice",)
    twice: list[str]


def _keep_pairs(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    made = dict(pairs)
    if len(made) == len(pairs):
        return made
    marked = _Object(made)
    seen: set[str] = set()
    twice: dict[str, None] = {}
    for key, _ in pairs:
        if key in seen:
            twice[key] = None
            if len(twice) == STRICT_ERRORS_MAX:
                break
        seen.add(key)
    marked.twice = list(twice)
    return marked


Trail = tuple["Trail", str] | None
"""The path to a value as a linked list, last step first; formatted only when it is reported."""


def _written(trail: Trail) -> str:
    steps: list[str] = []
    while trail is not None:
        trail, step = trail
        steps.append(step)
    return shortened("".join(reversed(steps)).removeprefix("."))


def _walk(root: Any) -> Iterator[str]:
    """Yield the paths of duplicate keys, in document order."""
    waiting: list[tuple[Trail, Any]] = [(None, root)]
    while waiting:
        trail, value = waiting.pop()
        if isinstance(value, dict):
            if isinstance(value, _Object):
                for key in value.twice:
                    yield _written((trail, f".{key}"))
            steps: Iterable[tuple[Any, Any]] = value.items()
        else:
            steps = enumerate(value)
        below = [
            ((trail, f".{step}" if isinstance(step, str) else f"[{step}]"), child)
            for step, child in steps
            if isinstance(child, dict | list)
        ]
        waiting.extend(reversed(below))


def _duplicates(data: bytes) -> tuple[str, ...]:
    found = False

    def note(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
        nonlocal found
        made = dict(pairs)
        if len(made) != len(pairs):
            found = True
        return made

    # Numbers are irrelevant here, and parsing a long one takes quadratic time.
    json.loads(data, object_pairs_hook=note, parse_int=len, parse_float=len)
    if not found:
        return ()
    root = json.loads(data, object_pairs_hook=_keep_pairs, parse_int=len, parse_float=len)
    return tuple(islice(_walk(root), STRICT_ERRORS_MAX))


def field_errors(data: bytes, unknown: Sequence[str], duplicates: Sequence[str]) -> list[str]:
    """Describe the unknown and duplicate fields of a JSON text, in the order in which they occur.

    As Go's decoder skips the value of an unknown field, no duplicate at or below it is reported.
    """
    texts = {path: f'duplicate field "{path}"' for path in duplicates}
    inside = tuple(path + separator for path in unknown for separator in ".[")
    texts = {path: text for path, text in texts.items() if not path.startswith(inside)}
    texts |= {path: f'unknown field "{path}"' for path in unknown}
    if not duplicates or len(texts) == 1:
        return list(texts.values())
    parents = {path[: each.start()] for path in texts for each in re.finditer(r"[.\[]", path)}
    strange, ordered = set(unknown), []

    def visit(value: Any, path: str) -> None:
        if isinstance(value, list):
            for index, child in enumerate(value):
                if (below := f"{path}[{index}]") in parents:
                    visit(child, below)
        elif isinstance(value, tuple):
            seen = set()
            for key, child in value:
                below = f"{path}.{key}" if path else key
                if below in texts and (key in seen or below in strange):
                    ordered.append(texts.pop(below))
                seen.add(key)
                if below in parents:
                    visit(child, below)

    text = data.decode(errors="replace")
    visit(json.loads(text, object_pairs_hook=tuple, parse_int=len, parse_float=len), "")
    # What remains has a truncated path.
    return [*ordered, *texts.values()][:STRICT_ERRORS_MAX]


def nested_deeper(value: Any, depth_max: int = DEPTH_MAX) -> bool:
    """Check whether a JSON value is nested more than ``depth_max`` deep, without recursion."""
    depth, level = 0, [value] if isinstance(value, dict | list) else []
    while level:
        depth += 1
        if depth > depth_max:
            return True
        below: list[Any] = []
        for each in level:
            children = each.values() if isinstance(each, dict) else each
            below.extend(child for child in children if isinstance(child, dict | list))
        level = below
    return False


def decode_json(data: bytes, *, find_duplicates: bool = True) -> Decoded:
    """Decode one JSON value; raises ``MalformedManifest``, or ``StatusError`` 413 if too large.

    At most ``STRICT_ERRORS_MAX`` duplicates are reported.
    """
    check_nodes(data)
    try:
        value = orjson.loads(data)
    except orjson.JSONDecodeError as error:
        where = f"line {error.lineno}, column {error.colno}"
        message = f"couldn't get version/kind; json parse error: {error.msg}: {where}"
        raise malformed(message, error.lineno, error.colno) from error
    if len(data) - len(data.translate(None, b"{[")) > DEPTH_MAX and nested_deeper(value):
        raise malformed("couldn't get version/kind; json parse error: exceeded max depth")
    if not find_duplicates or _is_canonical(data, value):
        return Decoded(value)
    return Decoded(value, _duplicates(data))


def _is_canonical(data: bytes, value: Any) -> bool:
    """Check whether ``value`` serializes back to the input, which rules out duplicate keys.

    This usually holds for generated JSON, and costs a twentieth of searching for duplicates.
    """
    try:
        return orjson.dumps(value) == data.strip()
    except orjson.JSONEncodeError:  # It does not go as deep as the decoder.
        return False
