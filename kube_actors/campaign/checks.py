"""The user's assertions on a cluster's objects: manifests with wildcards, jsonpath, CEL, Python."""

import inspect
import runpy
import traceback
from collections.abc import Callable, Iterator, Mapping, Sequence
from fnmatch import fnmatchcase
from itertools import chain
from pathlib import Path
from typing import Any

from kube_actors._base.callbacks import plain_result
from kube_actors.api import Object
from kube_actors.api.cel import DYN, CelError, Environment, Variable
from kube_actors.api.manifest import MANIFEST_SUFFIXES
from kube_actors.campaign.vocabulary import Objects, pattern_problem, resource_problem
from kube_actors.client import parse_condition
from kube_actors.serialization import (
    Document,
    InputError,
    has_suffix,
    list_files,
    parse_documents,
    read_documents,
    shown,
)

Check = Callable[[Mapping[str, list[Object]]], object]
"""A user's check of all objects by resource, as in ``objects["pods"]``.

It fails by raising AssertionError or by returning a false value other than None.
"""

_SUFFIXES = (*MANIFEST_SUFFIXES, ".py")


class UnknownName(AssertionError):
    """A check names a kind, resource or field that the cluster does not have, at least not yet."""


class _Objects(dict[str, list[Object]]):
    """The cluster's objects by resource name, such as ``pods``, as a user's check sees them.

    Looking up a resource without objects returns an empty list, and adds its name to ``absent``.
    """

    cel_type = "map"

    def __init__(self, objects: Objects) -> None:
        super().__init__(objects)
        self.absent: dict[str, None] = {}

    def __missing__(self, resource: str) -> list[Object]:
        self.absent[resource] = None
        return []

    def problem(self) -> str:
        for resource in self.absent:
            if problem := resource_problem(resource, self):
                return problem
        return ""


def read_checks(given: Any) -> tuple[Check, ...]:
    """Load the user's assertions on a cluster's objects.

    ``given`` is a function, a Python file that defines ``check``, YAML (a file, text or data), a
    directory of such files, or a sequence of these.

    A YAML document is either ``{cel: EXPRESSION}`` over the variable ``objects``, or a partial
    manifest whose strings may contain the wildcard ``*``. At least one object must match the
    manifest, or exactly ``count`` objects if that key is given. The key ``for`` adds a condition in
    the syntax of ``kubectl wait``.

    Raises ValueError, naming file and line; also for a file or text that holds no check.
    """
    if callable(given):
        return (_require_plain_function(given),)
    if isinstance(given, str) and given.strip() and "\n" not in given:
        given = Path(given) if has_suffix(given, _SUFFIXES) or ":" not in given else given
    if isinstance(given, Path):
        return tuple(
            check for file in list_files(given, _SUFFIXES) for check in _read_check_file(file)
        )
    if isinstance(given, str):
        return _parse_checks(parse_documents(given), "")
    if isinstance(given, Sequence) and not isinstance(given, bytes):
        return tuple(check for source in given for check in read_checks(source))
    return (_parse_check(Document(given, "", 0, "")),)


def check_failure(checks: Sequence[Check], found: Objects, *, skip_unknown: bool = False) -> str:
    """Run the user's checks on the objects ``found``; return the first failure message, or "".

    A missing field is a failure. ``skip_unknown`` ignores checks that name an unknown kind,
    resource or field.
    """
    objects = _Objects(found)
    for check in checks:
        name = getattr(check, "__name__", "a check")
        try:
            if (result := plain_result(name, check(objects))) is not None and not result:
                return f"{name} is false"
        except UnknownName as error:
            if not skip_unknown:
                return str(error)
        except AssertionError as error:
            return str(error) or f"{name} fails"
        except Exception as error:
            return f"{name} raises {error!r}"
    return ""


def find_unknown_name(checks: Sequence[Check], found: Objects) -> str:
    """Describe the first unknown kind, resource or field that a check names, or return ""."""
    objects = _Objects(found)
    for check in checks:
        try:
            check(objects)
        except UnknownName as error:
            return str(error)
        except Exception:
            pass  # ``check_failure`` reports other errors.
        if problem := objects.problem():
            return f"{getattr(check, '__name__', 'a check')}: {problem}"
    return ""


def _require_plain_function(check: Check) -> Check:
    lazy = (inspect.iscoroutinefunction, inspect.isgeneratorfunction, inspect.isasyncgenfunction)
    if any(is_lazy(check) for is_lazy in lazy):
        raise ValueError("a check must be a plain function: with async or yield it would never run")
    return check


def _read_check_file(path: Path) -> tuple[Check, ...]:
    """Load the checks of a manifest file, or run a Python file and take its function ``check``."""
    if not has_suffix(path, [".py"]):
        return _parse_checks(read_documents(path), path)
    try:
        check = runpy.run_path(str(path)).get("check")
        if callable(check):
            return (_require_plain_function(check),)
    except SyntaxError as error:
        raise InputError(path, f"SyntaxError: {error.msg}", error.lineno or 0) from None
    except (Exception, SystemExit) as error:
        frames = traceback.extract_tb(error.__traceback__)
        line = next((frame.lineno for frame in reversed(frames) if frame.filename == str(path)), 0)
        raise InputError(path, f"{type(error).__name__}: {error}", line or 0) from None
    raise ValueError(f"{path} has no function check(objects)")


def _parse_checks(documents: list[Document], source: str | Path) -> tuple[Check, ...]:
    checks = tuple(_parse_check(document) for document in documents if document.value is not None)
    if checks:
        return checks
    raise InputError(source, "the input contains no check, so it could never fail")


def _parse_check(document: Document) -> Check:
    """Compile one YAML document, a CEL expression or a partial manifest, to a check function."""
    spec = document.value
    if isinstance(spec, dict) and set(spec) == {"cel"}:
        return _compile_cel_check(document)
    if not isinstance(spec, dict) or not isinstance(spec.get("kind"), str):
        raise document.error(
            f"expected a check with `cel`, or a partial manifest with `kind`; got {shown(spec)}"
        )
    pattern = dict(spec)
    count, wait = pattern.pop("count", None), pattern.pop("for", "create")
    if "count" in spec and (type(count) is not int or count < 0):
        raise document.error(f"count: expected 0 or more, got {shown(count)}", "count")
    metadata = pattern.get("metadata") or {}
    if not isinstance(metadata, dict):
        raise document.error(f"metadata: expected an object, got {shown(metadata)}", "metadata")
    if wait == "delete":
        raise document.error("for: `delete` can never match; use `count: 0` instead", "for")
    try:
        condition = parse_condition(wait)
    except (ValueError, TypeError) as error:
        raise document.error(f"for: {error}", "for") from None
    name = metadata.get("name", "*")
    identity = {"kind": pattern["kind"], "metadata": {"name": name}}

    def check(objects: Objects) -> None:
        """Assert that some object matches the partial manifest, or exactly ``count`` if given."""
        if problem := pattern_problem(pattern, objects):
            path, message = problem
            raise UnknownName(document.error(message, *path))
        failures = []
        matches = 0
        for obj in chain.from_iterable(objects.values()):
            if any(_mismatches(identity, obj, "")):
                continue
            unmet = "" if condition.holds(obj) else f"{condition.text} does not hold"
            if mismatch := next(_mismatches(pattern, obj, ""), unmet):
                failures.append(mismatch)
            else:
                matches += 1
        if count is None and not matches:
            reason = failures[0] if failures else "there is none"
            raise AssertionError(f"{spec['kind']} {name}: {reason}")
        if count is not None and matches != count:
            raise AssertionError(f"{spec['kind']} {name}: {matches} fit, not {count}")

    return check


def _compile_cel_check(document: Document) -> Check:
    """Compile ``{cel: EXPRESSION}`` to a check that fails unless the result is exactly true."""
    text = document.value["cel"]
    if not isinstance(text, str):
        raise document.error(f"cel: expected an expression as a string, got {shown(text)}")
    try:
        program = Environment({"objects": Variable(DYN)}).compile(text)
    except CelError as error:
        raise document.error(str(error), "cel") from None

    def check(objects: Objects) -> None:
        tracked_objects = _Objects(objects)
        outcome = program.evaluate({"objects": tracked_objects})
        if problem := tracked_objects.problem():
            raise UnknownName(document.error(problem, "cel"))
        if outcome.value is not True:
            raise AssertionError(f"{text.strip()}: {outcome.error or 'it is not true'}")

    return check


def _mismatches(pattern: Any, actual: Any, path: str) -> Iterator[str]:
    """Describe each way in which a value does not match a partial manifest."""
    if isinstance(pattern, dict) and isinstance(actual, dict | None):
        for name, expected in pattern.items():
            yield from _mismatches(expected, (actual or {}).get(name), f"{path}.{name}")
    elif isinstance(pattern, list) and pattern and isinstance(actual, list):
        for expected in pattern:
            if all(any(_mismatches(expected, item, path)) for item in actual):
                yield f"{path} has no {expected!r}"
    elif pattern != actual:
        is_glob = isinstance(pattern, str) and actual is not None
        if not (is_glob and fnmatchcase(str(actual), pattern)):
            yield f"{path} is {actual!r}, not {pattern!r}"
