"""Interpreter of simple shell scripts, on the simulation's time."""

import re
from collections.abc import Awaitable, Callable, Sequence
from fnmatch import fnmatchcase
from functools import partial
from pathlib import Path
from typing import Final

import anyio
from attrs import evolve

from kube_actors.node.runtimes.programs.python.process import Process
from kube_actors.node.runtimes.programs.python.syntax import (
    EXPANSION,
    PART,
    Command,
    Compound,
    parse,
    unsupported,
)

_LOOP_S: Final = 0.05
"""The least time that a round of a loop takes, so that a busy loop lets virtual time pass."""
_ASSIGNMENT: Final = re.compile(r"[A-Za-z_]\w*=")
_PARAMETER: Final = re.compile(r"(\w+|[@*#?])(?:(:?-|##?|%%?)(.*))?", re.DOTALL)
_LOGS: Final = ("/dev/stdout", "/dev/stderr", "/proc/1/fd/1", "/proc/1/fd/2")

Execute = Callable[[Sequence[str], Process], Awaitable[int]]


class _Exit(Exception):
    pass


class Shell:
    """One run of a shell. ``execute`` runs a program, and ``arguments`` start with ``$0``."""

    def __init__(self, process: Process, execute: Execute, arguments: Sequence[str]) -> None:
        self._process, self._execute = evolve(process, env=dict(process.env)), execute
        self._arguments = arguments
        self._variables: dict[str, str] = {}
        self._status, self._exits_on_error = 0, False

    async def run(self, script: str, options: str = "", *, execs_last: bool = False) -> int:
        """Run a script and return its exit code. Raises Unsupported.

        With ``execs_last``, the last command replaces the shell, as under ``bash -c``.
        """
        self._exits_on_error = "e" in options
        try:
            return await self._run(parse(script), is_last=execs_last)
        except _Exit:
            return self._status

    async def _run(
        self, node: Command | Compound, *, is_test: bool = False, is_last: bool = False
    ) -> int:
        run, test, status = partial(self._run, is_test=is_test), partial(self._run, is_test=True), 0
        match node:
            case Command():
                self._status = status = await self._command(node, is_last)
                if status and self._exits_on_error and not is_test:
                    raise _Exit
            case Compound(";", parts):
                for part in parts:
                    status = await run(part, is_last=is_last and part is parts[-1])
            case Compound("!", (part,)):
                status = int(not await test(part))
            case Compound("if", (condition, yes, no)):
                status = await run(no if await test(condition) else yes)
            case Compound("while", (condition, body)):
                while not await test(condition):
                    next_s = anyio.current_time() + _LOOP_S
                    status = await run(body)
                    await anyio.sleep_until(next_s)
            case Compound(kind, (first, second)):
                status = await test(first)
                if bool(status) == (kind == "||"):
                    status = await run(second, is_last=is_last)
        self._status = status
        return status

    async def _command(self, command: Command, is_last: bool) -> int:
        argv: list[str] = []
        assigned: dict[str, str] = {}
        for word in command.words:
            if _ASSIGNMENT.match(word) and argv[:1] in ([], ["export"]):
                name, _, value = word.partition("=")
                assigned[name] = "".join(await self._fields(value, split=False))
            else:
                argv += await self._fields(word)
        child = evolve(self._process, env=self._process.env | assigned)
        try:
            for operator, word in command.redirections:
                _redirect(child, operator, "".join(await self._fields(word, split=False)))
        except OSError as error:
            self._process.print(f"sh: cannot create {word}: {error.strerror}")
            return 2
        if argv[:1] == ["exec"] and argv[1:]:
            self._status = await self._execute(argv[1:], child)
            raise _Exit
        if argv == ["exec"]:
            self._process.write = child.write
            return 0
        if not argv or argv[0] in ("cd", "exit", "export", "set"):
            return self._builtin(argv, assigned)
        return await self._execute(argv, evolve(child, is_init=child.is_init and is_last))

    def _builtin(self, argv: list[str], assigned: dict[str, str]) -> int:
        process = self._process
        match argv:
            case []:
                for name, value in assigned.items():
                    (process.env if name in process.env else self._variables)[name] = value
            case "export", *names:
                process.env |= {name: self._value(name) or "" for name in names} | assigned
            case "cd", name:
                if not process.files.find(process.path(name)).is_dir():
                    process.print(f"sh: cd: can't cd to {name}")
                    return 2
                process.directory = process.path(name)
            case "set", *options if re.fullmatch(r"([-+][euxo]+|pipefail)+", "".join(options)):
                for option in options:
                    if "e" in option and option != "pipefail":
                        self._exits_on_error = option[0] == "-"
            case "exit", *code if all(map(str.isdecimal, code)):
                self._status = int(code[0]) & 0xFF if code else self._status
                raise _Exit
            case _:
                raise unsupported(" ".join(argv))
        return 0

    async def _fields(self, word: str, *, split: bool = True) -> list[str]:
        """Expand a word, and remove its quotes."""
        if split and word in ('"$@"', '"${@}"'):
            return list(self._arguments[1:])
        fields: list[list[str]] = [[]]
        for part in re.findall(PART, word, re.DOTALL):
            if part[0] in "'\"":
                fields[-1].append(part[1:-1] if part[0] == "'" else await self._quoted(part[1:-1]))
            elif part[0] == "$" and part[1:]:
                value = await self._expand(part)
                first, *others = re.split(r"\s+", value) if split else [value]
                fields[-1] += filter(None, [first])
                fields += ([other] if other else [] for other in others)
            elif part == "*" and split and "=" not in word:
                raise unsupported(word)
            elif part != "\\\n":
                fields[-1].append(part[-1])
        return ["".join(field) for field in fields if field]

    async def _quoted(self, text: str) -> str:
        parts = re.split(rf'(\\[$`"\\\n]|{EXPANSION}|\$[({{])', text)
        for index in range(1, len(parts), 2):
            part = parts[index]
            parts[index] = await self._expand(part) if part[0] == "$" else part[1].strip("\n")
        return "".join(parts)

    async def _expand(self, expansion: str) -> str:
        if expansion.endswith(")"):
            output = bytearray()
            process = evolve(self._process, write=output.extend, is_init=False)
            subshell = Shell(process, self._execute, self._arguments)
            subshell._variables = dict(self._variables)
            await subshell.run(expansion[2:-1])
            return output.decode(errors="replace").rstrip("\n")
        if not (match := _PARAMETER.fullmatch(expansion[1:].strip("{}"))):
            raise unsupported(expansion)
        value, operator = self._value(match[1]), match[2]
        if not operator:
            return value or ""
        operand = await self._quoted(match[3].strip("\"'"))
        if "-" in operator:
            return operand if value is None or (operator == ":-" and not value) else value
        return _trim(value or "", operator, operand)

    def _value(self, name: str) -> str | None:
        rest = self._arguments[1:]
        special = {"?": str(self._status), "#": str(len(rest)), "PWD": self._process.directory}
        special |= dict.fromkeys("@*", " ".join(rest))
        special |= {str(number): value for number, value in enumerate(self._arguments)}
        return (self._variables | self._process.env | special).get(name)


def _trim(value: str, operator: str, pattern: str) -> str:
    """Remove a prefix (#) or suffix (%): the shortest, or with a doubled operator the longest."""
    cuts = range(len(value) + 1)
    for cut in cuts if operator in ("#", "%%") else reversed(cuts):
        removed, kept = (value[:cut], value[cut:])[:: 1 if "#" in operator else -1]
        if fnmatchcase(removed, pattern):
            return kept
    return value


def _redirect(process: Process, operator: str, name: str) -> None:
    if operator.startswith("2") or name in _LOGS:
        return
    if name == "/dev/null":
        process.write = len
        return
    path = process.files.source(process.path(name), writing=True)
    if path.is_fifo():  # Opening it would block the whole simulation.
        raise unsupported(f"{operator} {name}")
    path.open("ab" if operator.endswith(">>") else "wb").close()
    process.write = partial(_append, path)


def _append(path: Path, data: bytes) -> None:
    if path.is_file():
        with path.open("ab") as file:
            file.write(data)
