"""Matches the names of actors and messages against globs, and finds globs that match none. Pure."""

from collections.abc import Collection, Iterator, Sequence
from difflib import get_close_matches
from fnmatch import fnmatchcase


def matches(name: str, patterns: Sequence[str]) -> bool:
    """Check whether a name, or a prefix of it before a slash, matches one of the globs."""
    return any(fnmatchcase(name, each) or fnmatchcase(name, f"{each}/*") for each in patterns)


def is_machine(name: str) -> bool:
    """Check whether an address is a machine's. Its supervisor sends no messages."""
    return name.partition("/")[0] in ("master", "node") and name.count("/") == 1


def unmatched(option: str, patterns: Sequence[str], names: Collection[str]) -> Iterator[str]:
    """Yield a warning for each glob of a filter that matches none of the known ``names``."""
    noun = "type of message" if option == "type" else "actor"
    for pattern in (each for each in patterns if not any(matches(n, [each]) for n in names)):
        text = f"the filter {option}={pattern!r} matches no {noun} so far"
        hosted = sorted(n for n in names if n.partition("/")[2] == pattern.partition("/")[2])
        if is_machine(pattern) and hosted:
            text += f": that is a machine, with actors such as {', '.join(hosted[:3])}"
        elif close := get_close_matches(pattern, {*names, *(n.split("/")[0] for n in names)}, 1):
            text += f": did you mean {close[0]}?"
        yield text
