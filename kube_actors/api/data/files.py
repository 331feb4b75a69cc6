"""Reads the structure and the prose of the built-in types, each once and only when asked."""

import gzip
from functools import cache
from importlib import resources
from typing import Any, NamedTuple

import orjson

Schema = dict[str, Any]


class Zeros(NamedTuple):
    """Of one Go struct: fields that are ``omitted`` when they are zero, structs ``always`` there.

    ``written`` are there as zeros. Any other field is a pointer, which keeps a zero that was set.
    """

    omitted: frozenset[str] = frozenset()
    always: frozenset[str] = frozenset()
    written: frozenset[str] = frozenset()


@cache
def definitions() -> dict[str, Schema]:
    """Return every definition by its full name, e.g. ``io.k8s.api.core.v1.Pod``.

    The same mapping is returned each time and must not be changed.
    """
    return _read("structure.json.gz")


@cache
def zeros() -> dict[str, Zeros]:
    """Return what Go does with fields without a value, by definition; most have such fields."""
    return {
        name: Zeros(**{kind: frozenset(fields) for kind, fields in found.items()})
        for name, found in _read("zeros.json.gz").items()
    }


def _read(name: str) -> dict[str, Any]:
    packed = resources.files(__package__).joinpath(name).read_bytes()
    loaded: dict[str, Any] = orjson.loads(gzip.decompress(packed))
    return loaded


@cache
def descriptions() -> dict[str, dict[str, str]]:
    """Return prose by definition and field ("" is the definition itself); empty if not there.

    What requests take is described under ``parameters``.

    The file is optional: ``generate.py --descriptions`` writes it, deleting it loses only prose.
    """
    file = resources.files(__package__).joinpath("descriptions.json.gz")
    if not file.is_file():
        return {}
    loaded: dict[str, dict[str, str]] = orjson.loads(gzip.decompress(file.read_bytes()))
    return loaded
