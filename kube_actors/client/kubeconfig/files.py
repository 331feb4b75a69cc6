"""Kubeconfig files: parsing, type checks and merging."""

import os
from collections.abc import Iterable
from pathlib import Path
from typing import Any

from attrs import define, field, frozen

from kube_actors.serialization import Document, InputError, read_document, shown

_Keys = tuple[str | int, ...]

# A type, [the shape of a list's items], or {field: shape}; the key ``str`` stands for any field.
# As in client-go, unknown fields are ignored and null is the same as absent.
_CLUSTER = {
    "server": str,
    "tls-server-name": str,
    "insecure-skip-tls-verify": bool,
    "certificate-authority": str,
    "certificate-authority-data": str,
    "proxy-url": str,
    "disable-compression": bool,
    "extensions": [{"name": str}],
}
_EXEC = {
    **dict.fromkeys(("command", "apiVersion", "installHint", "interactiveMode"), str),
    "args": [str],
    "env": [{"name": str, "value": str}],
    "provideClusterInfo": bool,
}
_USER = {
    **dict.fromkeys(("client-certificate", "client-certificate-data"), str),
    **dict.fromkeys(("client-key", "client-key-data"), str),
    **dict.fromkeys(("token", "tokenFile", "username", "password", "as", "as-uid"), str),
    "as-groups": [str],
    "as-user-extra": {str: [str]},
    "auth-provider": {"name": str},
    "exec": _EXEC,
}
_CONTEXT = dict.fromkeys(("cluster", "user", "namespace"), str)
_FILE = {
    **dict.fromkeys(("apiVersion", "kind", "current-context"), str),
    "clusters": [{"name": str, "cluster": _CLUSTER}],
    "users": [{"name": str, "user": _USER}],
    "contexts": [{"name": str, "context": _CONTEXT}],
}
_TYPES = {str: "a string (quote it)", bool: "true or false", list: "a list", dict: "a mapping"}


class BadKubeconfig(ValueError):
    """The kubeconfig is invalid or unusable; the message names the file and, if known, the line."""


class MissingKubeconfig(BadKubeconfig):
    """None of the kubeconfig files exists."""


@frozen
class Section:
    """One entry of a kubeconfig, such as a cluster or a user, together with where it was defined.

    The location is used in error messages and to resolve relative file paths.
    """

    document: Document
    keys: _Keys
    fields: dict[str, Any] = field(repr=False)
    label: str = ""
    directory: str = field()

    @directory.default
    def _absolute_directory(self) -> str:
        # Fixed at loading: a token file is read again after the process has changed directory.
        return os.path.dirname(os.path.abspath(self.document.source))

    def text(self, name: str) -> str:
        """Return a string field, "" if it is absent."""
        return str(self.fields.get(name) or "")

    def path(self, name: str) -> Path | None:
        """Return a path field, relative to the directory of the file that defines it."""
        return Path(self.directory, self.text(name)) if self.text(name) else None

    def error(self, problem: str, *keys: str | int) -> BadKubeconfig:
        """Make an error that names the file and the line of a field."""
        text = f"{self.label}: {problem}" if self.label else problem
        return BadKubeconfig(str(self.document.error(text, *self.keys, *keys)))


@define
class Merged:
    """The clusters, users and contexts of several kubeconfig files, merged by name.

    ``current`` is the first file that sets current-context.
    """

    sources: list[str] = field(factory=list)
    current: Section | None = None
    clusters: dict[str, Section] = field(factory=dict)
    users: dict[str, Section] = field(factory=dict)
    contexts: dict[str, Section] = field(factory=dict)

    def add(self, document: Document) -> None:
        """Add a kubeconfig's entries, except for names that are taken. Raises BadKubeconfig."""
        file = _checked(document)
        self.sources.append(document.source)
        if self.current is None and file.text("current-context"):
            self.current = file
        self.clusters = _entries(file, "cluster") | self.clusters
        self.users = _entries(file, "user") | self.users
        self.contexts = _entries(file, "context") | self.contexts


def merge_files(paths: Iterable[Path]) -> Merged:
    """Read the kubeconfig files that exist among ``paths``, and merge them.

    If several files define a cluster, user or context of the same name, the first file's entry is
    used as a whole.

    Raises:
        BadKubeconfig: a file cannot be read or is malformed, even if nothing in it is needed.
    """
    merged = Merged()
    for path in paths:
        try:
            document = read_document(path, allow_duplicates=True)
        except InputError as error:
            if isinstance(error.__cause__, FileNotFoundError):
                continue
            raise BadKubeconfig(str(error)) from None
        merged.add(document)
    return merged


def _checked(document: Document) -> Section:
    fields = {} if document.value is None else document.value
    file = Section(document, (), fields)
    if not isinstance(fields, dict):
        raise file.error("not a kubeconfig: expected a mapping with clusters and contexts")
    _check_types(file, fields, _FILE, ())
    for name, expected in (("kind", "Config"), ("apiVersion", "v1")):
        if file.text(name) not in ("", expected):
            problem = f"not a kubeconfig: {name} is {shown(file.text(name))}, not {expected}"
            raise file.error(problem, name)
    return file


def _check_types(file: Section, value: Any, shape: Any, keys: _Keys) -> None:
    if value is None:
        return
    expected = shape if isinstance(shape, type) else type(shape)
    if not isinstance(value, expected):
        path = "".join(f"[{key}]" if isinstance(key, int) else f".{key}" for key in keys)
        raise file.error(f"{path[1:]} must be {_TYPES[expected]}", *keys)
    if isinstance(value, list):
        for index, item in enumerate(value):
            _check_types(file, item, shape[0], (*keys, index))
    elif isinstance(value, dict):
        for name, item in value.items():
            if (inner := shape.get(name, shape.get(str))) is not None:
                _check_types(file, item, inner, (*keys, name))


def _entries(file: Section, noun: str) -> dict[str, Section]:
    entries: dict[str, Section] = {}
    for index, entry in enumerate(file.fields.get(f"{noun}s") or ()):
        name, fields = (entry or {}).get("name") or "", (entry or {}).get(noun) or {}
        if name in entries:
            raise file.error(f"duplicate name {name!r} in {noun}s", f"{noun}s", index, "name")
        entries[name] = Section(
            file.document, (f"{noun}s", index, noun), fields, f"{noun} {name!r}"
        )
    return entries
