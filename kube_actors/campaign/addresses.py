"""Finds the IP addresses in a test's input, from which the test's pod network is chosen.

The pod network avoids those addresses. But if the input mentions the reserved block 240.0.0.0/8,
the pods stay in that block.
"""

import base64
import os
import re
import stat
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from ipaddress import IPv4Network
from itertools import chain, islice
from pathlib import Path
from types import FunctionType
from typing import Final

import attrs

from kube_actors.api import Object
from kube_actors.cluster import Image, PodNetworkName, PreferPrivate, hosts_and_subnets_in

_RESERVED: Final = re.compile(
    r"""
      (?<![\d.]) 240 (?:\.\d{1,3}){3} (?!\d|\.\d) (?:/\d\d?)?  # 240.0.0.0/8
    | (?<![\w.]) 240 (?:\.\d{1,3}){0,2} \.[*%]                 # 240.*, and MySQL's 240.%
    | (?<![^"'\0]) 240 (?:\.\d{1,3}){0,2} \.(?![^"'{$\0])      # startswith("240.")
    | (?<![\d.]) 240 (?:\\+\.|\[\.\])                          # a regular expression
    | (?<![\w-]) 240 (?:-\d{1,3}){3} (?=\.[a-z])               # the DNS name of a pod
    | fd00:6b61::f0[0-9a-f]{2}:[0-9a-f]*                       # the IPv6 counterpart
    """,
    re.VERBOSE,
)
_SKIPPED: Final = re.compile(
    r"\.git|\.?venv|\.\w+_cache|__pycache__|node_modules|site-packages|vendor|.*\.(html|log|md|svg)"
)
_IMPORT: Final = re.compile(r"^[ \t]*(?:from|import) +(\w+)", re.MULTILINE)
_FILES_MAX: Final = 2000
_FILE_BYTES_MAX: Final = 1 << 20
_DIRECTORY_BYTES_MAX: Final = 16 << 20


def prefer_private(
    network: PodNetworkName, objects: Iterable[Object], *inputs: object
) -> PodNetworkName | PreferPrivate:
    """Return a test cluster's ``pod_network``, which prefers private addresses where possible.

    The result lists the addresses in the test's input, for the cluster to avoid, and any mention of
    240.0.0.0/8. The choices ``loopback`` and ``reserved`` are returned unchanged.

    Args:
        network: The user's choice.
        objects: The API objects of the test.
        inputs: The test's other settings, in collections, attrs classes and functions. The files
            that they name are read too, as are the directories of images and of ``Path`` values.
    """
    if network in ("loopback", "reserved"):
        return network
    avoided: set[IPv4Network] = set()
    reserved_mention = ""
    for text in chain(map("\0".join, map(_object_texts, objects)), _input_texts(inputs)):
        avoided |= hosts_and_subnets_in(text)
        reserved_mention = reserved_mention or _reserved_mention(text)
    return PreferPrivate(network, frozenset(avoided), reserved_mention)


def _reserved_mention(text: str) -> str:
    """Return the first mention of the reserved block 240.0.0.0/8 in a text, or "".

    A mention of 240.0.0.0/4 does not count if the text also has 10.0.0.0/8. Such a text lists all
    special-purpose ranges: it was not written for our pods, and treats reserved and private
    addresses alike.
    """
    mentions = (match[0] for match in _RESERVED.finditer(text))
    ignored = "240.0.0.0/4" if "10.0.0.0/8" in text else ""
    return next((mention for mention in mentions if mention != ignored), "")


def _object_texts(obj: Object) -> Iterator[str]:
    if obj.get("kind") == "CustomResourceDefinition":
        return  # A CRD's descriptions contain example addresses.
    yield from map(str, _leaves(obj))
    for encoded in _leaves(obj.get("data" if obj.get("kind") == "Secret" else "binaryData")):
        with suppress(ValueError):
            yield base64.b64decode(str(encoded)).decode(errors="replace")


def _input_texts(inputs: object) -> Iterator[str]:
    for leaf in _leaves(inputs):
        if isinstance(leaf, Path) and os.path.isdir(leaf):
            yield from _directory_texts(leaf)
        else:
            yield (text := str(leaf))
            # A string may be a path, or a command line with the path of a script.
            for path in dict.fromkeys((text, *text.split())):
                yield (content := _file_text(path))
                if path.endswith(".py"):
                    yield from _imported_texts(content, Path(path).parent)


def _imported_texts(source: str, directory: Path) -> Iterator[str]:
    """Yield the text of the modules and packages that a script imports from its own directory."""
    for name in dict.fromkeys(_IMPORT.findall(source)):
        yield _file_text(directory / f"{name}.py")
        yield from _directory_texts(directory / name)


def _leaves(root: object) -> Iterator[str | Path]:
    """Yield the strings and paths in a nested value, which may have cycles."""
    pending = [root]
    seen: dict[int, object] = {}
    while pending:
        value = pending.pop()
        if isinstance(value, str | Path):
            yield value
        elif id(value) not in seen:
            seen[id(value)] = value
            pending += reversed(_parts(value))


def _parts(value: object) -> list[object]:
    if isinstance(value, Image):
        directories = filter(None, (getattr(value, "directory", ""), *value.directories.values()))
        return [value.entrypoint, value.arguments, value.env, *map(Path, directories)]
    if isinstance(value, Mapping):
        return [*value.keys(), *value.values()]
    if isinstance(value, list | tuple):
        return list(value)
    if isinstance(value, FunctionType):
        # A Python check leads to its source file. A YAML check keeps its data in its closure.
        parts: list[object] = [value.__code__.co_filename]
        for cell in value.__closure__ or ():
            with suppress(ValueError):  # The variable may be unbound.
                parts.append(cell.cell_contents)
        return parts
    if attrs.has(value_type := type(value)):
        return [getattr(value, field.name, None) for field in attrs.fields(value_type)]
    return []


def _directory_texts(directory: Path) -> Iterator[str]:
    """Yield the text of a directory's files, up to a limit. Dependencies and logs are skipped."""
    size = 0
    for path in islice(_source_files(directory), _FILES_MAX):
        yield (text := _file_text(path))
        size += len(text)
        if size > _DIRECTORY_BYTES_MAX:
            return


def _source_files(directory: Path) -> Iterator[Path]:
    for parent, subdirectories, names in os.walk(directory):
        subdirectories[:] = sorted(name for name in subdirectories if not _SKIPPED.fullmatch(name))
        yield from (Path(parent, name) for name in sorted(names) if not _SKIPPED.fullmatch(name))


def _file_text(path: str | Path) -> str:
    """Return the content of a regular text file of moderate size, and "" for any other path."""
    with suppress(OSError, ValueError):
        status = os.stat(path)
        if stat.S_ISREG(status.st_mode) and 0 < status.st_size <= _FILE_BYTES_MAX:
            content = Path(path).read_bytes()
            return "" if b"\0" in content else content.decode(errors="replace")
    return ""
