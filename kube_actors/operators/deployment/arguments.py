"""Extracts the arguments from a container's command line, leaving out the program. Pure.

The program's path is valid only inside the container's image.
"""

import re
import shlex
from collections.abc import Mapping, Sequence
from itertools import dropwhile, groupby
from pathlib import PurePosixPath

_SHELLS = ("sh", "bash", "ash", "dash")
_WRAPPERS = ("exec", "env", "tini", "dumb-init", "catatonit", "--")
_LAUNCHERS = ("uv", "poetry", "pipenv", "pdm")
_INTERPRETER = re.compile(r"python[\d.]*|pypy[\d.]*|node|java|ruby|dotnet")
_OPTIONS_WITH_VALUE = ("-W", "-X", "-cp", "-classpath", "-r", "--require")
_ASSIGNMENT = re.compile(r"\w+=")
_VARIABLE = re.compile(r"'[^'\n]*'|\$([A-Za-z_]\w*)|\$\{(\w+)(?::?[-=]([^}]*))?\}")


def program_arguments(
    command: Sequence[str], args: Sequence[str], env: Mapping[str, str] | None = None
) -> list[str]:
    """Return what follows the program in a container's ``command`` and ``args``.

    The program includes wrappers such as ``sh -c`` and ``tini``, an interpreter with its script or
    module, and ``kopf run`` with its files and modules. ``env`` has the values for shell variables
    in the command.
    """
    words = [*command, *args]
    if not command and not (args and _is_program(args[0])):
        # The image's entry point is the program, and may be kopf.
        if words[:1] == ["run"]:
            handlers, options = _split_kopf(words[1:])
            if handlers:
                return options
        return words
    return split_command(words, env or {})[1]


def split_command(words: Sequence[str], env: Mapping[str, str]) -> tuple[list[str], list[str]]:
    """Split a command into its program, without wrappers or interpreter, and the arguments.

    The program is ``[FILE]``, ``["-m", MODULE]``, or ``kopf run`` with its files and modules.
    """
    remaining = _strip_wrappers(list(words), env)
    program = []
    if remaining and remaining[0] in ("npm", "yarn", "pnpm"):
        end = 3 if remaining[1:2] == ["run"] else 2
        return remaining[:end], [word for word in remaining[end:] if word != "--"]
    if remaining and _INTERPRETER.fullmatch(_basename(remaining[0])):
        remaining = remaining[1:]
        while remaining and remaining[0].startswith("-"):
            program = ["-m"] if re.fullmatch(r"-[uBO]*m", remaining[0]) else []
            remaining = remaining[2:] if remaining[0] in _OPTIONS_WITH_VALUE else remaining[1:]
    if remaining[1:2] == ["run"] and _basename(remaining[0]) == "kopf":
        handlers, options = _split_kopf(remaining[2:])
        return ["kopf", "run", *handlers], options
    return program + remaining[:1], remaining[1:]


def expand_variables(text: str, env: Mapping[str, str]) -> str:
    """Replace ``$NAME``, ``${NAME}`` and ``${NAME:-default}`` outside single quotes."""

    def value(match: re.Match[str]) -> str:
        name = match[1] or match[2]
        return (env.get(name) or match[3] or "") if name else match[0]

    return _VARIABLE.sub(value, text)


def _basename(word: str) -> str:
    return PurePosixPath(word).name


def _is_program(word: str) -> bool:
    known = word in (*_SHELLS, *_LAUNCHERS, "kopf") or _INTERPRETER.fullmatch(word)
    return bool(known) or word.startswith(("/", "./"))


def _strip_wrappers(words: list[str], env: Mapping[str, str]) -> list[str]:
    """Return the command that wrappers such as ``env``, ``uv run`` and ``sh -c`` finally run."""
    words = list(
        dropwhile(lambda word: _basename(word) in _WRAPPERS or _ASSIGNMENT.match(word), words)
    )
    name = _basename(words[0]) if words else ""
    if name in _LAUNCHERS and words[1:2] == ["run"]:
        return _strip_wrappers(list(dropwhile(lambda word: word.startswith("-"), words[2:])), env)
    if name not in _SHELLS:
        return words
    for index, word in enumerate(words[:-1]):
        if re.fullmatch(r"-[a-z]*c", word):
            return _strip_wrappers(_last_command(expand_variables(words[index + 1], env)), env)
    return words[1:]


def _last_command(script: str) -> list[str]:
    """Return the words of a script's last command; [] if its line is malformed."""
    lines = script.replace("\\\n", " ").splitlines()
    lines = [line for line in lines if line.strip() and not line.lstrip().startswith("#")]
    lexer = shlex.shlex("".join(lines[-1:]), posix=True, punctuation_chars=";&")
    lexer.whitespace_split = True
    command: list[str] = []
    try:
        for is_separator, words in groupby(lexer, key=lambda word: word in (";", "&&")):
            if not is_separator:
                command = list(words)
    except ValueError:
        return []
    return command


def _split_kopf(words: Sequence[str]) -> tuple[list[str], list[str]]:
    """Split the arguments of ``kopf run`` into the handlers' files and modules, and options."""
    handlers = []
    options = []
    remaining = iter(words)
    for word in remaining:
        if word in ("-m", "--module"):
            handlers += ["-m", next(remaining, "")]
        elif word.startswith("--module="):
            handlers += ["-m", word.partition("=")[2]]
        elif word.endswith(".py"):
            handlers.append(word)
        else:
            options.append(word)
    return handlers, options
