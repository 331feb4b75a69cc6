"""Recognizes ``go test``, Ginkgo and pytest in a shell command line. Pure."""

import re
import shlex
from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from kube_actors.campaign.suite.cases import Framework

_WORD: Final = r"""(?>(?:[^\s;&|<>()'"`\\]|\\.|'[^']*'|"(?:[^"\\]|\\.)*"|\((?<=\$\()[^()]*\))+)"""
_COMMAND: Final = re.compile(
    rf"(?P<setting>\s*(?:(?:cd|export)(?:[ \t]+{_WORD})+\s*&&\s*)*"
    rf"(?:env[ \t]+)?(?:\w+=(?:{_WORD})?[ \t]+)*)"
    rf"(?P<words>{_WORD}(?:[ \t]+{_WORD})*)(?:[ \t]+2>&1)?\s*"
)
"""One simple command, after any changes of the directory and of variables."""
_GO_TEST: Final = re.compile(r"(\S*/)?go(1\.[\d.]+)? (-C[ =]\S+ )?test( |$)")
_GINKGO: Final = re.compile(r"((\S*/)?go (run|tool) )?(\S*/)?ginkgo(@\S+|-v[\d.]+)?( run)?( |$)")
_PYTEST: Final = re.compile(
    r"((\S*/)?(uv|poetry|pdm|pipenv|hatch) run( -\S+)* )?"
    r"((\S*/)?python[\d.]*( -[A-Za-z])* -m )?(\S*/)?py\.?test( |$)"
)
_GINKGO_FOR_GO: Final = ("tags", "mod", "ldflags", "gcflags")
_GINKGO_SELECTIONS: Final = ("focus", "skip", "label-filter", "focus-file", "skip-file")
_GINKGO_OTHER_VALUES: Final = re.compile(
    r"procs|nodes|compilers|seed|timeout|repeat|flake-attempts|grace-period|vet|output-dir"
    r"|.*-report|.*profile|cover(mode|pkg)|poll-progress-.*|source-root|output-interceptor-mode"
)
"""The flags that take a value, and that have no meaning for a run of one spec."""


class Command(NamedTuple):
    """A shell command line, and its framework. Ginkgo's command has become ``go test``."""

    framework: Framework
    line: str
    skipped_packages: tuple[str, ...] = ()


def recognize(line: str) -> Command:
    """Return the framework that a command line runs, or "command" if the line does more."""
    match = _COMMAND.fullmatch(line)
    if not match:
        return Command("command", line)
    words = " ".join(re.findall(_WORD, match["words"]))
    if _GO_TEST.match(words):
        return Command("go", line)
    if _PYTEST.match(words):
        return Command("pytest", line)
    if (ginkgo := _GINKGO.match(words)) and "$" not in words:
        arguments, skipped_packages = _as_go_test(shlex.split(words[ginkgo.end() :]))
        return Command("go", match["setting"] + shlex.join(arguments), skipped_packages)
    return Command("command", line)


def _as_go_test(words: Sequence[str]) -> tuple[list[str], tuple[str, ...]]:
    """Return the ``go test`` that selects the specs of Ginkgo's words, and the skipped packages."""
    for_go, packages, for_binary, skipped = list[str](), list[str](), list[str](), list[str]()
    is_recursive = False
    remaining: Iterator[str] = iter(words)
    for word in remaining:
        name, equals, value = word.lstrip("-").partition("=")
        if word == "--":
            for_binary += remaining
        elif not word.startswith("-"):
            packages.append(word if word.startswith((".", "/")) else f"./{word}")
        elif name == "r":
            is_recursive = True
        elif name == "race":
            for_go.append("-race")
        elif name in _GINKGO_FOR_GO:
            for_go.append(f"-{name}={value if equals else next(remaining, '')}")
        elif name in _GINKGO_SELECTIONS:
            for_binary.append(f"-ginkgo.{name}={value if equals else next(remaining, '')}")
        elif name == "skip-package":
            skipped += filter(None, (value if equals else next(remaining, "")).split(","))
        elif not equals and _GINKGO_OTHER_VALUES.fullmatch(name):
            next(remaining, None)
    packages = packages or ["."]
    if is_recursive:
        packages = [f"{path.removesuffix('/...').rstrip('/')}/..." for path in packages]
    return ["go", "test", *for_go, *packages, "-args", *for_binary], tuple(skipped)
