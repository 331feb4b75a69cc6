"""Chooses the client workload (register, lock, queue, …) from a client file and ``--model``."""

from collections.abc import Collection, Iterator
from functools import cache
from typing import Final

from kube_actors.checkers.consistency import LEVELS
from kube_actors.consensus import LabError
from kube_actors.workloads import WORKLOADS, Workload, load_class

SET_SIGNATURES: Final = ("write(value)", "read()")
SIGNATURES: Final = {
    "register": ("get(key)", "put(key, value)"),
    "list-append": ("transact(steps)",),
    "lock": ("acquire(key, token)", "release(key, token)"),
    "queue": ("enqueue(value)", "dequeue()"),
    "unique-ids": ("generate()",),
}
"""The functions that a client file must define for each workload."""
_SYNONYMS: Final = {"cas-register": "register"}
"""Maps a model's name in ``sim check`` to its name here."""
CLIENT_MODELS: Final = (*SIGNATURES, *_SYNONYMS, *(f"list-append/{level}" for level in LEVELS))


def is_class(model: str) -> bool:
    """Check whether a model is a user's own, written as ``file.py:Class``."""
    return ":" in model


def defined_workloads(functions: Collection[str]) -> list[str]:
    """Return the client workloads (lock, queue, …) that a client file has all functions for."""
    return [name for name in SIGNATURES if not _missing(SIGNATURES[name], functions)]


def choose_workload(functions: Collection[str], model: str) -> str:
    """Choose the kind of operations for a client file, such as ``register`` or ``lock``.

    Returns its name for ``--model``, or "" for plain ``write`` and ``read`` functions. A file that
    defines ``write`` and ``read`` runs another kind of operations only if ``model`` names that
    kind, since its other functions may be mere helpers. If the file lacks the functions for
    ``model``, the model applies to the history that the pods log.

    Raises:
        ValueError: The functions fit no workload or several, or not the model.
    """
    if is_class(model):
        return model
    model, defined = _SYNONYMS.get(model, model), defined_workloads(functions)
    family = model.partition("/")[0]
    if family in defined:
        return model
    if not _missing(SET_SIGNATURES, functions):
        return ""
    if family in SIGNATURES:
        missing = " and ".join(_missing(SIGNATURES[family], functions))
        raise ValueError(f"for --model {model}, the file must define {missing}")
    if model and defined:
        raise ValueError(
            f"the client file's functions fit --model {' or '.join(defined)}, not {model}"
        )
    if len(defined) > 1:
        raise ValueError(
            "the client file has the functions of several workloads: "
            f"choose --model {' or '.join(defined)}"
        )
    # ``write`` and ``read`` may come from a library, so they are checked when the file is loaded.
    if not defined and {"write", "read"}.isdisjoint(functions):
        for text in _incomplete(functions):
            raise ValueError(text)
    return next(iter(defined), "")


def _name(signature: str) -> str:
    return signature.partition("(")[0]


def _missing(signatures: Collection[str], functions: Collection[str]) -> list[str]:
    return [each for each in signatures if _name(each) not in functions]


def _incomplete(functions: Collection[str]) -> Iterator[str]:
    for signatures in SIGNATURES.values():
        missing = _missing(signatures, functions)
        if present := [each for each in signatures if each not in missing]:
            yield f"the file defines {present[0]}, so it must define {missing[0]} too"


@cache
def _user_class(source: str) -> type[Workload]:
    try:
        found = load_class(source)
    except LabError as error:
        raise ValueError(f"--model: {error}") from None
    if not (isinstance(found, type) and issubclass(found, Workload)):
        raise ValueError(f"--model: {source} is not a subclass of kube_actors.lab.Workload")
    if found.check is Workload.check:
        raise ValueError(f"--model: {source} must define check")
    return found


def checker_class(model: str) -> type[Workload]:
    """Return the class that checks operation histories for a ``--model``. Raises ValueError."""
    return _user_class(model) if is_class(model) else WORKLOADS[model]


def generator_class(model: str, functions: Collection[str]) -> type[Workload]:
    """Return the ``Workload`` class that generates the client operations. Raises ValueError.

    For a user's class without ``generate``, this is the built-in workload whose functions the
    client file defines.
    """
    found = checker_class(model)
    if found.generate is not Workload.generate:
        return found
    if len(defined := defined_workloads(functions)) != 1:
        raise ValueError(
            f"--model: {model} must define generate, unless the client file has the functions of "
            f"exactly one of {', '.join(SIGNATURES)}"
        )
    return WORKLOADS[defined[0]]
