"""Recognizes ``go test``, gotestsum, Ginkgo and pytest in a shell command line. Pure."""

import re
from typing import Final, NamedTuple

from kube_actors.campaign.suite.cases import Framework

_WORD: Final = r"""(?>(?:[^\s;&|<>()'"`\\]|\\.|'[^']*'|"(?:[^"\\]|\\.)*"|\((?<=\$\()[^()]*\))+)"""
_COMMAND: Final = re.compile(
    rf"(?P<setting>\s*(?:(?:cd|export)(?:[ \t]+{_WORD})+\s*&&\s*)*"
    rf"(?:env[ \t]+)?(?:\w+=(?:{_WORD})?[ \t]+)*)"
    rf"(?P<words>{_WORD}(?:[ \t]+{_WORD})*)(?:[ \t]+2>&1)?\s*"
)
"""One simple command, after any changes of the directory and of variables."""
_OPTIONS: Final = rf"(?: (?=-){_WORD}(?: (?!-){_WORD})?)*"
"""Flags, each with or without a value."""
_GO_TOOL: Final = rf"((\S*/)?go (run|tool){_OPTIONS} )?(\S*/)?"
_GO_TEST: Final = re.compile(
    r"(\S*/)?go(1\.[\d.]+)? (-C[ =]\S+ )?test( |$)"
    rf"|{_GO_TOOL}gotestsum(@\S+|-v[\d.]+)?(?! tool\b|.* --(raw-command|watch)\b)( |$)"
)
_GINKGO: Final = re.compile(
    rf"{_GO_TOOL}ginkgo(@\S+|-v[\d.]+)?(?! (build|watch)( |$)|.* [^-\s]\S*\.test( |$))( |$)"
)
"""Ginkgo, unless it runs no tests, never ends, or is given binaries that are already built."""
_PYTEST: Final = re.compile(
    rf"((\S*/)?((uv|poetry|pdm|pipenv|hatch){_OPTIONS} run|uvx){_OPTIONS} )?"
    rf"((\S*/)?python[\d.]*{_OPTIONS} -m )?"
    r"(?<!--with )(?<! -w )(?<!group )(?<!extra )(\S*/)?py\.?test( |$)"
)


class Command(NamedTuple):
    """A shell command line: its framework, its changes of directory and variables, and the rest."""

    framework: Framework
    setting: str
    words: str


def recognize(line: str) -> Command:
    """Return the framework that a command line runs, or "command" if the line does more."""
    if match := _COMMAND.fullmatch(line):
        words = " ".join(re.findall(_WORD, match["words"]))
        patterns: dict[Framework, re.Pattern[str]] = {
            "go": _GO_TEST,
            "ginkgo": _GINKGO,
            "pytest": _PYTEST,
        }
        for framework, pattern in patterns.items():
            if pattern.match(words):
                return Command(framework, match["setting"], words)
    return Command("command", "", line)
