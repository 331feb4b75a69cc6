"""Reads how an image runs (its command, environment and files) from its Dockerfile. Pure.

Only the last stage counts, with the stages that it is built on. Nothing is rejected: a line that
cannot be understood is skipped, because the result is only a suggestion.
"""

import json
import posixpath
import re
import shlex
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from copy import deepcopy
from typing import Final

from attrs import Factory, define, field

_VARIABLE: Final = re.compile(r"\$(?:(\w+)|\{(\w+)(?::?([-+])([^}]*))?\})")
_QUOTED: Final = re.compile(r"""\\.|"(?:\\.|[^"\\])*"|'[^']*'""")
"""An escaped character, or a string in quotes."""
_HERE_DOCUMENT: Final = re.compile(
    rf"""(?<!\S)\d*<<-?(["']?)([A-Za-z_][\w.-]*)\1|{_QUOTED.pattern}"""
)
_HIDDEN: Final = "\0"
"""A placeholder for a literal dollar sign, which does not start a variable."""
_PORTS: Final = re.compile(r"([0-9]{1,5})(?:-([0-9]{1,5}))?")
_SHELL: Final = ("/bin/sh", "-c")
_ESCAPE: Final = re.compile(r"(?:#\s*\w+\s*=.*\n)*?#\s*escape\s*=\s*([`\\])", re.IGNORECASE)


@define
class Stage:
    """A stage of a build.

    Attributes:
        base: The image in the stage's FROM.
        copies: The source in the build context and the absolute target of each copied path. A
            target that ends with a slash is a directory.
        origins: The same as ``copies``, but also with the paths that come through other stages.
        built: The absolute targets of what is copied from other stages.
        has_steps: Whether the stage has RUN instructions.
    """

    base: str = ""
    entrypoint: list[str] = Factory(list)
    command: list[str] = Factory(list)
    env: dict[str, str] = field(factory=dict, repr=False)
    working_dir: str = ""
    user: str = ""
    stop_signal: str = ""
    ports: set[int] = Factory(set)
    copies: list[tuple[str, str]] = Factory(list)
    origins: list[tuple[str, str]] = Factory(list)
    built: list[str] = Factory(list)
    has_steps: bool = False


def read_dockerfile(text: str) -> Stage | None:
    """Return the last stage, or None if there is no FROM."""
    stages: dict[str, Stage] = {}
    outer: dict[str, str] = {}
    # A stage passes these values on to the stages that are built on it.
    arguments_of: dict[str, dict[str, str]] = {}
    shells: dict[str, Sequence[str]] = {}
    stage, key, arguments, has_own_command = None, "", outer, False
    for name, rest in _instructions(text):
        variables = arguments | (stage.env if stage else {})
        if name == "ARG":
            for arg, has_value, value in (w.partition("=") for w in _words(rest, variables)):
                arguments[arg] = value if has_value else outer.get(arg) or arguments.get(arg, "")
        elif name == "FROM" and (words := _without_flags(_words(rest, outer))):
            parent, key = words[0].lower(), words[-1].lower() if len(words) > 1 else ""
            stage = stages[key] = deepcopy(stages.get(parent)) or Stage(words[0])
            arguments = arguments_of[key] = dict(arguments_of.get(parent, {}))
            shells[key], has_own_command = shells.get(parent, _SHELL), False
        elif stage is not None and name == "SHELL":
            shells[key] = _json_list(rest) or shells[key]
        elif stage is not None and name == "CMD":
            stage.command, has_own_command = _command(rest, shells[key]), True
        elif stage is not None and name == "ENTRYPOINT":
            stage.entrypoint = _command(rest, shells[key])
            stage.command = stage.command if has_own_command else []
        elif stage is not None:
            _apply(stage, name, rest, variables, stages)
    return stage


def _apply(
    stage: Stage, name: str, rest: str, variables: Mapping[str, str], stages: Mapping[str, Stage]
) -> None:
    stage.has_steps |= name == "RUN"
    if name == "RUN" or not (words := _words(rest, variables)):
        return
    match name:
        case "ENV" if "=" in words[0]:
            stage.env |= {key: value for key, _, value in (w.partition("=") for w in words)}
        case "ENV":
            # In this older form the value is the rest of the line, with its own spaces.
            value = "".join(rest.split(None, 1)[1:])
            stage.env[words[0]] = "".join(_words(_escape_spaces(value), variables))
        case "WORKDIR":
            stage.working_dir = _absolute(stage, " ".join(words))
        case "USER":
            stage.user = words[0]
        case "STOPSIGNAL":
            stage.stop_signal = words[0]
        case "EXPOSE":
            for found in filter(None, map(_PORTS.match, words)):
                stage.ports |= set(range(int(found[1]), int(found[2] or found[1]) + 1))
        case "COPY" | "ADD":
            listed = _json_list(re.sub(r"^(--\S+\s+)*", "", rest))
            paths = [_expand(_hide_escaped(each), variables) for each in listed or ()]
            paths = paths or _without_flags(words)
            others = [w.removeprefix("--from=").lower() for w in words if w.startswith("--from=")]
            _copy(stage, paths, stages.get(others[0], Stage()) if others else None)


def _copy(stage: Stage, paths: list[str], earlier: Stage | None) -> None:
    if len(paths) < 2:
        return
    *sources, target = paths
    is_directory = posixpath.basename(target) in ("", ".") or len(sources) > 1
    target = _absolute(stage, target).rstrip("/") + ("/" if is_directory else "")
    if earlier:
        stage.built.append(target)
        sources = _origins(earlier, sources)
    else:
        local = (each for each in sources if "://" not in each and not each.startswith("<<"))
        sources = [posixpath.normpath(f"./{each}") for each in local]
        stage.copies += [(source, target) for source in sources]
    stage.origins += [(source, target) for source in sources]


def _origins(stage: Stage, paths: list[str]) -> list[str]:
    """Map paths in an earlier stage to their likely sources in the build context.

    Paths that look like build output are left out.
    """
    return [
        posixpath.join(source, relative)
        for path in paths
        if not re.search(r"venv|node_modules|/(bin|target)\b", path)
        for source, target in stage.origins
        if not (relative := posixpath.relpath(posixpath.join("/", path), target)).startswith("..")
        and (relative != "." or not posixpath.splitext(source)[1])
    ]


def _instructions(text: str) -> Iterator[tuple[str, str]]:
    """Yield each Dockerfile instruction's name and arguments; skip comments and heredocs."""
    escape = found[1] if (found := _ESCAPE.match(text)) else "\\"
    lines, whole = iter(text.rstrip(f"{escape} \t\n").split("\n")), ""
    for line in lines:
        if not line.strip() or line.lstrip().startswith("#"):
            continue
        if line.rstrip().endswith(escape):
            whole += line.rstrip()[:-1]
            continue
        (name, *rest), whole = (whole + line).split(None, 1), ""
        yield name.upper(), "".join(rest).strip()
        if name.upper() in ("RUN", "COPY", "ADD"):
            for end in filter(None, (found[2] for found in _HERE_DOCUMENT.finditer("".join(rest)))):
                next((each for each in lines if each.strip() == end), None)


def _command(text: str, shell: Sequence[str]) -> list[str]:
    listed = _json_list(text)
    return [*shell, text] if listed is None else listed


def _json_list(text: str) -> list[str] | None:
    with suppress(ValueError, RecursionError):
        if isinstance(value := json.loads(text), list) and all(isinstance(w, str) for w in value):
            return value
    return None


def _words(text: str, variables: Mapping[str, str]) -> list[str]:
    def hide(found: re.Match[str]) -> str:
        return found[0].replace("$", _HIDDEN) if found[0][0] == "'" else _hide_escaped(found[0])

    text = _QUOTED.sub(hide, text)
    try:
        words = shlex.split(text)
    except ValueError:
        words = text.split()
    return [_expand(word, variables) for word in words]


def _escape_spaces(text: str) -> str:
    """Put a backslash before each space that is neither quoted nor escaped."""

    def escape(found: re.Match[str]) -> str:
        return f"\\{found[0]}" if found[0].isspace() else found[0]

    return re.sub(rf"{_QUOTED.pattern}|\s", escape, text)


def _hide_escaped(text: str) -> str:
    return re.sub(r"\\.", lambda found: _HIDDEN if found[0] == r"\$" else found[0], text)


def _without_flags(words: list[str]) -> list[str]:
    return [word for word in words if not word.startswith("--")]


def _expand(word: str, variables: Mapping[str, str]) -> str:
    def value(found: re.Match[str]) -> str:
        known = variables.get(found[1] or found[2], "")
        return (known and found[4]) if found[3] == "+" else known or found[4] or ""

    return _VARIABLE.sub(value, word).replace(_HIDDEN, "$")


def _absolute(stage: Stage, path: str) -> str:
    return posixpath.normpath(posixpath.join(stage.working_dir or "/", path))
