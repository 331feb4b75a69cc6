"""Decides whether an operator's command runs on skipped time."""

import os
import re
import shlex
import shutil
from pathlib import Path
from typing import Final, NamedTuple

from kube_actors.machine.skipping import is_go_program, skipping_obstacle

_SHELL_SCRIPT: Final = re.compile(rb"#!.*\b(ba|da|z)?sh\b")
_EXEC: Final = re.compile(rb"\bexec\s")
_SCRIPT_BYTES_MAX: Final = 1 << 16


class Choice(NamedTuple):
    """The choice of skipped or real time for a command; ``obstacle`` says why it cannot skip."""

    traces: bool
    expects_go: bool = False
    obstacle: str = ""


def choose_time(line: str, skip_idle: bool | None, pace: float) -> Choice:
    """Choose for a shell command line. Raises ValueError."""
    if skip_idle and pace != 1:
        raise ValueError("skipping idle time keeps both clocks equal, so it takes no pace")
    if skip_idle is False or pace != 1:
        return Choice(False)
    try:
        words = shlex.split(line)
    except ValueError:
        words = line.split()
    files = [shutil.which(word) or word for word in words]
    files = [path for path in files if os.path.isfile(path)]
    expects_go = bool(skip_idle) or words[:2] == ["go", "run"] or any(map(is_go_program, files))
    if not (expects_go or any(map(_is_wrapper_script, files))):
        return Choice(False)
    obstacle = skipping_obstacle()
    return Choice(not obstacle, expects_go, obstacle)


def _is_wrapper_script(path: str) -> bool:
    try:
        with Path(path).open("rb") as file:
            text = file.read(_SCRIPT_BYTES_MAX)
    except OSError:
        return False
    return bool(_SHELL_SCRIPT.match(text) and _EXEC.search(text))
