"""Builds a copy of an image's root with the real file owners, for a user with subordinate IDs.

Only a directory's owner can delete its entries. So the current user keeps owning all directories,
and each container changes their owners in its own writable layer.
"""

import hashlib
import marshal
import os
from contextlib import suppress
from pathlib import Path

import orjson

from kube_actors.node.images.errors import refusing
from kube_actors.node.images.layers import Allowance, Owners, lay
from kube_actors.node.images.stored_image import StoredImage
from kube_actors.serialization import remove_tree

with suppress(ImportError):  # Only real pods use images, and they need Linux.
    import fcntl

_DIRECTORIES = "directories"


def owned_root(image: StoredImage) -> tuple[Path, str]:
    """Return the image's root with real file owners, and the path of a list of its directories.

    The list is a ``marshal`` file of paths, owners and modes. Both are built at the first call for
    the current ID mapping. Raises BadImage.
    """
    maps = b"".join(Path(f"/proc/self/{kind}_map").read_bytes() for kind in ("uid", "gid"))
    place = image.root.with_name(f"owners-{hashlib.sha256(maps).hexdigest()[:12]}")
    if not place.exists():
        with refusing(), place.with_suffix(".lock").open("w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            if not place.exists():
                _build(image.root.parent, place.with_suffix(".new"))
                place.with_suffix(".new").rename(place)
    return place / "root", str(place / _DIRECTORIES)


def _build(image: Path, place: Path) -> None:
    remove_tree(place)
    (root := place / "root").mkdir(parents=True)
    root.chmod(0o755)
    owners: Owners = {}
    for digest in (
        orjson.loads((image / "config.json").read_bytes())["rootfs"].get("diff_ids") or ()
    ):
        lay(image / "layers" / digest.removeprefix("sha256:"), root, Allowance(), owners)
    real = root.resolve()
    kept = [
        (os.fsencode(path.relative_to(root)), *owner)
        for path, owner in owners.items()
        # A later layer may have removed the directory, or put a symbolic link on its path.
        if owner != (0, 0, 0o755)
        and path.is_dir()
        and path.resolve() == real / path.relative_to(root)
    ]
    (place / _DIRECTORIES).write_bytes(marshal.dumps(kept, 2))
