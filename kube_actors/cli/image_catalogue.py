"""Parser of the image catalogue file (``--images``), the equivalent of ``Cluster(images=...)``."""

import os
import signal
from collections.abc import Mapping
from functools import partial
from pathlib import Path
from typing import Any

import click
from attrs import field, frozen

from kube_actors.node.images import Image
from kube_actors.serialization import InputError, Malformed, StrictConverter, read_document, shown


@frozen
class _Entry:
    entrypoint: tuple[str, ...] = ()
    arguments: tuple[str, ...] = ()
    env: Mapping[str, str] = field(factory=dict)
    working_dir: str = ""
    directories: Mapping[str, str] = field(factory=dict)
    stop_signal: int | str = "SIGTERM"


_ENTRIES = StrictConverter(camel=True)


def read_images(path: Path | None) -> dict[str, Image]:
    """Read the ``--images`` file, which maps image names to the local programs that they run.

    Relative host directories are resolved against the file's directory. Raises UsageError.
    """
    if path is None:
        return {}
    try:
        return read_document(path).convert(partial(_catalogue, path.parent))
    except InputError as error:
        raise click.UsageError(str(error)) from None


def _catalogue(base: Path, value: Any) -> dict[str, Image]:
    if not isinstance(value, dict) or not value:
        example = "shop: [python, -m, shop]"
        raise Malformed("", f"expected image names with their commands, such as `{example}`")
    fields = {n: {"entrypoint": v} if isinstance(v, list) else v for n, v in value.items()}
    for name, each in fields.items():
        if not isinstance(each, dict):
            raise Malformed(name, f"expected a command as a list, or an object, got {shown(each)}")
    entries = _ENTRIES.read(dict[str, _Entry], fields)
    return {name: _image(name, entry, base) for name, entry in entries.items()}


def _image(name: str, entry: _Entry, base: Path) -> Image:
    signals = {key: each for each in signal.Signals for key in (each.name, each.value)}
    if entry.stop_signal not in signals:
        problem = f"expected a signal such as SIGTERM or 15, got {shown(entry.stop_signal)}"
        raise Malformed(f"{name}.stopSignal", problem)
    directories = {inside: (base / ours).absolute() for inside, ours in entry.directories.items()}
    for inside, ours in directories.items():
        if not os.path.exists(ours):
            raise Malformed(f"{name}.directories.{inside}", f"{ours} does not exist")
    return Image(
        entry.entrypoint,
        entry.arguments,
        entry.env,
        entry.working_dir,
        directories,
        signals[entry.stop_signal],
    )
