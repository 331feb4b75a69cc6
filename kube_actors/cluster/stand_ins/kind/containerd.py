"""Checks ``containerdConfigPatches``: no containerd runs here, so a patch must be harmless."""

import tomllib
from collections.abc import Iterator
from fnmatch import fnmatchcase
from typing import Final

from kube_actors.cluster.stand_ins.kind.kubeadm import UNSUPPORTED
from kube_actors.serialization import Malformed

_HARMLESS: Final = (
    "version",
    # The directory is empty until a script fills it with `docker exec`, which fails here.
    "plugins.*.registry.config_path",
    # These lead a node of kind to a registry on the machine, which a node here reaches directly.
    "plugins.*.registry.*.localhost:*",
    "plugins.*.registry.*.127.0.0.1:*",
    *("plugins.*.snapshotter", "plugins.*.discard_unpacked_layers"),
    *("plugins.*.max_concurrent_downloads", "plugins.*.sandbox_image"),
)


def check_patch(text: str, origin: str) -> None:
    """Raise Malformed, with the path ``origin``, for a setting that would have an effect."""
    try:
        patch = tomllib.loads(text)
    except tomllib.TOMLDecodeError as error:
        raise Malformed(origin, f"not valid TOML: {error.msg}") from None
    for name in _names(patch):
        if not any(fnmatchcase(name, pattern) for pattern in _HARMLESS):
            raise Malformed(origin, f"{name}: {UNSUPPORTED}")


def _names(table: dict[str, object]) -> Iterator[str]:
    for key, value in table.items():
        if isinstance(value, dict):
            yield from (f"{key}.{name}" for name in _names(value))
        else:
            yield key
