"""Store mutants: each omits one rule of etcd or of the Raft thesis."""

from typing import Any

from attrs import evolve

import kube_actors.selftest.store.mutants.scenarios as runs
from kube_actors.actor import Delivery
from kube_actors.selftest.store.mutants.scenarios import mutant
from kube_actors.selftest.store.scenarios import CROWDED
from kube_actors.simulation import Patch, inside

alarms = inside("kube_actors.store.state.alarms")
feeds = inside("kube_actors.store.watch.feeds")
lessor = inside("kube_actors.store.member.leases.lessor")
keyspace = inside("kube_actors.store.state.keyspace")
wal = inside("kube_actors.store.disk.wal")
proposals = inside("kube_actors.store.member.proposals")
requests = inside("kube_actors.store.member.requests")
sessions = inside("kube_actors.store.state.sessions")
leases = inside("kube_actors.store.state.leases")
replicated = inside("kube_actors.store.state.replicated")


@mutant(
    "serves stale local reads",
    "etcd: a linearizable read asks a quorum; thesis 6.4",
    runs.LEADERS,
    10,
    "answers-fresh",
    "registers-linearizable",
)
def serves_stale_local_reads(patch: Patch) -> None:
    """Every read is served from the member's own state, however stale that is."""

    def read(self: Any, delivery: Delivery, request: Any) -> None:
        if isinstance(request, requests.Range):
            self._applier.answer(delivery, request)
        else:
            original(self, delivery, request)

    original = requests.Requests.read
    patch.setattr(requests.Requests, "read", read)


@mutant("reapplies a retried request", "thesis 6.3: a request takes effect once", runs.RESENT, 60)
def reapplies_retried_request(patch: Patch) -> None:
    """A request that was sent again is applied again."""
    original = sessions.Sessions.admit

    def admit(self: Any, *request: int) -> bool:
        original(self, *request)
        return True

    patch.setattr(sessions.Sessions, "admit", admit)


@mutant(
    "a snapshot forgets the sessions",
    "thesis 6.3: sessions are part of the snapshot",
    runs.RESENT,
    60,
)
def snapshot_without_sessions(patch: Patch) -> None:
    """A snapshot does not say which requests were applied."""
    patch.setattr(sessions.Sessions, "freeze", lambda self: ())


@mutant(
    "reports a timeout as not applied",
    "etcd: a timeout says nothing about the outcome",
    runs.LEADERS,
    40,
    "write-once",
)
def reports_timeout_as_not_applied(patch: Patch) -> None:
    """A write that was sent and is still undecided is reported as certainly not applied."""
    original = proposals.Proposals.expire

    def expire(self: Any, taken_before: int) -> Any:
        for pending, _ in original(self, taken_before):
            yield pending, False

    patch.setattr(proposals.Proposals, "expire", expire)


@mutant(
    "a lagging watch skips events",
    "etcd's Watch API: reliable, no event is dropped",
    runs.WATCHES,
    20,
    "watch-complete",
    "history-whole",
)
def unsynced_watch_skips_events(patch: Patch) -> None:
    """A watch that fell behind skips to the newest events."""

    def fall_behind(self: Any, watcher: Any, next_revision: int) -> None:
        watcher.behind = True
        watcher.next_revision = self.keyspace.revision + 1
        watcher.catch_up()

    patch.setattr(feeds.Feeds, "_mark_unsynced", fall_behind)


@mutant(
    "watches go on past a compaction",
    "etcd's Watch API: a watch that is overtaken ends with compact_revision",
    CROWDED,
    30,
    "watch-complete",
    "history-whole",
)
def watches_past_a_compaction(patch: Patch) -> None:
    """A watch that a compaction has overtaken gets no error, and continues after it."""

    def is_compacted(self: Any, watcher: Any) -> bool:
        watcher.next_revision = max(watcher.next_revision, self.keyspace.compact_revision)
        return False

    patch.setattr(feeds.Feeds, "is_compacted", is_compacted)


@mutant("reads what is compacted", "etcd's KV API: ErrCompacted", CROWDED, 20)
def reads_compacted_revision(patch: Patch) -> None:
    """A revision older than the compacted one is read as if it were there."""
    patch.setattr(keyspace.Keyspace, "check_revision", lambda self, revision: None)


@mutant(
    "a new leader shortens leases",
    "etcd's lessor: a new leader extends leases",
    runs.LEASES,
    10,
    "lease-kept",
)
def new_leader_shortens_leases(patch: Patch) -> None:
    """A new leader shortens leases by its guess of the elapsed time."""
    original = lessor.Lessor.begin

    def begin(self: Any) -> None:
        was_started = self._started
        original(self)
        if not was_started:
            for lease in self._leases().all():
                self._expiry.renew(lease.id, 0.3 * lease.ttl_s, self._now_s())

    patch.setattr(lessor.Lessor, "begin", begin)


@mutant(
    "a renewal forgets the checkpoint",
    "etcd's lessor: a renewal clears what a checkpoint left",
    runs.LEASES,
    40,
    "lease-kept",
)
def renewal_forgets_the_checkpoint(patch: Patch) -> None:
    """A renewal is not replicated, even if a checkpoint recorded a shorter remaining TTL."""

    def keep_alive(self: Any, delivery: Delivery, request: Any, tick: int) -> None:
        self.begin()
        if request.id not in self._leases():
            delivery.reply(lessor.LeaseState(request.id, -1))
            return
        self._renew(request.id)
        ttl_s = self._leases().get(request.id).ttl_s
        delivery.reply(lessor.LeaseState(request.id, ttl_s, ttl_s))

    patch.setattr(lessor.Lessor, "keep_alive", keep_alive)


@mutant(
    "a new leader ignores existing leases",
    "etcd's lessor: whoever is elected minds all leases",
    runs.LEASES,
    10,
    "lease-ends",
)
def new_leader_ignores_existing_leases(patch: Patch) -> None:
    """A new leader measures only the leases that are granted or renewed under it."""

    def begin(self: Any) -> None:
        self._started = True

    patch.setattr(lessor.Lessor, "begin", begin)


@mutant(
    "restores leases without their keys",
    "etcd's Lease API: the keys of a lease end with it",
    runs.LEASES,
    40,
)
def restores_leases_without_keys(patch: Patch) -> None:
    """A lease that came with a snapshot does not know its keys."""
    original = replicated.State.restoring.__func__

    def restoring(cls: Any, frozen: Any) -> Any:
        state = yield from original(cls, frozen)
        state.leases = leases.Leases.restore(frozen.leases)
        return state

    patch.setattr(replicated.State, "restoring", classmethod(restoring))


@mutant(
    "never clears the NOSPACE alarm",
    "etcd's maintenance guide: disarm ends the alarm",
    CROWDED,
    10,
    "store-heals",
)
def never_disarms_alarm(patch: Patch) -> None:
    """The store's NOSPACE alarm is raised and never cleared."""
    patch.setattr(alarms.RaisedAlarms, "disarm", lambda self, request: alarms.Alarms(()))


@mutant(
    "removes WAL segments too early",
    "thesis 5.1: only the log up to a snapshot may be discarded",
    CROWDED,
    30,
    "files-faithful",
)
def removes_segments_early(patch: Patch) -> None:
    """A snapshot removes every file of the log but the last, whichever entries they hold."""
    original = wal.WriteAheadLog.mark_snapshot

    def mark_snapshot(self: Any, mark: Any) -> None:
        self._segments = [evolve(segment, last_index=0) for segment in self._segments]
        original(self, mark)

    patch.setattr(wal.WriteAheadLog, "mark_snapshot", mark_snapshot)
