"""The coverage points of the store, for every simulation that has one."""

from typing import Any, Final

from kube_actors.actor import ActorError
from kube_actors.selftest.coverage import CoveragePoint, CoveragePoints
from kube_actors.store import Compacted, DiskError, NoQuorum, NoSpace


def _raised(*error_types: type[Exception]) -> Any:
    return lambda result: isinstance(result, error_types)


def _returned_truthy(result: Any) -> bool:
    return not isinstance(result, Exception) and bool(result)


def _succeeded(result: Any) -> bool:
    return not isinstance(result, Exception)


_APPLIER = "store.member.apply_loop:Applier"
_WAL = "store.disk.wal:WriteAheadLog"
_LESSOR = "store.member.leases.lessor:Lessor"
_STATE = "store.state"

STORE_COVERAGE_POINTS: Final[CoveragePoints] = {
    "store: leader elected": CoveragePoint(
        "a member begins to lead", f"{_APPLIER}.lead", lambda _, leads: leads
    ),
    "store: leader gone": CoveragePoint(
        "a leader steps down",
        f"{_APPLIER}.lead",
        lambda applier, leads: applier.leads and not leads,
    ),
    "store: member started": CoveragePoint(
        "a member starts from its disk", "store.member.member:recovered_state"
    ),
    "store: restart with a log": CoveragePoint(
        "a member recovers existing state from its disk",
        "store.member.member:recovered_state",
        lambda _, recovered: recovered.promised,
    ),
    "store: snapshot taken": CoveragePoint(
        "a member replaces its log by a snapshot", "store.member.writer:Writer._save_snapshot"
    ),
    "store: snapshot sent": CoveragePoint(
        "a leader sends a snapshot to one that lags too far",
        "store.member.snapshot_transfers:SnapshotTransfers.begin",
    ),
    "store: snapshot installed": CoveragePoint(
        "a member takes over the state of a snapshot", f"{_APPLIER}.restore"
    ),
    "store: history compacted": CoveragePoint(
        "old revisions are discarded", f"{_STATE}.keyspace:Keyspace.compact", answered=_succeeded
    ),
    "store: asked for what is compacted": CoveragePoint(
        "a read fails because its revision is compacted",
        f"{_STATE}.keyspace:Keyspace.check_revision",
        answered=_raised(Compacted),
    ),
    "store: watch behind": CoveragePoint(
        "a watcher becomes unsynced", "store.watch.feeds:Feeds._mark_unsynced"
    ),
    "store: watch overtaken": CoveragePoint(
        "a compaction overtakes a watch",
        "store.watch.feeds:Feeds.is_compacted",
        answered=_returned_truthy,
    ),
    "store: lease granted": CoveragePoint(
        "a lease begins", f"{_STATE}.leases:Leases.grant", answered=_succeeded
    ),
    "store: lease expired": CoveragePoint(
        "a leader proposes to revoke expired leases",
        "store.member.leases.deadlines:Expiry.over",
        answered=_returned_truthy,
    ),
    "store: lease checkpointed": CoveragePoint(
        "the remaining TTLs of leases are replicated",
        f"{_STATE}.leases:Leases.checkpoint",
        answered=_succeeded,
    ),
    "store: leases taken over": CoveragePoint(
        "a new leader starts the timers of existing leases",
        f"{_LESSOR}.begin",
        lambda lessor: not lessor._started and any(True for _ in lessor._leases().all()),
    ),
    "store: alarm raised": CoveragePoint(
        "an alarm is raised", f"{_STATE}.alarms:RaisedAlarms.activate", answered=_succeeded
    ),
    "store: alarm ended": CoveragePoint(
        "an alarm is disarmed",
        f"{_STATE}.alarms:RaisedAlarms.disarm",
        answered=lambda result: _succeeded(result) and bool(result.alarms),
    ),
    "store: no room": CoveragePoint(
        "a write is rejected with NOSPACE",
        "store.member.requests:Requests._check_write",
        answered=_raised(NoSpace),
    ),
    "store: no quorum": CoveragePoint(
        "a member without a quorum rejects a request",
        "store.member.requests:Requests._check_quorum",
        answered=_raised(NoQuorum),
    ),
    "store: write passed on": CoveragePoint(
        "a leader accepts forwarded proposals", "store.member.proposer:Proposer.accept"
    ),
    "store: request repeated": CoveragePoint(
        "a request is in the log again, and has no effect",
        f"{_STATE}.sessions:Sessions.admit",
        answered=lambda admitted: admitted is False,
    ),
    "store: too many requests": CoveragePoint(
        "a member reaches its limit of pending proposals",
        "store.member.requests:Requests.write",
        lambda requests, *_: requests._proposals.full,
    ),
    "store: membership changed": CoveragePoint(
        "a configuration is applied", f"{_STATE}.roster:Roster.apply", answered=_succeeded
    ),
    "store: change refused": CoveragePoint(
        "an unsafe membership change is rejected",
        "store.group.membership:Membership._begin",
        answered=_raised(ActorError),
    ),
    "store: place rebuilt": CoveragePoint(
        "a member whose log is lost requests a new ID", "store.group.rebuild:Rebuild._try_replace"
    ),
    "store: disk refused": CoveragePoint(
        "a member stops with a disk error",
        "store.member.member:Member.fail",
        lambda _, error: isinstance(error, DiskError),
    ),
    "store: members compared": CoveragePoint(
        "the leader compares the members' data", "store.group.corruption:CorruptionCheck._compare"
    ),
    "store: power cut in a write": CoveragePoint(
        "a power failure tears a write",
        "selftest.harness.disk:SimulatedDisk._tear",
        lambda disk: bool(disk._in_flight),
    ),
    "store: segment begun": CoveragePoint(
        "the WAL rolls over to a new segment",
        f"{_WAL}._roll",
        lambda log, _: bool(log._segments),
    ),
    "store: segment removed": CoveragePoint(
        "a snapshot makes a WAL segment obsolete",
        f"{_WAL}.mark_snapshot",
        lambda log, mark: len(log._segments) > 1 and log._segments[0].last_index < mark.index,
    ),
    "store: segments read": CoveragePoint(
        "a WAL of several segments is recovered",
        f"{_WAL}.recover",
        answered=lambda contents: _returned_truthy(contents) and len(contents.segments) > 1,
    ),
}
"""The store's coverage points, by name."""
