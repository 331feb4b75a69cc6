"""Reads the arguments of the marker ``cluster``, and rejects wrong ones."""

import difflib
from collections.abc import Sequence
from typing import Any, NoReturn

import pytest


def marker_arguments(item: pytest.Item, name: str, parameters: Sequence[str]) -> dict[str, Any]:
    """Return the arguments of a test's closest marker ``name``, positional ones by their names.

    Fails the test if they do not fit ``parameters``.
    """
    marker = item.get_closest_marker(name)
    if marker is None:
        return {}
    values = marker.args
    if values and isinstance(values[0], str):
        reject(name, f"it takes no label such as {values[0]!r}: give its arguments by keyword")
    if len(values) > len(parameters):
        reject(name, f"{len(values)} positional arguments are too many: use keywords")
    positional = dict(zip(parameters, values, strict=False))
    for keyword in marker.kwargs:
        if keyword in positional:
            reject(name, f"{keyword} is given twice, by position and by keyword")
        if keyword not in parameters:
            similar = difflib.get_close_matches(keyword, parameters, 1)
            advice = f"did you mean {similar[0]}?" if similar else f"use {', '.join(parameters)}"
            reject(name, f"there is no argument {keyword!r}; {advice}")
    arguments = {**positional, **marker.kwargs}
    outer = {
        key
        for each in item.iter_markers(name)
        for key in (*parameters[: len(each.args)], *each.kwargs)
    }
    if lost := sorted(outer - arguments.keys()):
        reject(name, f"only the closest marker counts: repeat {', '.join(lost)} in it")
    return arguments


def reject(name: str, problem: object) -> NoReturn:
    """Fail the test because of its marker ``name``."""
    raise pytest.fail.Exception(f"@pytest.mark.{name}: {problem}", pytrace=False) from None
