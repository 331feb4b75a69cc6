"""Structural decoding: checks an object against its kind's schema and prunes it.

This is decoding, not validation: the results match kube-apiserver's decoder. Unknown fields are
pruned and listed, nulls and zeros that Go omits are unset, times and quantities are canonicalized
and schema defaults are applied. An object that decodes may still be invalid.
"""

from collections.abc import Iterable
from functools import cache
from typing import Any, NamedTuple

from kube_actors.api import errors
from kube_actors.api.data import definitions, zeros
from kube_actors.api.kinds import Kind, Object
from kube_actors.api.schema.compiler import Compiler
from kube_actors.api.schema.custom import compiled
from kube_actors.api.schema.scalars import FieldPath, Node, Report

_ROOT = FieldPath()


class Structure(NamedTuple):
    """The result of decoding an object against its schema.

    ``obj`` is the pruned and defaulted object. ``unknown`` holds the paths of its first 100 unknown
    fields, and ``errors`` the first decoding error, if any.
    """

    obj: Object
    unknown: list[str]
    errors: list[str]


@cache
def _builtin() -> Compiler:
    return Compiler(definitions(), zeros())


def _node(kind: Kind) -> Node:
    if kind.definition is not None:
        return compiled(kind.definition, _builtin())
    return _builtin().named(kind.schema)


def validate_structure(kind: Kind, obj: Any, *, strict: bool | str = "Warn") -> Structure:
    """Check, prune and default ``obj`` in one pass; ``obj`` itself is not changed.

    ``strict`` is the request's fieldValidation; with ``"Ignore"`` (or False), unknown fields are
    not listed. Nothing is raised: pass the result to ``decoding_error``.
    """
    return _checked(_node(kind), obj, strict)


def validate_definition(name: str, obj: Any, *, strict: bool | str = "Warn") -> Structure:
    """Check, prune and default an object of a built-in type that is not a resource.

    ``name`` is the name of its schema, such as that of ``DeleteOptions``. Otherwise this is like
    ``validate_structure``.
    """
    return _checked(_builtin().named(name), obj, strict)


def _checked(node: Node, obj: Any, strict: bool | str) -> Structure:
    if node.clean(obj):
        return Structure(obj, [], [])
    report = Report()
    result = node.walk(obj, _ROOT, report)
    unknown = [] if strict is False or strict == "Ignore" else report.unknown
    return Structure(result, unknown, report.errors)


def _unhandled(kind: Kind, why: str) -> errors.StatusError:
    return errors.bad_request(
        f'{kind.kind} in version "{kind.version}" cannot be handled as a {kind.kind}: {why}'
    )


def decoding_error(kind: Kind, found: Structure) -> errors.StatusError | None:
    """Return a 400 for the first decoding error, as Go's decoder does, or None."""
    return _unhandled(kind, found.errors[0]) if found.errors else None


def strict_error(kind: Kind, texts: Iterable[str]) -> errors.StatusError:
    """Return the 400 for ``texts`` on unknown or duplicate fields, under strict decoding."""
    return _unhandled(kind, "strict decoding error: " + ", ".join(texts))
