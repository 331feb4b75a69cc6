"""Keeps a data directory deletable although pods have written to it with subordinate IDs.

While no cluster runs, every directory belongs to the user, and a file says whose it was.
"""

import json
import os
import stat
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from kube_actors.serialization import write_private

OWNERS = "directory-owners.json"
_Owner = tuple[str, int, int, int]
"""A directory's relative path, UID, GID and mode."""


@contextmanager
def lent_to_pods(nodes: Path) -> Iterator[None]:
    """Give the directories below ``nodes`` to their owners during the block, and take them back."""
    listing, real = nodes / OWNERS, nodes.resolve()
    with suppress(FileNotFoundError):
        for path, uid, gid, mode in json.loads(listing.read_bytes()):
            if (place := real / path).is_dir() and place.resolve() == place:
                with suppress(OSError):  # The user's IDs have become fewer.
                    os.chown(place, uid, gid)
                    place.chmod(mode)
        listing.unlink()
    try:
        yield
    finally:
        if owners := list(_foreign(real)):
            with suppress(OSError):  # On a full disk, the owners are kept instead.
                write_private(listing, json.dumps(owners).encode())
                for path, _, _, mode in owners:
                    os.chown(real / path, 0, 0)
                    (real / path).chmod(mode | stat.S_IRWXU)


def _foreign(root: Path) -> Iterator[_Owner]:
    for directory, _, _ in os.walk(root):
        with suppress(OSError):
            found = os.lstat(directory)
            if found.st_uid or ~found.st_mode & stat.S_IRWXU:
                mode = stat.S_IMODE(found.st_mode)
                yield os.path.relpath(directory, root), found.st_uid, found.st_gid, mode
