"""The replicated state machine: keys, leases, sessions, membership, alarms and users.

The same commands in the same order produce the same state on every member: nothing here uses a
clock, randomness or the member's ID. A failed command changes nothing, and its error is its result.
"""

from kube_actors.actor import ActorError
from kube_actors.raft import ConfigState, SnapshotMetadata
from kube_actors.store.auth import Accounts, check_command
from kube_actors.store.messages import (
    AccessChange,
    ActivateAlarm,
    Alarms,
    AtRevision,
    AuthStatus,
    ByUser,
    Command,
    Compact,
    LeaseCheckpoint,
    LeaseGrant,
    LeaseRevoke,
    LeaseState,
    LeaseTimeToLive,
    Members,
    MemberStarted,
    MemberStartedBefore,
    Txn,
    TxnDone,
    UpdateMember,
)
from kube_actors.store.state.alarms import RaisedAlarms
from kube_actors.store.state.frozen import FrozenState
from kube_actors.store.state.incremental import Steps, in_order, run
from kube_actors.store.state.keyspace import Keyspace
from kube_actors.store.state.leases import Leases
from kube_actors.store.state.roster import Roster
from kube_actors.store.state.sessions import Sessions
from kube_actors.store.state.txn import applying_txn

Answer = TxnDone | LeaseState | AtRevision | Members | Alarms | AuthStatus | ActorError


class State:
    """The complete replicated state of the group."""

    def __init__(self) -> None:
        self.keyspace = Keyspace()
        self.leases = Leases()
        self.sessions = Sessions()
        self.roster = Roster()
        self.alarms = RaisedAlarms()
        self.accounts = Accounts()

    def apply(self, command: Command) -> Answer | None:
        """Apply a command and return its result, or None if it is a duplicate or too old."""
        return run(self.applying(command))

    def applying(self, command: Command) -> Steps[Answer | None]:
        """Apply a command like ``apply``, as a generator that yields during a large command.

        While it is suspended, other tasks may read only ``keyspace.revision`` and older revisions.
        """
        is_new = self.sessions.admit(
            command.member, command.incarnation, command.sequence, command.floor
        )
        if not is_new:
            return None
        request = command.request
        try:
            if isinstance(request, ByUser):
                check_command(self.accounts, request, self.leases.keys_of)
                request = request.request
            self.alarms.check(request)
            if isinstance(request, Txn):
                return (yield from applying_txn(self.keyspace, self.leases, request))
            if isinstance(request, LeaseGrant):
                granted = self.leases.grant(request.id, request.ttl_s)
                return LeaseState(granted.id, granted.ttl_s, granted.ttl_s)
            if isinstance(request, Compact):
                self.keyspace.compact(request.revision)
                return AtRevision(request.revision)
            if isinstance(request, LeaseRevoke):
                return (yield from self._revoking(request.id))
            if isinstance(request, LeaseCheckpoint):
                return self.leases.checkpoint(request)
            if isinstance(request, UpdateMember):
                return self.roster.update(request)
            if isinstance(request, MemberStarted):
                return self.roster.start(request.member, request.incarnation)
            if isinstance(request, MemberStartedBefore):
                return self.roster.start(request.member, 0)
            if isinstance(request, ActivateAlarm):
                return self.alarms.activate(request)
            if isinstance(request, AccessChange):
                return self.accounts.apply(request)
            return self.alarms.disarm(request)
        except ActorError as error:
            return error.with_traceback(None)

    def time_to_live(self, request: LeaseTimeToLive, remaining_s: int) -> LeaseState:
        """Build the response to a lease's time-to-live request.

        ``remaining_s`` is the time left according to the leader. A lease that is gone gets a TTL of
        -1.
        """
        if request.id not in self.leases:
            return LeaseState(request.id, -1)
        lease = self.leases.get(request.id)
        keys = tuple(sorted(lease.keys)) if request.keys else ()
        return LeaseState(lease.id, remaining_s, lease.ttl_s, keys)

    def freeze(self) -> FrozenState:
        """Return an immutable snapshot of the state. Keys and values are shared, not copied."""
        return run(self.freezing())

    def freezing(self) -> Steps[FrozenState]:
        """Take an immutable snapshot of the state, as a generator that lets other tasks run.

        No command may be applied until it has finished.
        """
        keyspace = yield from self.keyspace.freezing()
        return FrozenState(
            keyspace,
            self.leases.freeze(),
            self.sessions.freeze(),
            self.roster.freeze(),
            self.alarms.all(),
            self.accounts.freeze(),
        )

    @classmethod
    def restore(cls, frozen: FrozenState) -> "State":
        """Rebuild a state from a snapshot."""
        return run(cls.restoring(frozen))

    @classmethod
    def restoring(cls, frozen: FrozenState) -> "Steps[State]":
        """Rebuild the state from a snapshot, as a generator that lets other tasks run."""
        self = cls()
        self.keyspace = yield from Keyspace.restoring(frozen.keyspace)
        self.leases = Leases.restore(frozen.leases)
        for kvs in self.keyspace.read_chunks(b"\0", b"\0"):
            yield
            for kv in kvs:
                self.leases.attach(kv.lease, kv.key)
        self.sessions = Sessions.restore(frozen.sessions)
        self.roster = Roster.restore(frozen.roster)
        self.alarms = RaisedAlarms(frozen.alarms)
        self.accounts = Accounts(frozen.access)
        return self

    def _revoking(self, lease: int) -> Steps[LeaseState]:
        """Remove a lease and delete its keys in one revision, yielding to let other tasks run.

        The result has a TTL of -1, which means that the lease is gone.
        """
        removed = self.leases.remove(lease)
        keys = yield from in_order(removed.keys)
        for key in keys:
            self.keyspace.delete(key)
            if self.keyspace.work_budget.is_exhausted():
                yield
        self.keyspace.commit()
        return LeaseState(lease, -1, removed.ttl_s)


class Applied:
    """A member's current state, with the ``index`` and ``term`` of the last applied entry (or 0).

    The member's components share this object, and only the apply loop changes it. Installing a
    snapshot replaces ``state``, so readers must not cache it.
    """

    def __init__(self, founders: ConfigState) -> None:
        self.state = State()
        self.state.roster.found(founders)
        self.index = 0
        self.term = 0

    def replace(self, state: State, metadata: SnapshotMetadata) -> None:
        """Replace the state, taking membership, index and term from the snapshot's metadata."""
        self.state = state
        self.state.roster.config = metadata.config
        self.index = metadata.index
        self.term = metadata.term
