"""``PythonImage``: a directory of Python code, and the interpreter that runs it."""

import os
import signal
from collections.abc import Mapping, Sequence
from pathlib import Path

from attrs import frozen

from kube_actors.node.images.catalogue import Image
from kube_actors.node.images.interpreter import PYTHON, python_environment, script_directories
from kube_actors.serialization import checked


@checked
@frozen(init=False)
class PythonImage(Image):
    """An image that runs an unmodified Python program, on virtual time or as a real process.

    Each container gets its own copy of ``directory`` as its working directory.

    Args:
        directory: The program's files.
        interpreter: A Python of version 3.8 or later, or a virtual environment. It provides the
            commands ``python`` and ``python3``, and the console scripts. The default is the running
            interpreter.
        entrypoint: The default command, which a container's ``command`` replaces.
        arguments: The default arguments, which a container's ``args`` replace.
        env: Environment variables, which a container's ``env`` overrides.
        working_dir: Where the real image has the files, such as "/app". They are always at the path
            of ``directory`` too.
        stop_signal: The signal that asks the program to stop.

    Raises:
        ValueError: The directory or interpreter does not exist, or an argument has the wrong type.
    """

    directory: str = ""
    interpreter: str = ""

    def __init__(
        self,
        directory: str | Path,
        interpreter: str | Path | None = None,
        *,
        entrypoint: Sequence[str] = (),
        arguments: Sequence[str] = (),
        env: Mapping[str, str] | None = None,
        working_dir: str = "",
        stop_signal: int = signal.SIGTERM,
    ) -> None:
        if not (isinstance(directory, str | Path) and os.path.isdir(directory)):
            raise ValueError(
                f"{directory} is not a directory: give the directory that contains the program"
            )
        if working_dir and not (str(working_dir).startswith("/") and str(working_dir).strip("/")):
            raise ValueError(f"expected a working directory such as /app, got {working_dir!r}")
        if not isinstance(env, Mapping | None):
            raise ValueError(f"env must be a dict of strings, not {type(env).__name__}")
        directory = os.path.realpath(directory)
        python = PYTHON if interpreter is None else _find_interpreter(str(interpreter))
        self.__attrs_init__(
            entrypoint=_words("entrypoint", entrypoint),
            arguments=_words("arguments", arguments),
            env={**(python_environment() if python == PYTHON else {}), **(env or {})},
            working_dir=str(working_dir) or directory,
            stop_signal=signal.Signals(stop_signal),
            directory=directory,
            interpreter=python,
        )

    @property
    def script_directories(self) -> tuple[str, ...]:
        """The directories of the interpreter and its console scripts."""
        is_ours = self.interpreter == PYTHON
        return script_directories() if is_ours else (os.path.dirname(self.interpreter),)

    @property
    def mount_paths(self) -> tuple[str, ...]:
        """The paths at which a container finds its copy of the directory."""
        return tuple(dict.fromkeys((self.working_dir, self.directory)))


def _words(name: str, value: Sequence[str]) -> tuple[str, ...]:
    if not (isinstance(value, list | tuple) and all(isinstance(word, str) for word in value)):
        raise ValueError(
            f"{name} must be a list of strings, as in ['python', 'app.py'], not {value!r}"
        )
    return tuple(value)


def _find_interpreter(name: str) -> str:
    from kube_actors.simulation.processes import find_interpreter

    return find_interpreter(name)
