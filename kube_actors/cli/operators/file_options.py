"""Lets the file options of ``kube-actors test`` take a shell glob or a pipe."""

import re
from collections.abc import Sequence
from contextlib import suppress
from itertools import takewhile
from os.path import exists
from pathlib import Path
from tempfile import mkdtemp

import click

from kube_actors.cli.errors import as_usage_error
from kube_actors.cli.output import echo

_REPEATABLE = ("--step", "--setup", "--expect", "--always", "--from", "--values")
_SINGLE = ("--example", "--stand-ins", "--images")
_TAKE_CHARTS, _TAKE_CHECKS = ("--setup", "--from"), ("--expect", "--always")
_TAKE_DIRECTORIES = ("--step", *_TAKE_CHARTS, *_TAKE_CHECKS)
_PACKAGE_FILES = ("Chart.yaml", "kustomization.yaml", "kustomization.yml", "Kustomization")
_SUFFIXES = (".yaml", ".yml", ".json")


def repeat_file_options(words: Sequence[str]) -> list[str]:
    """Repeat an option for the paths that directly follow its own, up to the last that suits it.

    Otherwise the further files of ``--step steps/*.yaml`` would become the operator's arguments,
    and go untested. A later path, such as a configuration file, stays the operator's argument, and
    so do the words from ``--`` on. Raises UsageError if the option takes one file.
    """
    end = words.index("--") if "--" in words else len(words)
    result = list(words[: min(end, 2)])
    for index in range(2, end):
        option, value = result[-2:]
        word = words[index]
        if option in (*_REPEATABLE, *_SINGLE) and _is_path(word) and exists(value):
            paths = map(Path, takewhile(_is_path, words[index:end]))
            if not any(_suits(option, path, Path(value)) for path in paths):
                echo(f"note: {word} is passed to the operator, not to {option}", err=True)
            elif option in _SINGLE:
                raise click.UsageError(
                    f"{option} takes one file, but {word} follows {value}: run the command once "
                    "for each file, or put the operator's own arguments after --"
                )
            else:
                result.append(option)
        result.append(word)
    return [*result, *words[end:]]


def _is_path(word: str) -> bool:
    return not word.startswith("-") and exists(word)


def _suits(option: str, path: Path, first: Path) -> bool:
    """Check whether a path looks like input for an option whose own value is ``first``.

    Faulty input counts too, so that the option reports it and it does not go untested.
    """
    from kube_actors.serialization import has_suffix, is_stream

    if is_stream(path):  # It can be read only once.
        return True
    if path.is_dir():
        files = filter(Path.is_file, path.iterdir())
        return option in _TAKE_DIRECTORIES and any(_suits(option, each, first) for each in files)
    if option in _TAKE_CHARTS and (path.name in _PACKAGE_FILES or has_suffix(path, [".tgz"])):
        return True
    keys, is_mapping = _keys_in(path)
    if path.suffix == ".py":
        return option in _TAKE_CHECKS and "check" in keys
    if option == "--values":
        return is_mapping or has_suffix(path, _SUFFIXES)
    if option in ("--stand-ins", "--images"):
        return is_stream(first) or bool(keys & _keys_in(first)[0])
    if option in _TAKE_CHECKS:
        return bool(keys & {"kind", "cel"}) or (not keys and has_suffix(path, _SUFFIXES))
    # An operator's own configuration may have an apiVersion and a kind, but has no metadata.
    is_manifest = bool(keys & {"apiVersion", "kind"} and keys & {"metadata", "items", "spec"})
    is_scenario = option == "--step" and "steps" in keys
    return is_manifest or is_scenario or (not keys and has_suffix(path, _SUFFIXES))


def _keys_in(path: Path) -> tuple[set[str], bool]:
    """Return the top-level keys of a YAML or JSON file and True, or else its words and False."""
    from kube_actors.serialization import InputError, parse_documents, read_text

    text = ""
    with suppress(InputError):
        text = read_text(path)
        values = [each.value for each in parse_documents(text, allow_duplicates=True)]
        items = [item for each in values for item in (each if isinstance(each, list) else [each])]
        if path.suffix != ".py" and all(isinstance(item, dict) for item in items):
            return {key for item in items for key in item}, True
    return set(re.findall(r"\w+", text)), False


def copy_pipes(words: Sequence[str]) -> list[str]:
    """Replace each pipe, as in ``--setup <(…)``, by a private copy that replay commands can read.

    Raises UsageError if a pipe cannot be read.
    """
    from kube_actors.serialization import InputError, is_stream, read_bytes, write_private

    result = list(words)
    end = words.index("--") if "--" in words else len(words)
    inputs = (*_REPEATABLE, *_SINGLE, *(() if "--update-accepted" in words else ["--accepted"]))
    for index in range(1, end):
        if words[index - 1] in inputs and is_stream(pipe := Path(words[index])):
            with as_usage_error(InputError):
                content = read_bytes(pipe)
            copy = Path(mkdtemp(prefix="kube-actors-replay-"), words[index - 1].lstrip("-"))
            write_private(copy, content)
            echo(f"note: the input from {pipe} is kept in {copy}, for replay commands", err=True)
            result[index] = str(copy)
    return result
