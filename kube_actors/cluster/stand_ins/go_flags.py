"""Splits a command line as Go's ``pflag`` package does."""

from collections.abc import Container, Sequence
from typing import Final

from kube_actors.cluster.stand_ins.server import Refused

_TRUE: Final = ("1", "t", "true")
_FALSE: Final = ("0", "f", "false")


def split_flags(
    arguments: Sequence[str], switches: Container[str] = ()
) -> tuple[dict[str, list[str]], list[str]]:
    """Return each flag's values by the flag's name without dashes, and the other arguments.

    A value follows its flag after "=" or as the next argument. A flag without a value is "true".
    ``switches`` are the flags that never take the next argument.
    """
    flags: dict[str, list[str]] = {}
    words: list[str] = []
    rest = list(arguments)
    while rest:
        argument = rest.pop(0)
        if not _is_flag(argument):
            words.append(argument)
            continue
        name, equals, value = argument.lstrip("-").partition("=")
        name = name.replace("_", "-")
        if not equals:
            takes_next = rest and name not in switches and not _is_flag(rest[0])
            value = rest.pop(0) if takes_next else "true"
        flags.setdefault(name, []).append(value)
    return flags, words


def _is_flag(argument: str) -> bool:
    return argument.startswith("-") and argument != "-"


def parse_bool(name: str, text: str) -> bool:
    """Return a boolean value. Raises Refused, whose message begins with ``name``."""
    if text.lower() not in (*_TRUE, *_FALSE):
        raise Refused(f"{name} takes true or false, not {text!r}")
    return text.lower() in _TRUE
