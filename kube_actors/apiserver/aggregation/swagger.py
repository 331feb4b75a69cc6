"""Extract the part of an extension API server's OpenAPI v2 that is merged into ours. Pure.

As in kube-aggregator (``FilterSpecByPaths``): the paths of its group version, and the definitions
that they reference.
"""

from collections.abc import Iterator
from typing import Any

import orjson

Document = dict[str, Any]
_DEFINITIONS, _PARAMETERS = "#/definitions/", "#/parameters/"


def part_below(root: str, body: bytes) -> Document:
    """Extract the paths under the URL prefix ``root`` from an OpenAPI v2 document (``body``).

    The result has those ``paths``, and the ``definitions`` that they reference.

    Raises ValueError, LookupError, TypeError or AttributeError for a malformed document.
    """
    whole = orjson.loads(body)
    paths = {
        path: operations
        for path, operations in whole["paths"].items()
        if f"{path}/".startswith(root)
    }
    for item in paths.values():
        # Inline shared parameters, since their references would not resolve in the merged document.
        for holder in (item, *(each for each in item.values() if isinstance(each, dict))):
            for place, each in enumerate(holder.get("parameters", ())):
                if "$ref" in each:
                    name = each["$ref"].removeprefix(_PARAMETERS)
                    holder["parameters"][place] = whole["parameters"][name]
    definitions: Document = {}
    unread = [paths]
    while unread:
        for name in _referred(unread.pop()):
            if name not in definitions:
                definitions[name] = whole["definitions"][name]
                unread.append(definitions[name])
    return {"paths": paths, "definitions": definitions}


def _referred(tree: Any) -> Iterator[str]:
    unread = [tree]
    while unread:
        found = unread.pop()
        if isinstance(found, list):
            unread.extend(found)
        elif isinstance(found, dict):
            unread.extend(found.values())
            if isinstance(target := found.get("$ref"), str):
                yield target.removeprefix(_DEFINITIONS)
