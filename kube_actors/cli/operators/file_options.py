"""Lets the file options of ``kube-actors test`` take a shell glob or a pipe."""

from collections.abc import Sequence
from os.path import exists
from pathlib import Path
from tempfile import mkdtemp

import click

from kube_actors.cli.errors import as_usage_error
from kube_actors.cli.output import echo

_REPEATABLE = ("--step", "--setup", "--expect", "--always", "--from", "--values")
_SINGLE = ("--example", "--stand-ins", "--images")


def repeat_file_options(words: Sequence[str]) -> list[str]:
    """Repeat an option for each existing path that directly follows the option's own path.

    Otherwise the further files of ``--step steps/*.yaml`` would become the operator's arguments,
    and go untested. The words from ``--`` on stay as they are. Raises UsageError if the option
    takes one file.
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


def copy_pipes(words: Sequence[str]) -> list[str]:
    """Replace each pipe, as in ``--setup <(…)``, by a private copy that replay commands can read.

    Raises UsageError if a pipe cannot be read.
    """
    from kube_actors.serialization import InputError, is_stream, read_bytes, write_private

    result = list(words)
    end = words.index("--") if "--" in words else len(words)
    for index in range(1, end):
        if words[index - 1] in (*_REPEATABLE, *_SINGLE) and is_stream(pipe := Path(words[index])):
            with as_usage_error(InputError):
                content = read_bytes(pipe)
            copy = Path(mkdtemp(prefix="kube-actors-replay-"), words[index - 1].lstrip("-"))
            write_private(copy, content)
            echo(f"note: the input from {pipe} is kept in {copy}, for replay commands", err=True)
            result[index] = str(copy)
    return result
