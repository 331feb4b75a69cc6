"""Member identity on disk: the owner's member ID, and the disk's own random ID (incarnation).

A member that lost its log has forgotten its votes and the entries it acknowledged. Under its old ID
it could vote twice in a term, or elect a leader that lacks an entry committed with its help
(Ongaro's thesis, 3.8; Alagappan et al., FAST 2018). Waiting to catch up to some index does not fix
that: an old candidate may still hold its vote, an old leader its acknowledgement. So the old ID is
removed from the group, and the member rejoins under a new one, as a learner first and as a voter
once it has caught up. Each step is persisted here before it is relied on, so the procedure can be
interrupted anywhere.

A member that starts empty generates a random incarnation ID, which stays with the disk. It
distinguishes an empty disk from its predecessor, and a directory from a copy of another's.
"""

import json
import os
from pathlib import Path
from random import Random
from typing import Protocol, runtime_checkable

from attrs import asdict, evolve, field
from attrs.validators import ge

from kube_actors._base.frozen import frozen
from kube_actors.host import sync_directory
from kube_actors.serialization import (
    Malformed,
    StrictConverter,
    make_private_directory,
    write_private,
)
from kube_actors.store.disk.protocol import CorruptLog

FILE_NAME = "identity.json"
_CONVERTER = StrictConverter()


@frozen
class Identity:
    """The persistent identity of a member's disk.

    Attributes:
        member: This disk's member ID; 0 means the configured one.
        replacing: If not 0, the old ID of a member that lost its log. At the next start, the member
            first has the group replace that ID with a new one.
        promote: The member should be promoted to a voter as soon as possible.
        rebuild: Like ``replacing``, but the old ID is ``member``. If the member has ``begun``, its
            log is kept until the group has removed that ID.
        place: The address of the member that owns the disk.
        incarnation: Random ID generated when the disk started empty; 0 before that.
        begun: The member may vote and acknowledge entries.
        founders: The incarnations of all initial members, in order of member ID. Empty unless this
            member helped to bootstrap the group.
        signed: The WAL records its owner (``owners.py``), so a WAL without an owner is foreign.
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

    @property
    def has_log(self) -> bool:
        """True if the group may still depend on this disk's log."""
        return self.begun and not self.replacing

    def marked_for_rebuild(self, member: int) -> "Identity":
        """Return the identity with which ``member`` is rebuilt at its next start."""
        if self.has_log:
            return evolve(self, rebuild=True)
        return Identity(replacing=member, rebuild=True)


class IdentityStore(Protocol):
    """Persistent storage for a member's ``Identity``, next to its log."""

    def load(self) -> Identity:
        """Return the stored identity, or a default one if there is none. Raises CorruptLog."""

    def keep(self, identity: Identity) -> None:
        """Store the identity and return once it is durable."""

    def set_aside(self) -> None:
        """Move the old log out of the way so that a new one can start. Idempotent."""

    def draw(self, random: Random) -> int:
        """Generate a random ID for a disk that starts empty (its incarnation ID).

        The ID is above 0, below ``2**62``, and one that no other disk ever had. ``random`` is the
        actor's generator. Real disks must not derive the ID from a seed.
        """


@runtime_checkable
class HasIdentityStore(Protocol):
    """A disk that stores a member identity."""

    @property
    def identity(self) -> IdentityStore:
        """The storage for this disk's member identity."""


@runtime_checkable
class SignsFiles(Protocol):
    """An open disk that can write into its files which member owns them.

    This detects log files that were moved away from the identity file that they belong with.
    """

    async def sign(self, identity: Identity) -> Identity:
        """Record the owner in the files and return the updated identity."""


class VolatileIdentityStore:
    """Holds a member's identity in memory, for a disk that cannot store one.

    If such a disk is empty, it gets a new random ID (incarnation) at every start.
    """

    def __init__(self) -> None:
        self._identity = Identity()

    def load(self) -> Identity:
        """Return the identity last stored in this run."""
        return self._identity

    def keep(self, identity: Identity) -> None:
        """Store the identity for this run only."""
        self._identity = identity

    def set_aside(self) -> None:
        """Do nothing: there are no files to move."""

    def draw(self, random: Random) -> int:
        """Generate an incarnation ID from the actor's random generator."""
        return random.getrandbits(62) or 1


class IdentityFile:
    """Stores the identity as ``identity.json`` in a member's directory."""

    def __init__(self, directory: Path) -> None:
        self._directory = directory
        self._path = directory / FILE_NAME

    def load(self) -> Identity:
        """Read the file, or return a default identity if it is missing. Raises CorruptLog."""
        try:
            data = self._path.read_bytes()
        except FileNotFoundError:
            return Identity()
        try:
            return _CONVERTER.read_json(Identity, data)
        except Malformed as error:
            raise CorruptLog(str(self._path), 0, f"not an identity: {error}") from error

    def keep(self, identity: Identity) -> None:
        """Replace the file atomically: write a temporary file, sync, rename, sync the directory."""
        # Not through the converter, which would import cattrs at every start.
        write_private(self._path, json.dumps(asdict(identity)).encode() + b"\n")
        sync_directory(self._directory)

    def set_aside(self) -> None:
        """Move any log and snapshot files into a new subdirectory, ``damaged-N``."""
        names = [
            name
            for name in sorted(os.listdir(self._directory))
            if name.startswith(("log-", "snapshot-"))
        ]
        if not names:
            return
        damaged_directory = self._create_damaged_directory()
        for name in names:
            (self._directory / name).rename(damaged_directory / name)
        sync_directory(self._directory)

    def draw(self, random: Random) -> int:
        """Generate an incarnation ID from ``os.urandom``: a seed may repeat at every start."""
        return int.from_bytes(os.urandom(8)) >> 2 or 1

    def _create_damaged_directory(self) -> Path:
        number = 1
        while (self._directory / f"damaged-{number}").exists():
            number += 1
        damaged_directory = self._directory / f"damaged-{number}"
        make_private_directory(damaged_directory)
        return damaged_directory
