"""Finds a ``Model`` class (a plain state machine) by its built-in name or in a file."""

from typing import Final

from kube_actors.consensus import SHIPPED, LabError, Node, load_from_file
from kube_actors.lab.models.model import Model
from kube_actors.lab.models.two_phase_commit import CommitsOnMajority, TwoPhaseCommit

MODELS: Final[dict[str, type[Model]]] = {
    "two-phase-commit": TwoPhaseCommit,
    "two-phase-commit/commits-on-majority": CommitsOnMajority,
}
"""The built-in models; a name with a slash is a mutant."""


def find_model(source: str | type[Node] | type[Model]) -> str | type[Node] | type[Model]:
    """Resolve ``source`` to a class, if it names a built-in model or ``file.py:Class``.

    A class, or the name of a built-in protocol, is returned unchanged.

    Raises:
        LabError: The name is unknown, or the file cannot be run or lacks the class.
    """
    if not isinstance(source, str) or source in SHIPPED:
        return source
    if source in MODELS:
        return MODELS[source]
    path, _, name = source.rpartition(":")
    if not path:
        known = ", ".join([*SHIPPED, *MODELS])
        raise LabError(f"unknown protocol or model {source!r}; use file.py:Class or {known}")
    loaded = load_from_file(path, name)
    if isinstance(loaded, type) and issubclass(loaded, Node | Model):
        return loaded
    raise LabError(f"{path} has no subclass of kube_actors.lab.Node or Model named {name!r}")
