"""Garbage collection for the image store.

An image is deleted once it is neither named nor in use. When the disk is nearly full (the kubelet's
default thresholds), unused pulled images are evicted too. The functions that delete need the
store's lock on names, and the scratch directory that comes with that lock.
"""

import shutil
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from kube_actors.node.images.stored_image import PULLED_MARKER
from kube_actors.serialization import remove_tree

with suppress(ImportError):  # Only real pods use images, and they need Linux.
    import fcntl

_FULL, _ROOMY = 0.85, 0.80
"""The used share of the disk at which eviction starts, and the share at which it stops."""
_YOUNG_S = 120.0
"""An image that was used this recently is not evicted."""


def unnamed_images(store: Path, named_ids: Iterable[str]) -> list[Path]:
    """Return the directories of the store's images whose IDs are not in ``named_ids``."""
    named = set(named_ids)
    return [image for image in store.glob("images/*") if f"sha256:{image.name}" not in named]


def discard_unnamed(store: Path, scratch: Path, named_ids: Iterable[str]) -> None:
    """Move images that are neither named nor in use to ``scratch``, to be deleted there."""
    for image in unnamed_images(store, named_ids):
        with suppress(OSError), _unused(image):
            image.rename(scratch / image.name)


def is_nearly_full(store: Path) -> bool:
    """Check whether the store's disk is so full that pulled images should be evicted."""
    return _used_share(store) >= _FULL


def evict_pulled(store: Path, scratch: Path, remove_names: Callable[[str], None]) -> None:
    """Delete unused pulled images, least recently used first, until the disk has room.

    ``remove_names`` is called with the ID of each image before the image is deleted.
    """
    now, markers = scratch.stat().st_mtime, store.glob(f"images/*/{PULLED_MARKER}")
    for used_at, image in sorted((each.stat().st_mtime, each.parent) for each in markers):
        if now - used_at < _YOUNG_S or _used_share(scratch) <= _ROOMY:
            break
        with suppress(OSError), _unused(image):
            # Remove the names first, so that the image is still collected after a crash here.
            remove_names(f"sha256:{image.name}")
            remove_tree(image.rename(scratch / image.name))


@contextmanager
def _unused(image: Path) -> Iterator[None]:
    """Lock an image exclusively; raises OSError if it is in use."""
    with (image / "config.json").open() as held:
        fcntl.flock(held, fcntl.LOCK_EX | fcntl.LOCK_NB)
        yield


def _used_share(path: Path) -> float:
    usage = shutil.disk_usage(path)
    return 1 - usage.free / max(1, usage.total)
