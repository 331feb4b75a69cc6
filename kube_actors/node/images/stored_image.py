"""An image in the local store: its root directory, its program and its users."""

import os
import re
from contextlib import suppress
from pathlib import Path
from signal import Signals

import orjson

from kube_actors.node.confinement import read_some
from kube_actors.node.images.catalogue import Image
from kube_actors.node.images.errors import BadImage
from kube_actors.node.images.layers import within

with suppress(ImportError):  # Only real pods use images, and they need Linux.
    import fcntl

PULLED_MARKER = "pulled"
"""Marks an image as evictable (not from ``images load``). The file's mtime is the last use."""
_TABLE_BYTES_MAX = 1 << 20
_RTMIN, _RTMAX = 34, 64


def read_program(config: bytes) -> tuple[Image, str, tuple[str, ...]]:
    """Return the program, the ``USER`` and the ``VOLUME`` paths of an image's configuration."""
    settings = orjson.loads(config).get("config") or {}
    env = dict(each.partition("=")[::2] for each in settings.get("Env") or ())
    entry, arguments = (tuple(map(str, settings.get(key) or ())) for key in ("Entrypoint", "Cmd"))
    number = _stop_signal(str(settings.get("StopSignal")))
    working_dir = str(settings.get("WorkingDir") or "")
    program = Image(entry, arguments, env, working_dir, stop_signal=number)
    return program, str(settings.get("User") or 0), tuple(settings.get("Volumes") or ())


def _stop_signal(text: str) -> int:
    """Parse ``SIGQUIT``, ``quit``, ``3`` or ``SIGRTMIN+3``; default to SIGTERM."""
    name = text.upper().removeprefix("SIG")
    if found := re.fullmatch(r"([0-9]{1,2})|RTMIN(\+[0-9]{1,2})?|RTMAX(-[0-9]{1,2})?", name):
        base = {"RTMIN": _RTMIN, "RTMAX": _RTMAX}.get(name[:5], 0)
        number = base + int(found[1] or found[2] or found[3] or 0)
        return number if 0 < number <= _RTMAX else Signals.SIGTERM
    return Signals.__members__.get(f"SIG{name}", Signals.SIGTERM)


def _id(text: str) -> int:
    if not 0 <= int(text) < 1 << 31:
        raise ValueError(text)
    return int(text)


class StoredImage:
    """A handle to an image in the local store, which prevents its garbage collection until closed.

    ``volumes`` are its ``VOLUME`` paths. The constructor raises OSError if the image is missing.
    """

    def __init__(self, place: Path) -> None:
        self.id, self.root = f"sha256:{place.name}", place / "root"
        self._held = (place / "config.json").open("rb")
        try:
            fcntl.flock(self._held, fcntl.LOCK_SH | fcntl.LOCK_NB)
            config = (place / "config.json").read_bytes()
            self.program, self._user, self.volumes = read_program(config)
        except OSError:
            self._held.close()
            raise

    def user(self, uid: int | None, gid: int | None) -> tuple[int, int, list[int]]:
        """Return the UID, GID and supplementary groups that a container of this image runs with.

        The arguments override the image's own user and group, unless they are None. Raises
        BadImage.
        """
        name, _, group = (self._user if uid is None else str(uid)).partition(":")
        user = next((e for e in self._table("passwd") if name in (e[0], e[2])), ["", "", name, "0"])
        groups = self._table("group")
        group = next((each[2] for each in groups if each[0] == group), group) or user[3]
        try:
            others = [_id(each[2]) for each in groups if user[0] and user[0] in each[3].split(",")]
            return _id(user[2]), _id(group) if gid is None else gid, others
        except ValueError:
            raise BadImage(
                f"the image has no user {self._user!r} in /etc/passwd and /etc/group; "
                "add the user, or give USER as a number"
            ) from None

    @property
    def user_name(self) -> str:
        """The image's ``USER`` if that is a name and not a number; otherwise ""."""
        name = self._user.partition(":")[0]
        return "" if name.isdecimal() else name

    def home(self, uid: int) -> str:
        """Return a user's home directory."""
        users = (each for each in self._table("passwd") if len(each) > 5)
        return next((each[5] for each in users if each[2] == str(uid)), "/")

    def find(self, path: str) -> Path:
        """Resolve a path in the image to a host path inside its root. Raises BadImage."""
        return within(self.root, path)

    def close(self) -> None:
        """Release the image's lock, so that it can be garbage-collected."""
        with suppress(OSError):
            os.utime(self.root.with_name(PULLED_MARKER))
        self._held.close()

    def _table(self, name: str) -> list[list[str]]:
        with suppress(OSError):
            path = self.find(f"etc/{name}")
            lines = (
                read_some(path.parent, (path.name,), _TABLE_BYTES_MAX)
                .decode(errors="replace")
                .splitlines()
            )
            return [line.split(":") for line in lines if line.count(":") >= 3]
        return []
