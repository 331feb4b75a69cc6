"""The steps of an operator's user, as they are given in options and in scenario files."""

import os
import re
from collections.abc import Awaitable, Callable, Iterable, Sequence
from contextlib import suppress
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from attrs import evolve, field, frozen

from kube_actors.api import Object, Propagation, StatusError
from kube_actors.api.patches import merge_patch
from kube_actors.client import Client, objects_of, parse_condition, split_target
from kube_actors.serialization import Document, InputError, parse_duration, read_documents, shown

SCENARIO_FORMAT = 3
_FIELDS = {1: ("format", "steps"), 2: ("format", "date", "steps"), 3: ("format", "date", "steps")}
_YEARS = range(2000, 2100)
"""The years that a step's date may be in; a test's certificates are valid only in these years."""
_DELETE = re.compile(r"delete (\S+/\S+)(?: -n (\S+))?")
_CASCADE = re.compile(r" --cascade[= ](background|foreground|orphan)(?= |$)")
_PROPAGATIONS: dict[str, Propagation] = {"foreground": "Foreground", "orphan": "Orphan"}
_WAIT_FOR = re.compile(
    r"wait (\S+/\S+|\S+\]) (?!-n )(?:--for[= ])?(?:condition=)?(.+?)(?: -n (\S+))?"
)
_WAIT_MAX_S = 7 * 86400


@frozen
class Step:
    """An action of the operator's user: apply or patch objects, delete one, wait or call ``done``.

    ``deleted`` is (kind, name, namespace), and ``awaited`` is (KIND/NAME, condition, namespace).
    ``propagation`` says what a deletion does with the object's dependents.
    After a step marked ``unsatisfiable``, the operator is allowed to keep retrying.
    ``patched`` holds merge patches, each with its object's kind and name. In the name of an object
    that is patched, deleted or awaited, ``*`` stands for a generated part. ``date_s`` is the Unix
    time at which the step's scenario was recorded. A step that ``restarts`` kills the operator.
    On skipped time, the clock jumps by at least ``stride_s`` during ``wait_s``.
    """

    text: str
    applied: Sequence[Object] = ()
    deleted: tuple[str, str, str | None] | None = None
    done: Callable[[Client], Awaitable[object]] | None = None
    unsatisfiable: bool = False
    wait_s: float = 0.0
    awaited: tuple[str, str, str | None] | None = None
    patched: Sequence[Object] = field(default=(), kw_only=True)
    subresource: str = field(default="", kw_only=True)
    date_s: float | None = field(default=None, kw_only=True)
    restarts: bool = field(default=False, kw_only=True)
    stride_s: float = field(default=0.0, kw_only=True, repr=False)
    propagation: Propagation = field(default="Background", kw_only=True)


def parse_steps(values: Iterable[Any]) -> list[Step]:
    """Convert each value to a step, and the path of a scenario file to all of its steps."""
    steps = []
    for value in values:
        document = _scenario_document(value)
        steps += _read_scenario(document) if document else [_parse_step(value)]
    return steps


def parse_entry(entry: Any) -> Step:
    """Convert an item of a scenario file's ``steps``. Raises ValueError or StatusError."""
    if isinstance(entry, dict) and set(entry) in ({"delete"}, {"wait"}):
        ((verb, words),) = entry.items()
        entry = f"{verb} {words}" if isinstance(words, str | int | float) else entry
    if isinstance(entry, str) and entry.split()[:1] in (["delete"], ["wait"]) and " " in entry:
        step = _parse_step(" ".join(entry.split()))
        if step.awaited:
            parse_condition(step.awaited[1])
        return step
    keys = set(entry) if isinstance(entry, dict) else set()
    if keys not in ({"apply"}, {"patch"}, {"patch", "subresource"}):
        raise ValueError(
            "expected `apply: OBJECTS`, `patch: OBJECT`, `delete KIND/NAME` or `wait …`, "
            f"not {shown(entry)}"
        )
    given = entry.get("apply", entry.get("patch"))
    objects = given if isinstance(given, list) else [given]
    if not objects or not all(isinstance(obj, dict) for obj in objects):
        raise ValueError(f"expected objects with apiVersion, kind and metadata, not {shown(given)}")
    step = apply_step(objects)
    if "apply" in keys:
        return step
    if not all((obj.get("metadata") or {}).get("name") for obj in step.applied):
        raise ValueError("a patch needs metadata.name")
    text = f"patch {_names(step.applied)}"
    return Step(text, patched=step.applied, subresource=str(entry.get("subresource") or ""))


def _scenario_document(value: Any) -> Document | None:
    """Read a scenario file. Returns None for anything else, such as a manifest."""
    if not (isinstance(value, str | Path) and os.path.isfile(value)):
        return None
    documents = []
    with suppress(InputError):  # The reader of manifests reports it.
        documents = [each for each in read_documents(Path(value)) if each.value is not None]
    first = documents[0].value if documents else None
    if not isinstance(first, dict) or "kind" in first or not first.keys() & {"format", "steps"}:
        return None
    if documents[1:]:
        raise documents[1].error(
            "a scenario file has only one YAML document: move this content into `steps`"
        )
    return documents[0]


def _read_scenario(document: Document) -> list[Step]:
    fields = document.value
    version = fields.get("format", SCENARIO_FORMAT)
    if version not in tuple(_FIELDS):
        problem = f"this version reads formats up to {SCENARIO_FORMAT}, not {shown(version)}"
        raise document.error(problem, "format")
    if "date" in fields and "date" not in _FIELDS[version]:
        raise document.error("`date` needs `format: 2`", "date")
    for key in fields.keys() - set(_FIELDS[version]):
        expected = " or ".join(f"`{name}`" for name in _FIELDS[version])
        raise document.error(f"expected {expected}, not {shown(key)}", key)
    date_s = _read_date(document) if "date" in fields else None
    if not (isinstance(fields.get("steps"), list) and fields["steps"]):
        raise document.error("steps: expected a list with at least one step", "steps")
    steps = []
    for index, entry in enumerate(fields["steps"]):
        try:
            steps.append(evolve(parse_entry(entry), date_s=date_s))
        except (ValueError, StatusError) as error:
            raise document.error(str(error), "steps", index) from None
        if version < 3 and steps[-1].propagation != "Background":
            raise document.error("`--cascade` needs `format: 3`", "steps", index)
    return steps


def _read_date(document: Document) -> float:
    """Return a scenario's date as Unix time. Without a zone, it is in UTC."""
    value = document.value["date"]
    with suppress(ValueError):
        date = datetime.fromisoformat(str(value))
        if date.year in _YEARS:
            return date.replace(tzinfo=date.tzinfo or UTC).timestamp()
    problem = f"expected a time of this century, such as 2026-03-01T12:00:00Z, not {shown(value)}"
    raise document.error(f"date: {problem}", "date")


def _parse_step(value: Any) -> Step:
    """Convert a function, a ``delete`` or ``wait`` command, or else a manifest, to a test step."""
    if isinstance(value, Step):
        return value
    if isinstance(value, dict) and set(value) in ({"delete"}, {"wait"}):
        return parse_entry(value)
    if callable(value):
        return Step(getattr(value, "__name__", "a function"), done=value)
    if isinstance(value, str) and value.startswith("delete "):
        return _delete_step(value)
    if isinstance(value, str) and value.partition(" ")[0] == "wait" and not Path(value).exists():
        return _wait_step(" ".join(value.split()))
    return apply_step(value)


def _delete_step(text: str) -> Step:
    if match := _DELETE.fullmatch(_CASCADE.sub("", text, 1)):
        kind, namespace, name, labels = split_target(match[1])
        if name and not labels:
            propagation = _PROPAGATIONS.get("".join(_CASCADE.findall(text)), "Background")
            return Step(text, deleted=(kind, name, namespace or match[2]), propagation=propagation)
    raise ValueError(
        f"expected 'delete KIND/NAME [-n NAMESPACE] [--cascade=foreground|orphan]', not {text!r}"
    )


def _wait_step(text: str) -> Step:
    """Parse ``wait KIND/NAME CONDITION`` or ``wait DURATION``; a bare number is in seconds."""
    if match := _WAIT_FOR.fullmatch(text):
        return Step(text, awaited=(match[1], match[2], match[3]))
    duration = text.removeprefix("wait ")
    with suppress(ValueError):
        wait_s = float(duration) if duration[-1].isdigit() else parse_duration(duration)
        if 0 < wait_s <= _WAIT_MAX_S:
            return Step(text, wait_s=wait_s)
    raise ValueError(
        "expected 'wait DURATION', such as 90s or 2h and at most 168h, "
        f"or 'wait KIND/NAME CONDITION [-n NAMESPACE]', not {text!r}"
    )


def apply_step(value: Any) -> Step:
    """Return the step that applies a manifest."""
    objects = objects_of(value)
    return Step(f"apply {_names(objects)}", objects)


def example_step(value: Any) -> Step:
    """Return the step that applies the user's example manifest.

    A ``generateName`` is turned into a fixed name, so that later steps can update the object.
    """

    def named(obj: Object) -> Object:
        metadata = obj.get("metadata") or {}
        if metadata.get("name") or not (prefix := metadata.get("generateName")):
            return obj
        return obj | {"metadata": metadata | {"name": f"{prefix}example"}}

    return apply_step([named(obj) for obj in objects_of(value)])


def _names(objects: Iterable[Object]) -> str:
    return ", ".join(
        f"{obj['kind'].lower()}/{(obj.get('metadata') or {}).get('name', '')}" for obj in objects
    )


def direct_steps(steps: Sequence[Step]) -> list[Step] | None:
    """Return steps that create the final version of each object, and nothing that is deleted later.

    Returns None if the steps already create everything directly, or if their effect is unknown: a
    step calls a function, orphans dependents, or patches or deletes an object that no step has
    applied.
    """
    final: dict[tuple[object, ...], tuple[int, Object]] = {}
    for index, step in enumerate(steps):
        for obj in step.applied:
            identity = _identity(obj)
            created_in = final[identity][0] if identity in final else index
            final[identity] = created_in, obj
        for patch in step.patched:
            if step.subresource or _identity(patch) not in final:
                return None
            created_in, obj = final[_identity(patch)]
            final[_identity(patch)] = created_in, merge_patch(obj, patch)
        if step.deleted:
            matches = [key for key, (_, obj) in final.items() if _is_named(obj, *step.deleted)]
            if len(matches) != 1 or step.propagation == "Orphan":
                return None
            del final[matches[0]]
        elif not (step.applied or step.patched):
            return None
    direct = []
    for index, step in enumerate(steps):
        if objects := [obj for created_in, obj in final.values() if created_in == index]:
            direct.append(Step(step.text, objects))
    unchanged = [step.applied for step in direct] == [list(step.applied) for step in steps]
    return None if unchanged else direct


def _identity(obj: Object) -> tuple[object, ...]:
    metadata = obj.get("metadata") or {}
    return obj["kind"], metadata.get("namespace"), metadata.get("name") or id(obj)


def _is_named(obj: Object, kind: str, name: str, namespace: str | None) -> bool:
    """Match an object by name and kind. ``kind`` may be plural, but not a short name."""
    own_kind, own_namespace, own_name = _identity(obj)
    stem = str(own_kind).lower().removesuffix("y")
    same_kind = re.fullmatch(rf"{re.escape(stem)}(y|e?s|ies)?(\..*)?", kind.lower())
    return bool(same_kind) and own_name == name and namespace in (None, own_namespace or namespace)
