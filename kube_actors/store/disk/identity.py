"""Which member a disk belongs to, and which incarnation of it.

A member that lost its log has lost its promises with it: whom it voted for and what it said it
had stored. Under its old number it could vote twice in a term, or elect somebody without an entry
that was decided with its help (Ongaro's thesis, 3.8; Alagappan et al., FAST 2018). No wait for
some index repairs that: an old candidate may still hold its vote, an old leader its answer. So the
old number is removed from the group and the place joins again under one that never promised
anything: as a learner first, as a voter once it has caught up. What happens between is written
here before it is relied on, so that it may be interrupted anywhere.

A place that begins empty draws an incarnation, which goes with the disk: so an empty disk is told
from the one that was there before it, and a directory from a copy of another's.
"""

import json
import os
from pathlib import Path
from random import Random
from typing import Protocol, runtime_checkable

from attrs import field, frozen
from attrs.validators import ge

from kube_actors.boundary import Boundary, Malformed, make_private_directory, write_private
from kube_actors.host import sync_directory
from kube_actors.store.disk.protocol import CorruptLog

FILE_NAME = "identity.json"
_BOUNDARY = Boundary()


@frozen
class Identity:
    """``replacing``: this number must be given up for a new one before anything else.

    ``rebuild`` says the same of whatever number is configured. ``member``: the number that this
    disk has; 0 means the configured one. ``promote``: it should vote as soon as it may.
    ``place``: the address of the member whose disk it is. ``incarnation``: drawn when it began
    empty, 0 before. ``begun``: the member may vote and acknowledge; ``founders`` are the
    incarnations with which it founded its group, by number from 1, if it did. ``signed``: its log
    names it (``owners.py``), so one that names nobody is not its own.
    """

    member: int = field(default=0, validator=ge(0))
    replacing: int = field(default=0, validator=ge(0))
    promote: bool = False
    rebuild: bool = False
    place: str = ""
    incarnation: int = field(default=0, validator=ge(0))
    begun: bool = False
    founders: tuple[int, ...] = ()
    signed: bool = False


class IdentityKeeper(Protocol):
    """Remembers an identity beside the log."""

    def load(self) -> Identity:
        """Return what was kept, or the identity that says nothing. Raises CorruptLog."""

    def keep(self, identity: Identity) -> None:
        """Return when it is durable."""

    def set_aside(self) -> None:
        """Make room for a new log, keeping the old one where nobody reads it. Repeatable."""

    def draw(self, random: Random) -> int:
        """Return an incarnation, above 0, that no other disk ever had; below ``2**62``.

        ``random`` is the actor's own: what real disks draw must not follow from a seed.
        """


@runtime_checkable
class KeepsIdentity(Protocol):
    """A disk that has a keeper."""

    @property
    def identity(self) -> IdentityKeeper:
        """What remembers which member this disk belongs to."""


@runtime_checkable
class SignsFiles(Protocol):
    """An open disk whose log can be parted from its identity."""

    async def sign(self, identity: Identity) -> Identity:
        """Let the files say whose they are; return the identity as it is kept then."""


class ForgetfulKeeper:
    """For a disk that keeps no identity: an empty one is another incarnation at each start."""

    def __init__(self) -> None:
        self._identity = Identity()

    def load(self) -> Identity:
        """Return what was kept last in this life."""
        return self._identity

    def keep(self, identity: Identity) -> None:
        """Remember it for this life."""
        self._identity = identity

    def set_aside(self) -> None:
        """No-op: there is nothing to put anywhere."""

    def draw(self, random: Random) -> int:
        """Draw it from the actor's randomness."""
        return random.getrandbits(62) or 1


class IdentityFile:
    """Keeps it in a member's directory."""

    def __init__(self, directory: Path) -> None:
        self._directory = directory
        self._path = directory / FILE_NAME

    def load(self) -> Identity:
        """Read the file; one that is missing says nothing. Raises CorruptLog."""
        try:
            data = self._path.read_bytes()
        except FileNotFoundError:
            return Identity()
        try:
            return _BOUNDARY.read_json(Identity, data)
        except Malformed as error:
            raise CorruptLog(str(self._path), 0, f"not an identity: {error}") from error

    def keep(self, identity: Identity) -> None:
        """Replace the file: written aside, synced, renamed, and its directory synced."""
        write_private(self._path, json.dumps(_BOUNDARY.write(identity)).encode() + b"\n")
        sync_directory(self._directory)

    def set_aside(self) -> None:
        """Move log and snapshots into the next free ``damaged-N``; no-op if there are none."""
        names = [
            name
            for name in sorted(os.listdir(self._directory))
            if name.startswith(("log-", "snapshot-"))
        ]
        if not names:
            return
        aside = self._aside()
        for name in names:
            (self._directory / name).rename(aside / name)
        sync_directory(self._directory)

    def draw(self, random: Random) -> int:
        """Draw it from the system: a seed may be the same at every start."""
        return int.from_bytes(os.urandom(8)) >> 2 or 1

    def _aside(self) -> Path:
        number = 1
        while (self._directory / f"damaged-{number}").exists():
            number += 1
        aside = self._directory / f"damaged-{number}"
        make_private_directory(aside)
        return aside
