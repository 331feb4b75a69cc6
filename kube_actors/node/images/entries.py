"""Parser of image catalogue entries, as they are written in YAML and JSON files."""

import os
import signal
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from attrs import field, frozen

from kube_actors.node.images.catalogue import Image, resolve_user
from kube_actors.node.images.python_image import PythonImage
from kube_actors.serialization import Malformed, StrictConverter, shown


@frozen
class _Entry:
    entrypoint: tuple[str, ...] = ()
    arguments: tuple[str, ...] = ()
    env: Mapping[str, str] = field(factory=dict, repr=False)
    working_dir: str = ""
    directories: Mapping[str, str] = field(factory=dict)
    stop_signal: int | str = "SIGTERM"
    user: int | str | None = None
    base: str = ""
    python: str | None = None
    interpreter: str | None = None


_ENTRIES = StrictConverter(camel=True)


def parse_images(value: Any, base: Path) -> dict[str, Image]:
    """Convert a parsed mapping of image names to catalogue entries.

    Relative host directories are resolved against ``base``. Raises Malformed, with a path that
    starts at the image's name.
    """
    if not isinstance(value, dict) or not value:
        example = "shop: [python, -m, shop]"
        raise Malformed("", f"expected image names with their commands, such as `{example}`")
    fields = {n: {"entrypoint": v} if isinstance(v, list) else v for n, v in value.items()}
    for name, entry in fields.items():
        if not isinstance(entry, dict):
            raise Malformed(name, f"expected a command as a list, or an object, got {shown(entry)}")
    entries = _ENTRIES.read(dict[str, _Entry], fields)
    return {name: _image(name, entry, base) for name, entry in entries.items()}


def _python_image(name: str, entry: _Entry, base: Path, stop_signal: int) -> PythonImage:
    if entry.directories or entry.base or entry.user is not None:
        other = "directories" if entry.directories else "base" if entry.base else "user"
        raise Malformed(f"{name}.{other}", "cannot be combined with `python`")
    interpreter = entry.interpreter and os.path.expanduser(entry.interpreter)
    if interpreter and ("/" in interpreter or os.path.exists(base / interpreter)):
        interpreter = str((base / interpreter).absolute())
    try:
        return PythonImage(
            base / os.path.expanduser(entry.python or ""),
            interpreter,
            entrypoint=entry.entrypoint,
            arguments=entry.arguments,
            env=entry.env,
            working_dir=entry.working_dir,
            stop_signal=stop_signal,
        )
    except ValueError as error:
        raise Malformed(name, str(error)) from None


def _image(name: str, entry: _Entry, base: Path) -> Image:
    signals = {key: known for known in signal.Signals for key in (known.name, known.value)}
    if entry.stop_signal not in signals:
        problem = f"expected a signal such as SIGTERM or 15, got {shown(entry.stop_signal)}"
        raise Malformed(f"{name}.stopSignal", problem)
    if entry.python is not None:
        return _python_image(name, entry, base, signals[entry.stop_signal])
    if entry.interpreter is not None:
        raise Malformed(
            f"{name}.interpreter",
            "this field works only together with `python`, which names the program's directory",
        )
    directories = {inside: (base / ours).absolute() for inside, ours in entry.directories.items()}
    for inside, ours in directories.items():
        if not os.path.exists(ours):
            raise Malformed(f"{name}.directories.{inside}", f"{ours} does not exist")
    try:
        server = Image(base=entry.base).base_server()
    except ValueError as error:
        raise Malformed(f"{name}.base", str(error)) from None
    if entry.user not in (None, server and server.user):
        try:
            assert entry.user is not None
            resolve_user(entry.user)
        except ValueError as error:
            raise Malformed(f"{name}.user", str(error)) from None
    return Image(
        entry.entrypoint,
        entry.arguments,
        entry.env,
        entry.working_dir,
        directories,
        signals[entry.stop_signal],
        entry.user,
        base=entry.base,
    )
