"""Makes files appear to the guest at absolute paths that do not exist, as volume mounts do.

Only Python's file functions see them; C libraries and subprocesses do not.
"""

from __future__ import annotations

import builtins
import io
import os
import pathlib
import ssl
import tempfile
import types
from typing import Any

from .clocks import Builtin

_FUNCTIONS = ("stat", "lstat", "open", "access", "listdir", "scandir", "mkdir", "chmod", "unlink")
_files: dict[str, str] = {}
_directories: dict[str, str] = {}


def mount(spec: dict[str, Any]) -> None:
    """Serve each of ``paths``, and its directories that do not exist, from below ``root``."""
    root, paths, tempfile.tempdir = spec["root"], spec["files"], spec["temporary"]
    for path in paths:
        _mount(path, root + path)
        if path.startswith("/var/run/"):  # In an image, /var/run is a link to /run.
            _mount(path[len("/var") :], root + path)


def _mount(path: str, source: str) -> None:
    _files[path] = source
    while not os.path.exists(path := os.path.dirname(path)):
        source = _directories[path] = os.path.dirname(source)


def _translate(path: Any) -> Any:
    name = os.fspath(path) if isinstance(path, os.PathLike) else path
    if not isinstance(name, str) or not name.startswith("/"):
        return path
    name = os.path.normpath(name)
    if found := _files.get(name) or _directories.get(name):
        return found
    parent, base = os.path.split(name)
    return os.path.join(_directories[parent], base) if parent in _directories else path


def _redirected(real: Any) -> Any:
    def function(*arguments: Any, **options: Any) -> Any:
        for name in options.keys() & {"file", "path"}:
            options[name] = _translate(options[name])
        return real(*map(_translate, arguments[:1]), *arguments[1:], **options)

    replacement = Builtin(function, real.__name__)
    for supported in (os.supports_dir_fd, os.supports_fd, os.supports_follow_symlinks):
        if real in supported:
            supported.add(replacement)
    return replacement


def install() -> None:
    """Replace the functions that open or inspect a path."""
    # Up to Python 3.10, pathlib keeps references of its own to these functions.
    if accessor := getattr(pathlib, "_NormalAccessor", None):
        for name in vars(accessor).keys() & _FUNCTIONS:
            if isinstance(function := vars(accessor)[name], types.BuiltinFunctionType):
                setattr(accessor, name, _redirected(function))
    vars(os).update({name: _redirected(getattr(os, name)) for name in _FUNCTIONS})
    vars(builtins)["open"] = vars(io)["open"] = _redirected(open)
    real = ssl.SSLContext.load_cert_chain

    def load_cert_chain(
        self: Any, certfile: Any, keyfile: Any = None, password: Any = None
    ) -> None:
        real(self, _translate(certfile), _translate(keyfile), password)

    ssl.SSLContext.load_cert_chain = load_cert_chain  # type: ignore[method-assign]
