"""Puts the replacements in place in the template, and fills the mount table in each guest."""

from __future__ import annotations

import _io
import io
import mmap
import os
import posix
import ssl
import sys
import tempfile
import types
from contextlib import suppress
from functools import partial
from typing import Any
from urllib.parse import quote

from ..builtin_types import Builtin
from ..isolation import skip_syncs
from ..kernel import kernel
from ..origins import SHIM, STDLIB
from . import descriptors, locks, namespace, paths
from .table import Mount, file_type, table

_CAPABILITIES = ("dir_fd", "fd", "follow_symlinks", "effective_ids")
_HOLDERS = (("pathlib", "_NormalAccessor"), ("glob", "_StringGlobber"))
"""Classes that keep references of their own to file functions, in some versions of Python."""


class _Function(Builtin):
    """A replaced function that is pickled by name, as the real one is."""

    def __init__(self, function: Any, module: str, name: str) -> None:
        super().__init__(function, name)
        self.__module__ = module

    def __reduce__(self) -> Any:
        return self.__name__


def install() -> None:
    """Replace the file functions, also where the standard library has copied them."""
    locks.install()
    replaced = {id(open): _Function(partial(descriptors.open_file, open), "io", "open")}
    for names, function in {**paths.FUNCTIONS, **descriptors.FUNCTIONS}.items():
        for name in vars(os).keys() & names.split():
            real = getattr(os, name)
            replaced[id(real)] = _Function(partial(function, real), "os", name)
            for capability in _CAPABILITIES:
                if real in (supported := getattr(os, "supports_" + capability)):
                    supported.add(replaced[id(real)])
    ours = __name__.partition(".")[0]
    holders: list[Any] = [
        module
        for name, module in sys.modules.items()
        if module not in (posix, _io) and not name.startswith(ours)
    ]
    holders += [getattr(sys.modules.get(module), name, None) for module, name in _HOLDERS]
    for holder in holders:
        for name, value in list(getattr(holder, "__dict__", {}).items()):
            key = id(value.__func__ if type(value) is staticmethod else value)
            if key in replaced:
                setattr(holder, name, replaced[key])
    for method in vars(vars(tempfile)["_TemporaryFileCloser"]).values():
        if defaults := getattr(method, "__defaults__", None):
            method.__defaults__ = tuple(replaced.get(id(value), value) for value in defaults)
    vars(io)["FileIO"], vars(mmap)["mmap"] = descriptors.FileIO, descriptors.Mapping


def mount(spec: dict[str, Any]) -> None:
    """Give the guest the file system that ``FileSystem.spec`` describes."""
    root, *mounts = (Mount(*entry) for entry in spec["mounts"])
    # The interpreter's directories stay writable, for its bytecode cache.
    python = sorted({os.path.realpath(path) for path in (sys.prefix, sys.base_prefix, STDLIB)})
    needed = {os.path.abspath(path) for path in (*python, sys.prefix, SHIM, *sys.path)}
    optional = [Mount(path, os.path.realpath(path), True, "host") for path in sorted(needed)]
    packages = [path for path in sys.path if path.endswith("-packages") and file_type(path)]
    if root.kind != "host":
        mounts += [Mount(path, os.path.realpath(path), False, "host") for path in packages]
        skip_syncs()
    table.mounts[""] = root
    for entry in sorted(mounts + optional, key=lambda entry: entry.path.count("/")):
        if entry in mounts or (file_type(entry.source) and not os.path.exists(entry.path)):
            table.add(entry, spec["layer"])
    fixed = (STDLIB, *packages, "/proc", "/dev/fd")
    table.libraries = (*(path + "/" for path in fixed), "/dev/std")
    if spec["stage"]:
        table.entered = namespace.enter(list(table.mounts.values()), spec["stage"])
    if not table.entered:
        _translate_certificates()
    if spec["stage"] and not table.entered:
        _translate_imports()
        _translate_sqlite()
        if root.kind != "host":
            kernel.exposes_machine = True
            kernel.note("there is no mount namespace: only Python code and sqlite see its volumes")
    sys.path_importer_cache.clear()
    tempfile.tempdir = spec["temporary"]


def _translated(path: Any) -> Any:
    return paths.target(path, table.find(path))


def _translate_certificates() -> None:
    context: Any = ssl.SSLContext
    chain = context.load_cert_chain

    def load_chain(self: Any, certfile: Any, keyfile: Any = None, password: Any = None) -> None:
        chain(self, _translated(certfile), _translated(keyfile), password)

    context.load_cert_chain = load_chain


def _translate_imports() -> None:
    vars(io)["open_code"] = partial(paths.read, _io.open_code)
    vars(sys.modules["_frozen_importlib_external"]).update(
        _os=types.SimpleNamespace(**{**vars(posix), **vars(os)}), _io=io
    )


def _translate_sqlite() -> None:
    with suppress(ImportError):
        import sqlite3

        real = sqlite3.connect

        def connect(database: Any, *more: Any, **options: Any) -> Any:
            name, scheme, mark, query = os.fsdecode(database), "", "", ""
            if name.startswith("file:"):
                scheme, (name, mark, query) = "file:", name[len("file:") :].partition("?")
            if name != ":memory:" and "mode=memory" not in query:
                place = table.find(name)
                name = paths.target(name, place)
                if place and place.mount.read_only:
                    path = name if scheme else quote(name)
                    scheme, name, mark, query = "file:", path, "?", "mode=ro"
                    options["uri"] = True
            connection = real(scheme + name + mark + query, *more, **options)
            if kernel.exposes_machine:
                connection.set_authorizer(authorize)
            return connection

        def authorize(action: int, name: str | None, *_: object) -> int:
            # SQLite would look for an attached file, or that of VACUUM INTO, on the machine.
            is_file = action == sqlite3.SQLITE_ATTACH and name not in ("", ":memory:")
            return sqlite3.SQLITE_DENY if is_file else sqlite3.SQLITE_OK

        vars(sqlite3)["connect"] = vars(sqlite3.dbapi2)["connect"] = connect
