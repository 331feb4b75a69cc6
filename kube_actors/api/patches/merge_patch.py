"""JSON Merge Patch (RFC 7386): null deletes, objects merge, everything else replaces."""

from typing import Any


def _without_nulls(value: Any) -> Any:
    """Drop null fields, also inside lists: Kubernetes' library does, unlike the RFC."""
    if isinstance(value, list):
        return [_without_nulls(each) for each in value]
    if not isinstance(value, dict):
        return value
    return {key: _without_nulls(child) for key, child in value.items() if child is not None}


def merge_patch(doc: Any, patch: Any) -> Any:
    """Return ``doc`` with ``patch`` merged in; ``doc`` itself is not changed."""
    if not isinstance(patch, dict) or not isinstance(doc, dict):
        return _without_nulls(patch)
    made = dict(doc)
    for key, value in patch.items():
        if value is None:
            made.pop(key, None)
        elif key in made:
            made[key] = merge_patch(made[key], value)
        else:
            made[key] = _without_nulls(value)
    return made
