"""JSONPath as printer columns use it: fields, indexes, ranges, unions, wildcards, descent, filters.

Compiled once into steps, each from a list of values to another. What is missing gives nothing. See
https://kubernetes.io/docs/reference/kubectl/jsonpath; scripts and ranges over text are not here.
"""

import re
from collections.abc import Callable, Iterator
from itertools import islice
from typing import Any

Step = Callable[[Any], Iterator[Any]]
Values = Callable[[Any], list[Any]]

_FOUND_MAX, _UNION_MAX = 1000, 8
_TOKEN = re.compile(
    r"""\.\.|\.?(?P<name>(?:\\.|[^.\[\]\\])+)|\[\?\((?P<filter>.*?)\)\]
    |\[(?P<quoted>'(?:[^'\\]|\\.)*'|"(?:[^"\\]|\\.)*")\]|\[(?P<index>-?\d+)\]
    |\[(?P<range>-?\d*:-?\d*(?::[1-9]\d*)?)\]|\[(?P<union>[^\[\],]+(?:,[^\[\],]+)+)\]
    |\.?\[?(?P<all>\*)\]?""",
    re.VERBOSE,
)
_FILTER = re.compile(r"\s*@?(?P<left>[^=!<>]*?)\s*(?:(?P<by>==|!=|<=|>=|<|>)\s*(?P<right>.*?)\s*)?")
_COMPARED: dict[str, Callable[[Any, Any], bool]] = {
    "==": lambda a, b: a == b,
    "!=": lambda a, b: a != b,
    "<": lambda a, b: a < b,
    "<=": lambda a, b: a <= b,
    ">": lambda a, b: a > b,
    ">=": lambda a, b: a >= b,
}


class BadPath(ValueError):
    """The text is no path that is understood here."""


def compile_path(text: str) -> Values:
    """Return what finds all values that a path leads to; raises ``BadPath``."""
    steps: list[Step] = []
    at = widening = 0
    while at < len(text):
        token = _TOKEN.match(text, at)
        # Unions and descents in a row would multiply the work.
        widening += bool(token and (token[0] == ".." or token["union"]))
        if token is None or widening > 1 or (token["union"] or "").count(",") >= _UNION_MAX:
            raise BadPath(text)
        steps.append(_step(token))
        at = token.end()

    def values(obj: Any) -> list[Any]:
        found = [obj]
        for step in steps:
            found = list(islice((each for value in found for each in step(value)), _FOUND_MAX))
        return found

    return values


def _step(token: re.Match[str]) -> Step:
    if token[0] == "..":
        return _descent
    if token["union"] is not None:
        parts = [compile_path(f"[{each.strip()}]") for each in token["union"].split(",")]
        return lambda value: (found for part in parts for found in part(value))
    if token["all"] or token["name"] == "*":
        return _all
    if token["name"] is not None:
        return _field(re.sub(r"\\(.)", r"\1", token["name"]))
    if token["quoted"] is not None:
        return _field(re.sub(r"\\(.)", r"\1", token["quoted"][1:-1]))
    if token["index"] is not None:
        return _index(int(token["index"]))
    if token["range"] is not None:
        return _range(slice(*(int(each) if each else None for each in token["range"].split(":"))))
    return _filtered(token["filter"])


def _field(name: str) -> Step:
    def step(value: Any) -> Iterator[Any]:
        if isinstance(value, dict) and name in value:
            yield value[name]

    return step


def _index(place: int) -> Step:
    def step(value: Any) -> Iterator[Any]:
        if isinstance(value, list) and -len(value) <= place < len(value):
            yield value[place]

    return step


def _range(chosen: slice) -> Step:
    def step(value: Any) -> Iterator[Any]:
        if isinstance(value, list):
            yield from value[chosen]

    return step


def _all(value: Any) -> Iterator[Any]:
    if isinstance(value, list):
        yield from value
    elif isinstance(value, dict):
        yield from value.values()


def _descent(value: Any) -> Iterator[Any]:
    if isinstance(value, dict | list):
        yield value
        for each in value.values() if isinstance(value, dict) else value:
            if type(each) in (dict, list):
                yield from _descent(each)


def _filtered(text: str) -> Step:
    found = _FILTER.fullmatch(text)
    if found is None:
        raise BadPath(text)
    left = compile_path(found["left"])
    if found["by"] is None:
        return lambda value: (each for each in _all(value) if left(each))
    compared, right = _COMPARED[found["by"]], _literal(found["right"])

    def holds(each: Any) -> bool:
        values = left(each)
        try:
            return bool(values) and compared(values[0], right)
        except TypeError:
            return False

    return lambda value: (each for each in _all(value) if holds(each))


def _literal(text: str) -> Any:
    if text[:1] in "'\"" and text[-1:] == text[:1] and len(text) > 1:
        return text[1:-1]
    if text in ("true", "false"):
        return text == "true"
    try:
        return float(text)
    except ValueError:
        raise BadPath(text) from None
