"""Loads a protocol by name or from a file, and validates its options."""

import inspect
import os
import runpy
import traceback
from collections.abc import Iterator, Mapping
from difflib import get_close_matches
from importlib import import_module
from pathlib import Path
from typing import Any, Final
from weakref import WeakKeyDictionary

import anyio
from attrs import frozen

from kube_actors.consensus.neighbours import activate, check_imports
from kube_actors.consensus.node import LabError, Node
from kube_actors.serialization import checked_as

SHIPPED: Final = {
    "abd": "abd:Abd",
    "abd/no-write-back": "abd:NoWriteBack",
    "abd/no-recovery": "abd:NoRecovery",
    "epaxos": "epaxos:EPaxos",
    "multi-paxos": "multi_paxos:MultiPaxos",
    "multi-paxos/ignores-promises": "multi_paxos:IgnoresPromises",
    "multi-paxos/forgets-accepted": "multi_paxos:ForgetsAccepted",
    "primary-backup": "primary_backup:PrimaryBackup",
    "primary-backup/backup-reads": "primary_backup:BackupReads",
    "raft": "raft:RaftNode",
    "raft/local-reads": "raft:LocalReads",
    "raft/no-sync": "raft:NoSync",
    "viewstamped": "viewstamped:Viewstamped",
    "viewstamped/keeps-own-log": "viewstamped:KeepsOwnLog",
    "viewstamped/no-recovery": "viewstamped:SkipsRecovery",
}
"""The built-in protocols; a name with a slash is a mutant."""
USER_ERRORS: Final = (Exception, SystemExit)
"""The exceptions caught from a user's code. Its ``sys.exit()`` must not pass a search."""
_PROPERTIES: Final = ("invariants", "sometimes", "eventually")
_DIRECTORIES: Final["WeakKeyDictionary[type, str]"] = WeakKeyDictionary()
"""The directory of the file from which a class was loaded."""
_LIBRARIES: Final = (
    f"{Path(__file__).parents[1]}{os.sep}",
    f"{Path(traceback.__file__).parent}{os.sep}",
    f"{Path(anyio.__file__).parent}{os.sep}",
    "<",
)


@frozen
class Protocol:
    """A loaded consensus protocol: its ``Node`` subclass, with a value for each option."""

    node: type[Node]
    options: Mapping[str, Any]

    @property
    def name(self) -> str:
        """The name of a built-in protocol, or else of the class."""
        module = self.node.__module__.removeprefix("kube_actors.consensus.protocols.")
        path = f"{module}:{self.node.__name__}" if module != self.node.__module__ else ""
        return next((name for name, known in SHIPPED.items() if known == path), self.node.__name__)

    def validate(self, nodes: int) -> None:
        """Prepare for a run. Raises LabError if the options cannot work with this many nodes."""
        if directory := _DIRECTORIES.get(self.node):
            activate(directory)  # A handler may import too.
        if self.node.workload == "register":
            _check_functions(self.node)
        try:
            self.node.validate(tuple(range(1, nodes + 1)), self.options)
        except ValueError as error:
            raise LabError(str(error)) from error
        except USER_ERRORS as error:
            raise LabError(describe_error(error)) from error


def _check_functions(node: type[Node]) -> None:
    for name in node.functions:
        if name not in ("read", "write", "cas"):
            raise LabError(
                f"{node.__name__}.functions has {name!r}, which is not a function of a register "
                "and would never be sent; list some of read, write and cas"
            )


def _check_spelling(node: type[Node]) -> None:
    """Reject names such as ``invariant``, which would leave a check or a handler unused."""
    own = {name for base in node.__mro__ if base not in Node.__mro__ for name in vars(base)}
    unset = {name for name in dir(Node) if not name.startswith("_")} - own
    unset -= {"recovers", "validate"}  # Many protocols have their own `recover` or `validates`.
    for base in (base for base in node.__mro__ if base not in Node.__mro__):
        for name in {*vars(base).get("__static_attributes__", ())} & {*_PROPERTIES}:
            raise LabError(f"{base.__name__} sets self.{name}, but the lab reads it from the class")
        for name in sorted(vars(base).keys() - dir(Node)):
            # A subclass may misspell the properties that it means to replace.
            is_list = isinstance(vars(base)[name], list | tuple)
            inherited = (each for each in _PROPERTIES if is_list or not getattr(node, each, ()))
            candidates = unset.union(inherited) - vars(base).keys()
            # INVARIANTS is a mistake only if no list has the right name.
            is_unset = name.lower() in _PROPERTIES and not getattr(node, name.lower(), ())
            meant = get_close_matches(name.lower() if is_unset else name, candidates, 1, 0.9)
            if meant and not name.startswith("_"):
                raise LabError(
                    f"{node.__name__}.{name} means nothing to the lab; did you mean {meant[0]}? "
                    f"If not, rename it, as to _{name}"
                )


def describe_error(error: BaseException) -> str:
    """Describe an exception with the innermost line of the user's code that led to it."""
    if isinstance(error, SyntaxError):
        return f"{error.filename}:{error.lineno}: {type(error).__name__}: {error.msg}"
    frames = traceback.extract_tb(error.__traceback__)
    user_frames = [frame for frame in frames if not frame.filename.startswith(_LIBRARIES)]
    innermost = (user_frames or frames)[-1]
    return f"{innermost.filename}:{innermost.lineno}: {type(error).__name__}: {error}"


def locate(function: Any) -> str:
    """Name a function or a method with the file and line of its definition."""
    code = getattr(function, "__code__", None)
    if code is None:
        return repr(function)
    return f"{code.co_filename}:{code.co_firstlineno}: {function.__qualname__}"


@checked_as(LabError)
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
    for name in (name for name in vars(Node) if name.startswith("on_") or name == "status"):
        handler = getattr(node, name, None)
        if inspect.iscoroutinefunction(handler) or inspect.isgeneratorfunction(handler):
            raise LabError(
                f"{node.__name__}.{name} would never run: write it with `def`, without await or "
                "yield, and put what it does into `out`"
            )
    for name in (*_PROPERTIES, "functions", "excluded_faults"):
        if isinstance(getattr(node, name, ()), Iterator):
            raise LabError(f"{node.__name__}.{name} can be read only once: make it a list")
    _check_spelling(node)
    for name, value in (options or {}).items():
        if name not in node.defaults:
            known = ", ".join(node.defaults) or "none"
            raise LabError(f"unknown option {name!r}; the options of {node.__name__}: {known}")
        kind = type(node.defaults[name])
        if type(value) is not kind and (type(value), kind) != (int, float):
            raise LabError(f"option {name}: expected {kind.__name__}, got {value!r}")
    return Protocol(node, {**node.defaults, **(options or {})})


def _find(source: str) -> type[Node]:
    """Import a built-in protocol, or run the file of ``file.py:Class``. Raises LabError."""
    path, _, name = SHIPPED.get(source, source).rpartition(":")
    if source in SHIPPED:
        node_class = getattr(import_module(f"kube_actors.consensus.protocols.{path}"), name)
    elif not path:
        raise LabError(f"unknown protocol {source!r}; use file.py:Class or {', '.join(SHIPPED)}")
    else:
        node_class = load_from_file(path, name)
    if isinstance(node_class, type) and issubclass(node_class, Node):
        return node_class
    raise LabError(f"{path} has no subclass of kube_actors.lab.Node named {name!r}")


def load_from_file(path: str, name: str) -> Any:
    """Run a user's file, and return what it defines as ``name``, or None. Raises LabError.

    The file can import its neighbours.
    """
    if not Path(path).is_file():
        raise LabError(f"{path}: no such file")
    directory = str(Path(path).resolve().parent)
    activate(directory)
    try:
        loaded = runpy.run_path(path).get(name)
    except USER_ERRORS as error:
        raise LabError(describe_error(error)) from error
    if path.endswith(".py"):
        check_imports(Path(path).resolve())
    if isinstance(loaded, type):
        _DIRECTORIES[loaded] = directory
    return loaded
