"""The file of ``--client``: Python functions that write a value, and read all values."""

import ast
import os
import sys
import traceback
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

from kube_actors.chaos.plan.plan import ClientFile
from kube_actors.serialization import Malformed, in_unit

_WAITS: Final = {"SETTLE": "settle_s", "WATCH": "watch_s"}
_WAIT_S_MAX: Final = 86_400


def read_client(path: Path) -> ClientFile:
    """Check a client file without running it, and read its settings. Raises ValueError, OSError."""
    source = path.read_bytes()
    try:
        module = ast.parse(source, str(path))
    except (SyntaxError, ValueError) as error:
        lines = "".join(traceback.format_exception_only(error)).rstrip()
        raise ValueError(f"--client: {path} is not Python:\n{lines}") from None
    waits: dict[str, Any] = {}
    settings: dict[str, object] = dict.fromkeys(_WAITS)
    for node in module.body:
        match node:
            case ast.Assign([ast.Name(name)], value) | ast.AnnAssign(ast.Name(name), _, value):
                if name in _WAITS:
                    waits[_WAITS[name]] = _wait_s(value, f"{path}:{node.lineno}: {name}")
                    settings[name] = getattr(value, "value", None)
    return ClientFile(path.absolute(), _interpreter(source, path), settings=settings, **waits)


def _wait_s(value: ast.expr | None, where: str) -> float:
    with suppress(Malformed):
        wait_s = in_unit(value.value, "s") if isinstance(value, ast.Constant) else None
        if isinstance(wait_s, int | float) and 0 <= wait_s <= _WAIT_S_MAX:
            return float(wait_s)
    raise ValueError(f'{where}: expected a constant duration from 0s to 24h, such as "30s"')


def _interpreter(source: bytes, path: Path) -> str:
    """Return the Python that the first line names by its path, or else this one."""
    first = os.fsdecode(source.partition(b"\n")[0])
    words = first[2:].split() if first.startswith("#!") else []
    if not words or Path(words[0]).name == "env":
        return sys.executable
    program = path.absolute().parent / words[0]
    if not (program.is_file() and os.access(program, os.X_OK)):
        raise ValueError(
            f"{path}:1: there is no program {words[0]}; correct the line, or remove it"
        )
    return str(program)
