"""Immutable point-in-time views of the replicated state, from which snapshots are made.

Freezing only collects references, so it runs on the event loop between two transactions.
``encoding.py`` serializes the result separately.
"""

from attrs import field

from kube_actors._base.frozen import frozen
from kube_actors.store.messages import Access, Alarm, KeyValue
from kube_actors.store.state.lineage import Lineage, Runs
from kube_actors.store.state.roster import FrozenRoster


@frozen
class FrozenKeyspace:
    """An immutable snapshot of the keyspace, including its history.

    ``changes`` holds the key versions that each revision wrote, starting at the revision
    ``first_change``. ``base`` holds the versions from before that revision.
    """

    revision: int
    compact_revision: int
    first_change: int
    base: tuple[KeyValue, ...] = field(repr=False)
    changes: tuple[tuple[KeyValue, ...], ...] = field(repr=False)


@frozen
class FrozenLease:
    """A lease in a snapshot. Its keys are not listed: their newest versions refer to the lease."""

    id: int
    ttl_s: int
    remaining_s: int = 0


@frozen
class FrozenSession:
    """A snapshot's record of which requests of one member were applied, for deduplication.

    ``incarnation`` identifies the member's run. ``applied`` lists the sequence numbers of its
    applied requests. Numbers below ``floor`` are no longer tracked, and are rejected.
    ``earlier`` lists the member's runs before this one, as in ``Runs``.
    """

    member: int
    incarnation: int
    floor: int
    applied: tuple[int, ...]
    earlier: tuple[int, ...] = ()


@frozen
class FrozenState:
    """An immutable snapshot of ``State``. ``State.restore`` rebuilds an equal state from it."""

    keyspace: FrozenKeyspace
    leases: tuple[FrozenLease, ...] = ()
    sessions: tuple[FrozenSession, ...] = ()
    roster: FrozenRoster = field(factory=FrozenRoster)
    alarms: tuple[Alarm, ...] = ()
    access: Access = field(factory=Access)

    @property
    def lineage(self) -> Lineage:
        """The runs of the members that have written to this state."""
        return tuple(Runs(one.member, (*one.earlier, one.incarnation)) for one in self.sessions)
