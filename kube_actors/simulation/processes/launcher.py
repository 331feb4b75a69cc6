"""Starts guests: parses a Python command line, and keeps the template processes that fork them."""

import _socket
import atexit
import marshal
import os
import re
import shlex
import shutil
import socket
import subprocess
import sys
import tempfile
from collections.abc import Callable, Mapping, Sequence
from contextlib import closing, suppress
from pathlib import Path
from typing import Any

from attrs import evolve, frozen

from kube_actors.host.features import NAMESPACES, NETWORK_NAMESPACES
from kube_actors.simulation.processes.shim import IMPORT_VARIABLES

SHIM = Path(__file__).with_name("shim")
_SHIM_MAIN = SHIM / f"__main__{Path(__file__).suffix}"  # .pyc in an installation without sources
_REAL_TIME_MAIN = """
import sys
del sys.path[: sys.path[0] == ""]
import os, runpy
_, prelude, launcher, directory, search_path, flag, target, *arguments = sys.argv
runpy.run_path(prelude, run_name="__main__")
functions = runpy.run_path(launcher)
os.chdir(directory or ".")
sys.path.insert(0, search_path)
functions["run_main"](target, flag == "-m", flag == "-c", arguments, is_operator=True)
functions["run_handlers"](arguments)
"""
_TEMPLATES_MAX = 8
_PYTHON = re.compile(r"(python|pypy)[\d.]*")
_RELATIVE_IMPORT = re.compile(rb"^from \.", re.MULTILINE)


@frozen
class Invocation:
    """A Python program. ``target`` is a file, a module, or with ``is_code`` source text.

    ``search_path`` is ``sys.path[0]``, and ``directory`` is the working directory, if not ours.
    ``sandbox`` has the words before the interpreter that start it in a PID namespace.
    """

    interpreter: str
    target: str
    is_module: bool
    arguments: tuple[str, ...]
    search_path: str
    directory: str = ""
    is_code: bool = False
    sandbox: tuple[str, ...] = ()

    def with_arguments(self, more: Sequence[str]) -> "Invocation":
        """Return this with more arguments at the end."""
        return evolve(self, arguments=(*self.arguments, *more))

    def operator_command(self, prelude: Path) -> list[str]:
        """Return the command that runs a script, and then this operator, in an ordinary process."""
        flag = "-m" if self.is_module else "-c" if self.is_code else ""
        places = (str(_SHIM_MAIN.with_stem("main_module")), self.directory, self.search_path)
        program = (flag, self.target, *self.arguments)
        return [self.interpreter, "-c", _REAL_TIME_MAIN, str(prelude), *places, *program]


def parse_invocation(
    command: str | Path | Sequence[str | Path],
    interpreter: str | Path | None = None,
    more: Sequence[str] = (),
) -> Invocation:
    """Parse ``[PYTHON] (FILE | -m MODULE | CONSOLE_SCRIPT) [ARGUMENT…]``, followed by ``more``.

    Without an interpreter, a console script runs in the one that it was installed for, and anything
    else in this one. Raises ValueError if the program or the interpreter does not exist.
    """
    if isinstance(command, str) and not os.path.isfile(command):
        words = shlex.split(command)
    else:
        words = list(map(str, [command] if isinstance(command, str | Path) else command))
    words += map(str, more)
    if words and _PYTHON.fullmatch(os.path.basename(words[0])):
        named = words.pop(0)
        interpreter = named if os.sep in named else interpreter or named
        while words[:1] in (["-u"], ["-B"], ["-O"]):
            del words[0]
    python = find_interpreter(str(interpreter or sys.executable))
    if len(words) > 1 and words[0] == "-m":
        return Invocation(python, words[1], True, tuple(words[2:]), os.getcwd())
    name, *arguments = words or [""]
    folders = os.pathsep.join([os.path.dirname(python), *os.get_exec_path()])
    found = name if os.path.isfile(name) else shutil.which(name, path=folders)
    if not found:
        raise ValueError(
            "an operator must be a Python file, '-m MODULE', a console script or an async "
            f"function, not {name!r}"
        )
    path = Path(found).resolve()
    source = path.read_bytes()
    if path.suffix != ".py":
        installed_for = _script_interpreter(name, source)
        python = python if interpreter else installed_for or python
    root = path.parent
    if _RELATIVE_IMPORT.search(source):
        while (root / "__init__.py").exists():
            root = root.parent
    if root != path.parent:
        module = ".".join(path.relative_to(root).with_suffix("").parts)
        return Invocation(python, module, True, tuple(arguments), str(root))
    return Invocation(python, str(path), False, tuple(arguments), str(root))


def find_interpreter(name: str) -> str:
    """Return the path of a Python, or of a virtual environment's. Raises ValueError."""
    # Not resolved: the path of the symbolic link selects the virtual environment.
    found = shutil.which(os.path.join(name, "bin", "python") if os.path.isdir(name) else name)
    if not found:
        raise ValueError(f"{name!r} is neither a Python interpreter nor a virtual environment")
    return os.path.abspath(found)


def _script_interpreter(name: str, source: bytes) -> str | None:
    head = source[:1024].decode(errors="replace")
    # pip starts a script with two lines for the shell if the interpreter's path is long.
    if match := re.match(r"#!(?:/bin/sh\n'''exec' )?[\"']?(/\S*/python[\d.]*)[\"'\s]", head):
        return match[1] if os.path.exists(match[1]) else None
    if "\0" in head or (head.startswith("#!") and "python" not in head.partition("\n")[0]):
        raise ValueError(f"{name} is not a Python program: run it as a process, with --operator")
    return None


def _socket_pair() -> Any:
    # Not through ``socket.socket``, which a simulated run replaces.
    pair = _socket.socketpair()
    for end in pair:
        end.setblocking(True)  # The host may have set a default timeout.
    return pair


class _Template:
    def __init__(self, invocation: Invocation, env: Mapping[str, str]) -> None:
        self.control, theirs = _socket_pair()
        script = [str(_SHIM_MAIN), str(theirs.fileno()), invocation.search_path]
        # Where a new user namespace has no capabilities, it only costs guests their user's ID.
        if NETWORK_NAMESPACES.lack() and NAMESPACES.lack():
            script.append("no-namespaces")
        self.errors = tempfile.TemporaryFile()  # noqa: SIM115
        with closing(theirs):
            self.process = subprocess.Popen(
                [*invocation.sandbox, invocation.interpreter, "-u", *script],
                env=env,
                stdin=subprocess.DEVNULL,
                stdout=subprocess.DEVNULL,
                stderr=self.errors,
                pass_fds=[theirs.fileno()],
                start_new_session=True,
            )
        self._owner = os.getpid()

    def has_died(self) -> bool:
        return self._owner == os.getpid() and self.process.poll() is not None

    def last_error(self) -> str:
        text = os.pread(self.errors.fileno(), 1 << 16, 0).decode(errors="replace")
        return " ".join(text.split())[-300:]

    def close(self) -> None:
        # Killed first: it would take a closed socket for our death, and kill its guests.
        if self._owner == os.getpid():
            self.process.kill()
            self.process.wait()
        self.control.close()
        self.errors.close()


_templates: dict[object, _Template] = {}
"""The most recently used is last. Forked workers share those of their parent."""


def fork_guest(
    invocation: Invocation, env: Mapping[str, str], preload: Sequence[str]
) -> tuple[socket.socket, Callable[[], str]]:
    """Start a guest process. Raises OSError.

    Returns the channel to it, and a function that gives the interpreter's last error message. Only
    the variables of ``env`` that affect imports are passed on, so that more guests can be forked
    from the same preloaded template process, which first imports the modules ``preload``.
    """
    env = {name: value for name, value in env.items() if name.startswith(IMPORT_VARIABLES)}
    command = (*invocation.sandbox, invocation.interpreter)
    key = (command, invocation.search_path, os.getcwd(), frozenset(env.items()))
    if key in _templates and _templates[key].has_died():
        _templates.pop(key).close()
    template = _templates.pop(key) if key in _templates else _Template(invocation, env)
    _templates[key] = template
    if len(_templates) > _TEMPLATES_MAX:
        _templates.pop(next(iter(_templates))).close()
    ours, theirs = _socket_pair()
    if invocation.sandbox:
        ours.setsockopt(socket.SOL_SOCKET, socket.SO_PASSCRED, 1)
    body = marshal.dumps(list(preload), 4)
    ours.sendall(len(body).to_bytes(4) + body)
    # If the template is dead, the caller finds the channel closed.
    with closing(theirs), suppress(BrokenPipeError, ConnectionResetError):
        socket.send_fds(template.control, [b"f"], [theirs.fileno()])
    return ours, template.last_error


@atexit.register
def _close_templates() -> None:
    while _templates:
        _templates.popitem()[1].close()
