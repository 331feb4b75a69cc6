"""Mutants of durability: above all, an empty disk must not vote under an ID that has voted."""

from typing import Any

import attrs

import kube_actors.selftest.store.mutants.scenarios as runs
from kube_actors.selftest.harness.disk_bugs import (
    drops_synced_writes,
    opens_corrupt_log,
    rebuilds_with_old_member_id,
)
from kube_actors.selftest.store.mutants.scenarios import mutant
from kube_actors.selftest.store.scenarios import DISKS_ONLY
from kube_actors.simulation import Patch, inside

handshake = inside("kube_actors.store.group.handshake")
incarnation = inside("kube_actors.store.group.incarnation")

_DURABILITY_SOURCE = "thesis 3.8 and 4.1: what a member promised is on its disk"


@mutant(
    "bootstraps an empty disk after a timeout",
    _DURABILITY_SOURCE,
    runs.DISK_LOSS,
    30,
    "damage-refused",
    "write-kept",
    "history-whole",
)
def bootstraps_after_timeout(patch: Patch) -> None:
    """A member that hears nothing for an election timeout assumes that it is an initial member."""
    original = handshake.PeerHandshakes.end_bootstrap

    def end_founding_on_timeout(self: Any) -> None:
        own_incarnation = self._incarnation
        if own_incarnation.missing and self._peers.ticks > self._replica.config.election_ticks:
            own_incarnation.allow_voting()
            self.release()
        original(self)

    def conflicts_unless_started(self: Any, known: int) -> bool:
        return known not in (0, self.number) and not self.begun

    patch.setattr(handshake.PeerHandshakes, "end_bootstrap", end_founding_on_timeout)
    patch.setattr(incarnation.Incarnation, "conflicts_with", conflicts_unless_started)
    patch.setattr(handshake, "is_restored", lambda *_: False)


@mutant("bootstraps after one reply", _DURABILITY_SOURCE, runs.DISK_LOSS, 30)
def bootstraps_after_one_reply(patch: Patch) -> None:
    """An initial member starts as soon as one other member reports no earlier incarnation."""

    def record_confirmation(self: Any, founder: int, number: int) -> None:
        if not self.begun:
            hashes = {founder: number, self._member: self.number}
            founders = tuple(hashes.get(member_id, 0) for member_id in self.founders)
            self._identity = attrs.evolve(self._identity, begun=True, founders=founders)
            self._identity_store.keep(self._identity)

    patch.setattr(incarnation.Incarnation, "record_confirmation", record_confirmation)


@mutant("does not persist its initial peers", _DURABILITY_SOURCE, runs.DISK_LOSS, 30)
def forgets_peer_incarnations(patch: Patch) -> None:
    """Members do not persist their initial peers, and rely on their applied state instead."""
    patch.setattr(incarnation.Incarnation, "known", lambda self, member, started: started)


mutant(
    "rebuilds a store member under its old ID",
    "thesis 4.2: a member that lost its log is another member",
    DISKS_ONLY,
    30,
)(rebuilds_with_old_member_id)
mutant(
    "a store's disk forgets what was synced",
    "paper, figure 2: the log is persistent",
    DISKS_ONLY,
    10,
)(drops_synced_writes)
mutant(
    "a store member opens a corrupt log",
    "Alagappan et al., Protocol-Aware Recovery, FAST 2018",
    DISKS_ONLY,
    30,
)(opens_corrupt_log)
