"""Resolution of a rule's ``fieldPath``, such as ``.spec.labels['a']``, against the schema."""

import re
from collections.abc import Mapping
from typing import Any

_STEP = re.compile(r"\.([^.\[\]]+)|\['((?:[^'\\]|\\.)*)'\]")
_ESCAPE = re.compile(r"\\(.)", re.DOTALL)
_ESCAPES = {"a": "\a", "b": "\b", "f": "\f", "n": "\n", "r": "\r", "t": "\t", "v": "\v"}
_ESCAPES |= {"'": "'", "\\": "\\"}


def resolved(path: str, schema: Mapping[str, Any]) -> str | None:
    """Resolve a CEL rule's ``fieldPath`` against a schema, to the notation of field errors.

    Returns None if the path is invalid or the schema has no such field.
    """
    steps: list[str] = []
    at = 0
    while at < len(path):
        match = _STEP.match(path, at)
        if match is None:
            return None
        name = match[1] if match[1] is not None else match[2]
        if match[1] is None:
            if any(escape not in _ESCAPES for escape in _ESCAPE.findall(name)):
                return None
            name = _ESCAPE.sub(lambda found: _ESCAPES[found[1]], name)
        values = schema.get("additionalProperties")
        if "properties" in schema:
            if name not in schema["properties"]:
                return None
            schema = schema["properties"][name]
            steps.append(f".{name}" if steps else name)
        elif isinstance(values, Mapping):
            schema = values
            steps.append(f"[{name}]")
        else:
            return None
        at = match.end()
    return "".join(steps)
