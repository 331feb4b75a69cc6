"""Loads a protocol by name or from a file, and validates its options."""

import runpy
import traceback
from collections.abc import Mapping
from importlib import import_module
from pathlib import Path
from typing import Any, Final

from attrs import frozen

from kube_actors.lab.node import LabError, Node

SHIPPED: Final = {
    "abd": "abd:Abd",
    "abd/no-write-back": "abd:NoWriteBack",
    "abd/no-recovery": "abd:NoRecovery",
    "multi-paxos": "multi_paxos:MultiPaxos",
    "multi-paxos/ignores-promises": "multi_paxos:IgnoresPromises",
    "primary-backup": "primary_backup:PrimaryBackup",
    "raft": "raft:RaftNode",
    "raft/local-reads": "raft:LocalReads",
    "viewstamped": "viewstamped:Viewstamped",
    "viewstamped/keeps-own-log": "viewstamped:KeepsOwnLog",
}
"""The built-in protocols; a name with a slash is a mutant."""


@frozen
class Protocol:
    """A node class with a value for each of its options."""

    node: type[Node]
    options: Mapping[str, Any]


def describe_error(error: Exception) -> str:
    """Describe an exception with the file and line that raised it."""
    frame = traceback.extract_tb(error.__traceback__)[-1]
    where = error if isinstance(error, SyntaxError) else frame
    return f"{where.filename}:{where.lineno}: {type(error).__name__}: {error}"


def load_protocol(source: str | type[Node], options: Mapping[str, Any] | None = None) -> Protocol:
    """Load a protocol.

    Args:
        source: A built-in name, ``file.py:Class``, or the class itself.
        options: Values that replace the class's ``defaults``.

    Returns:
        The class with all its options.

    Raises:
        LabError: The protocol cannot be loaded, or an option is unknown or of the wrong type.
    """
    node = _find(source) if isinstance(source, str) else source
    for name, value in (options or {}).items():
        if name not in node.defaults:
            known = ", ".join(node.defaults) or "none"
            raise LabError(f"unknown option {name!r}; the options of {node.__name__}: {known}")
        kind = type(node.defaults[name])
        if type(value) is not kind and (type(value), kind) != (int, float):
            raise LabError(f"option {name}: expected {kind.__name__}, got {value!r}")
    return Protocol(node, {**node.defaults, **(options or {})})


def _find(source: str) -> type[Node]:
    path, _, name = SHIPPED.get(source, source).rpartition(":")
    if source in SHIPPED:
        found = getattr(import_module(f"kube_actors.lab.protocols.{path}"), name)
    elif not path:
        raise LabError(f"unknown protocol {source!r}; use file.py:Class or {', '.join(SHIPPED)}")
    elif not Path(path).is_file():
        raise LabError(f"{path}: no such file")
    else:
        try:
            found = runpy.run_path(path).get(name)
        except Exception as error:
            raise LabError(describe_error(error)) from error
    if isinstance(found, type) and issubclass(found, Node):
        return found
    raise LabError(f"{path} has no subclass of kube_actors.lab.Node named {name!r}")
