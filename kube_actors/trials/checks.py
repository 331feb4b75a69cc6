"""What is expected of a cluster's objects: manifests with wildcards, jsonpath, CEL or Python."""

import runpy
from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from fnmatch import fnmatchcase
from functools import partial
from pathlib import Path
from typing import Any

import yaml

from kube_actors.api import Object
from kube_actors.api.cel import DYN, CelError, Environment, Program, Variable
from kube_actors.client import parse_condition
from kube_actors.trials.record import State

Check = Callable[[Mapping[str, list[Object]]], object]
"""Gets all objects by resource, as in ``objects["pods"]``; raises AssertionError or is false."""


class _Objects(defaultdict[str, list[Object]]):
    cel_type = "map"


def read_checks(given: Any) -> tuple[Check, ...]:
    """Read a function, a Python file with ``check``, YAML (a file, text or data), or several.

    A document is ``{cel: EXPRESSION}`` over ``objects``, or part of an object, whose texts may have
    ``*``: some object has to have all that it says, or exactly ``count`` of them, and the condition
    in ``for``, as ``kubectl wait`` takes it. Raises ValueError and OSError.
    """
    if callable(given):
        return (given,)
    if isinstance(given, str) and ":" not in given:
        given = Path(given)
    if isinstance(given, Path) and given.suffix == ".py":
        if check := runpy.run_path(str(given)).get("check"):
            return (check,)
        raise ValueError(f"{given} has no function check(objects)")
    try:
        if isinstance(given, Path | str):
            text = given.read_text() if isinstance(given, Path) else given
            return tuple(_document(each) for each in yaml.safe_load_all(text) if each)
        if isinstance(given, Sequence):
            return tuple(check for each in given for check in read_checks(each))
        return (_document(given),)
    except (yaml.YAMLError, CelError) as error:
        raise ValueError(str(error)) from None


def failure(checks: Sequence[Check], state: State) -> str:
    """Say why the first check fails that does; a field that is not there yet is a failure."""
    objects = _Objects(list)
    for key, obj in state.items() if checks else ():
        objects[key.resource].append(obj)
    for check in checks:
        name = getattr(check, "__name__", "a check")
        try:
            if (result := check(objects)) is not None and not result:
                return f"{name} is false"
        except AssertionError as error:
            return str(error) or f"{name} fails"
        except Exception as error:
            return f"{name} raises {error!r}"
    return ""


def _document(said: Any) -> Check:
    if isinstance(said, dict) and set(said) == {"cel"}:
        text = str(said["cel"])
        return partial(_is_true, text, Environment({"objects": Variable(DYN)}).compile(text))
    if (
        not isinstance(said, dict)
        or "kind" not in said
        or not isinstance(said.get("count", 0), int)
    ):
        raise ValueError(f"say cel, or a kind with some fields and perhaps a count, not {said!r}")
    pattern = dict(said)
    condition, count = (
        parse_condition(str(pattern.pop("for", "create"))),
        pattern.pop("count", None),
    )
    name = (pattern.get("metadata") or {}).get("name", "*")
    which = {"kind": pattern["kind"], "metadata": {"name": name}}

    def check(objects: Mapping[str, list[Object]]) -> None:
        meant = [o for some in objects.values() for o in some if not any(_lacks(which, o, ""))]
        unmet = f"{condition.text} does not hold"
        lacks = [next(_lacks(pattern, o, ""), "" if condition.holds(o) else unmet) for o in meant]
        if count is None and all(lacks):
            raise AssertionError(f"{said['kind']} {name}: {next(iter(lacks), 'there is none')}")
        if count not in (None, lacks.count("")):
            raise AssertionError(f"{said['kind']} {name}: {lacks.count('')} fit, not {count}")

    return check


def _is_true(text: str, program: Program, objects: Mapping[str, list[Object]]) -> None:
    outcome = program.evaluate({"objects": objects})
    if outcome.value is not True:
        raise AssertionError(f"{text.strip()}: {outcome.error or 'it is not true'}")


def _lacks(wanted: Any, found: Any, path: str) -> Iterator[str]:
    if isinstance(wanted, dict) and isinstance(found, dict | None):
        for name, each in wanted.items():
            yield from _lacks(each, (found or {}).get(name), f"{path}.{name}")
    elif isinstance(wanted, list) and wanted and isinstance(found, list):
        for each in wanted:
            if all(any(_lacks(each, item, path)) for item in found):
                yield f"{path} has no {each!r}"
    elif wanted != found and not (
        isinstance(wanted, str) and found is not None and fnmatchcase(str(found), wanted)
    ):
        yield f"{path} is {found!r}, not {wanted!r}"
