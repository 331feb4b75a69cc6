"""Gives the files of a shell glob, as in ``--step steps/*.yaml``, to the option before them.

Otherwise every file but the first would become an argument of the operator, and go untested.
"""

from collections.abc import Sequence
from os.path import exists

import click

_REPEATABLE = ("--step", "--setup", "--expect", "--always", "--from", "--values")
_SINGLE = ("--example", "--stand-ins", "--images")


def repeat_file_options(words: Sequence[str]) -> list[str]:
    """Repeat an option for each existing path that directly follows the option's own path.

    The words from ``--`` on stay as they are. Raises UsageError if the option takes one file.
    """
    end = words.index("--") if "--" in words else len(words)
    result: list[str] = []
    for word in words[:end]:
        option, value = result[-2:] if len(result) >= 2 else ("", "")
        if not word.startswith("-") and exists(word) and exists(value):
            if option in _SINGLE:
                raise click.UsageError(
                    f"{option} takes one file, but {word} follows {value}: run the command once "
                    "for each file, or put the operator's own arguments after --"
                )
            if option in _REPEATABLE:
                result.append(option)
        result.append(word)
    return [*result, *words[end:]]
