"""Mutants of administration: no sequence of ordinary commands may lose data or hang."""

from typing import Any

from attrs import evolve

from kube_actors.selftest.store.mutants.scenarios import LONG_PAUSE, MISSED_REBUILD, mutant
from kube_actors.selftest.store.scenarios import ADMINISTERED
from kube_actors.simulation import Patch, inside
from kube_actors.store import StoreClient
from kube_actors.store.disk import Identity
from kube_actors.store.group import AddressBook, Membership
from kube_actors.store.messages import GetSnapshot

maintenance = inside("kube_actors.store.member.maintenance")
snapshot_file = inside("kube_actors.store.backup.snapshot_file")

_CHANGES = "thesis 4.2: a group stays available while its members change"
_BACKUPS = "docs/operations.md: backups"


@mutant("discards a log that the majority needs", _CHANGES, ADMINISTERED, 60)
def rebuilds_at_once(patch: Patch) -> None:
    """Every rebuild is approved, and discards the log before the group has replaced its member."""
    patch.setattr(Membership, "_is_safe", lambda *_: True)
    patch.setattr(Identity, "has_log", property(lambda _: False))


@mutant(
    "cannot reach a peer that was rebuilt meanwhile", _CHANGES, MISSED_REBUILD, 10, "store-heals"
)
def ignores_handshake_addresses(patch: Patch) -> None:
    """A member with a log looks for a peer that is not in it at the default address."""
    original = AddressBook.address

    def address(self: Any, member_id: int) -> Any:
        if member_id in self._registered or self._replica.roster.identity < 0:
            return original(self, member_id)
        return self._replica.config.address(member_id)

    patch.setattr(AddressBook, "address", address)


@mutant("a snapshot hides that it may be behind", _BACKUPS, ADMINISTERED, 60, "snapshot-restores")
def hides_staleness(patch: Patch) -> None:
    """A member without a majority saves its state as if it had every acknowledged write."""
    encode = maintenance.encode_saved
    patch.setattr(maintenance, "encode_saved", lambda snapshot, **_: encode(snapshot))


@mutant("a restore loses a key", _BACKUPS, ADMINISTERED, 10, "snapshot-restores")
def restores_without_a_key(patch: Patch) -> None:
    """A restore leaves out the first key of an intact snapshot."""
    original = snapshot_file.restored

    def restored(saved: Any, members: int, **_: Any) -> Any:
        snapshot = original(saved, members, mark_compacted=True)
        keyspace = snapshot.state.keyspace
        keyspace = evolve(keyspace, base=keyspace.base[1:])
        return evolve(snapshot, state=evolve(snapshot.state, keyspace=keyspace))

    patch.setattr(snapshot_file, "restored", restored)


@mutant("a snapshot waits for a silent member", _BACKUPS, LONG_PAUSE, 10, "commands-end")
def waits_without_timeout(patch: Patch) -> None:
    """The stream of a snapshot has no timeout."""

    def open_snapshot(self: Any, member: Any) -> Any:
        return self._actor.stream(member, GetSnapshot())

    patch.setattr(StoreClient, "_open_snapshot", open_snapshot)
