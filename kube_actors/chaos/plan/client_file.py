"""Reads the ``--client`` file, whose Python functions access the system under test."""

import ast
import os
import sys
import traceback
from collections.abc import Collection, Iterable, Iterator
from contextlib import suppress
from difflib import get_close_matches
from pathlib import Path
from typing import Any, Final

from kube_actors.chaos.plan.plan import ClientFile, Functions
from kube_actors.chaos.plan.workloads import (
    CLIENT_MODELS,
    checker_class,
    choose_workload,
    generator_class,
    is_class,
)
from kube_actors.checkers.linearizability import MODELS
from kube_actors.serialization import Malformed, in_unit

_WAITS: Final = {"SETTLE": "settle_s", "WATCH": "watch_s"}
_OPTIONAL_FUNCTIONS: Final = ("connect", "setup", "read_member")
_WAIT_S_MAX: Final = 86_400
_FROM_LIBRARIES: Final[Functions] = {"write": ("value",), "read": (), "cas": ("key", "old", "new")}
"""The client functions that may be imported from a library.

Other names, such as ``get``, are so common that an import does not show a client function.
"""


def read_client(path: Path) -> ClientFile:
    """Validate a ``--client`` file without running it, and read its settings.

    Raises ValueError or OSError.
    """
    source = path.read_bytes()
    try:
        module = ast.parse(source, str(path))
    except (SyntaxError, ValueError) as error:
        lines = "".join(traceback.format_exception_only(error)).rstrip()
        raise ValueError(f"--client: {path} is not valid Python:\n{lines}") from None
    waits: dict[str, Any] = {}
    settings: dict[str, object] = dict.fromkeys(_WAITS)
    for node in module.body:
        match node:
            case ast.Assign([ast.Name(name)], value) | ast.AnnAssign(ast.Name(name), _, value):
                if name in _WAITS:
                    waits[_WAITS[name]] = _wait_s(value, f"{path}:{node.lineno}: {name}")
                    settings[name] = getattr(value, "value", None)
    functions = _functions(module, (path.absolute(),))
    _check_spelling(module, functions, path)
    interpreter = _interpreter(source, path)
    return ClientFile(path.absolute(), interpreter, settings=settings, functions=functions, **waits)


def _check_spelling(module: ast.Module, defined: Collection[str], path: Path) -> None:
    """Raise ValueError for a name that nothing uses, and that resembles an absent optional name."""
    names = [node for node in ast.walk(module) if isinstance(node, ast.Name)]
    used = {node.id for node in names if isinstance(node.ctx, ast.Load)}
    variables = {node.id for node in names} - used
    for name in defined:
        optional = _WAITS if name in variables else _OPTIONAL_FUNCTIONS
        absent = {each.lower(): each for each in optional if each not in defined}
        is_unused = name not in used and not name.startswith("_")
        if is_unused and (meant := get_close_matches(name.lower(), absent, 1, 0.85)):
            raise ValueError(
                f"--client: {path}: nothing uses {name}; did you mean {absent[meant[0]]}? "
                f"If not, rename it, as to _{name}"
            )


def check_model(model: str, client: ClientFile | None) -> None:
    """Raise ValueError unless ``model`` is a known ``--model`` that the client file can test."""
    known = [*MODELS, *(name for name in CLIENT_MODELS if name not in MODELS)]
    if model and model not in known and not is_class(model):
        names = ", ".join(known)
        raise ValueError(f"--model: unknown model {model!r}; choose from {names}, or file.py:Class")
    if is_class(model):
        checker_class(model)
    if client is None:
        return
    try:
        workload = choose_workload(client.functions, model)
    except ValueError as error:
        raise ValueError(f"--client: {client.path}: {error}") from None
    if workload:
        generator_class(workload, client.functions)


def _functions(module: ast.Module, paths: tuple[Path, ...]) -> Functions:
    """Return the functions that a module defines, or imports from the user's own modules.

    ``paths`` is the chain of imports that leads from the client file to this module.
    """
    found: dict[str, tuple[str, ...]] = {}
    for node in _top_level(module.body):
        match node:
            case ast.FunctionDef(name, parameters) | ast.AsyncFunctionDef(name, parameters):
                found[name] = _names(parameters)
            case ast.Assign(value=value) | ast.AnnAssign(value=ast.expr() as value):
                targets = node.targets if isinstance(node, ast.Assign) else [node.target]
                names = (n for target in targets for n in ast.walk(target))
                own = _names(value.args) if isinstance(value, ast.Lambda) else ()
                own = found.get(value.id, own) if isinstance(value, ast.Name) else own
                found |= {each.id: own for each in names if isinstance(each, ast.Name)}
            case ast.ImportFrom(source, aliases, level):
                base = paths[-1].parents[level - 1] if 0 < level <= len(paths[-1].parents) else None
                neighbour = _parse_neighbour(source or "", base or paths[0].parent)
                theirs: Functions = _FROM_LIBRARIES
                if neighbour:
                    path, parsed = neighbour
                    theirs = {} if path in paths else _functions(parsed, (*paths, path))
                for alias in aliases:
                    if alias.name == "*" and neighbour:
                        found |= theirs
                    elif alias.name in theirs or alias.asname in _FROM_LIBRARIES:
                        found[alias.asname or alias.name] = theirs.get(alias.name, ())
    return found


def _top_level(statements: Iterable[ast.AST]) -> Iterator[ast.AST]:
    """Yield a module's statements, also those within ``if``, ``try`` and ``with``."""
    for node in statements:
        yield node
        if isinstance(node, ast.If | ast.Try | ast.ExceptHandler | ast.With):
            yield from _top_level(ast.iter_child_nodes(node))


def _names(parameters: ast.arguments) -> tuple[str, ...]:
    return tuple(each.arg for each in (*parameters.posonlyargs, *parameters.args))


def _parse_neighbour(name: str, directory: Path) -> tuple[Path, ast.Module] | None:
    base = directory.joinpath(*name.split("."))
    for path in (base / "__init__.py", Path(f"{base}.py")):
        with suppress(OSError, SyntaxError, ValueError):
            return path, ast.parse(path.read_bytes())
    return None


def _wait_s(value: ast.expr | None, where: str) -> float:
    with suppress(Malformed):
        wait_s = in_unit(value.value, "s") if isinstance(value, ast.Constant) else None
        if isinstance(wait_s, int | float) and 0 <= wait_s <= _WAIT_S_MAX:
            return float(wait_s)
    raise ValueError(f'{where}: expected a constant duration from 0s to 24h, such as "30s"')


def _interpreter(source: bytes, path: Path) -> str:
    """Return the interpreter that the file's ``#!`` line names by path, or else this Python."""
    first = os.fsdecode(source.partition(b"\n")[0])
    words = first[2:].split() if first.startswith("#!") else []
    if not words or Path(words[0]).name == "env":
        return sys.executable
    program = path.absolute().parent / words[0]
    if not (program.is_file() and os.access(program, os.X_OK)):
        raise ValueError(
            f"{path}:1: there is no interpreter {words[0]}; correct or remove the #! line"
        )
    return str(program)
