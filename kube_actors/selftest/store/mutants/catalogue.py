"""The catalogue of store mutants, each with the runs that must find it."""

from collections.abc import Callable
from random import Random
from typing import Final

from attrs import evolve

from kube_actors.faults import DiskLoss, Entry, Kill, Partition, Schedule
from kube_actors.selftest.harness import drops_synced_writes, opens_corrupt_log
from kube_actors.selftest.mutant import Mutant
from kube_actors.selftest.store.mutants import incarnations, rules
from kube_actors.selftest.store.scenarios import CROWDED, DISKS_ONLY, StoreScenario, of
from kube_actors.selftest.store.swarm import SwarmConfig, draw
from kube_actors.simulation import Patch


def _small_store(random: Random) -> SwarmConfig:
    """A small store in which only the fault sequence matters."""
    swarm = evolve(draw(random), members=3, faults_s=8.0, holders=0, watchers=0)
    return evolve(swarm, limits={"snapshot_entries": random.choice((10, 10_000))})


def _disk_loss_during_partition(random: Random, swarm: SwarmConfig) -> Schedule:
    """Isolate one member while two write; then wipe one writer, kill the other and heal."""
    wiped, killed, isolated = (f"store/{slot}" for slot in random.sample((1, 2, 3), 3))
    # Usually before any member's start has been committed to the log.
    partition_s = round(random.choice((0.01, 0.02, random.uniform(0.1, 2.0))), 3)
    disk_loss_s = round(partition_s + random.uniform(0.1, 0.5), 3)
    heal_s = round(disk_loss_s + random.choice((0.05, 1.5)), 3)
    return Schedule(
        [
            Entry.at(partition_s, Partition(isolated), heal_s),
            Entry.at(disk_loss_s, Kill(killed), 7.0),
            Entry.at(disk_loss_s, DiskLoss(wiped), 7.5),
        ]
    )


def _leader_churn(random: Random, swarm: SwarmConfig) -> Schedule:
    """The leadership moves again and again, and members die."""
    return of("kill", "crash", "move-leader", "isolate", share=0.7)(random, swarm)


def _with_frequent_snapshots(swarm: SwarmConfig) -> SwarmConfig:
    return evolve(swarm, limits={**swarm.limits, "snapshot_entries": 8, "keep_entries": 0})


def _many_writers(random: Random) -> SwarmConfig:
    swarm = evolve(draw(random), members=3, faults_s=4.0, users=5, think_s=0.02, holders=0)
    return _with_frequent_snapshots(evolve(swarm, watchers=0))


def _many_leases(random: Random) -> SwarmConfig:
    swarm = evolve(draw(random), members=3, faults_s=8.0, users=1, holders=4, watchers=0)
    limits = {"lease_checkpoint_s": 0.5, "snapshot_entries": random.choice((8, 30))}
    return evolve(swarm, limits={**swarm.limits, **limits})


def _many_watchers(random: Random) -> SwarmConfig:
    swarm = evolve(draw(random), users=4, think_s=0.05, holders=0, watchers=4)
    return _with_frequent_snapshots(swarm)


DISK_LOSS: Final = StoreScenario(
    "lost-alone", "a disk lost, met by one alone", _small_store, _disk_loss_during_partition
)
LEADERS: Final = StoreScenario("leaders-go", "leaders come and go", draw, _leader_churn)
RESENT: Final = StoreScenario(
    "resent",
    "what was sent is sent again",
    _many_writers,
    of("move-leader", "delay", "cut", share=0.9, turns=4),
)
LEASES: Final = StoreScenario(
    "leases", "many leases, and leaders that go", _many_leases, _leader_churn
)
WATCHES: Final = StoreScenario(
    "watches",
    "many watches, and snapshots",
    _many_watchers,
    of("kill", "isolate", "compact", share=0.9),
)


def _mutant(
    name: str,
    apply: Callable[[Patch], None],
    source: str,
    scenario: StoreScenario,
    seeds_max: int,
    invariants: tuple[str, ...] = (),
) -> Mutant:
    """Define a mutant that ``scenario`` must find within ``seeds_max`` seeds."""
    return Mutant(name, apply, source, scenario, seeds_max, invariants)


_DURABILITY_SOURCE = "thesis 3.8 and 4.1: what a member promised is on its disk"

MUTANTS: Final = (
    _mutant(
        "bootstraps an empty disk after a timeout",
        incarnations.bootstraps_after_timeout,
        _DURABILITY_SOURCE,
        DISK_LOSS,
        30,
        ("damage-refused", "write-kept", "history-whole"),
    ),
    _mutant(
        "bootstraps after one reply",
        incarnations.bootstraps_after_one_reply,
        _DURABILITY_SOURCE,
        DISK_LOSS,
        30,
    ),
    _mutant(
        "does not persist its initial peers",
        incarnations.forgets_peer_incarnations,
        _DURABILITY_SOURCE,
        DISK_LOSS,
        30,
    ),
    _mutant(
        "rebuilds a store member under its old ID",
        incarnations.rebuilds_with_old_member_id,
        "thesis 4.2: a member that lost its log is another member",
        DISKS_ONLY,
        30,
    ),
    _mutant(
        "a store's disk forgets what was synced",
        drops_synced_writes,
        "paper, figure 2: the log is persistent",
        DISKS_ONLY,
        10,
    ),
    _mutant(
        "a store member opens a corrupt log",
        opens_corrupt_log,
        "Alagappan et al., Protocol-Aware Recovery, FAST 2018",
        DISKS_ONLY,
        30,
    ),
    _mutant(
        "serves stale local reads",
        rules.serves_stale_local_reads,
        "etcd: a linearizable read asks a quorum; thesis 6.4",
        LEADERS,
        10,
        ("answers-fresh", "registers-linearizable"),
    ),
    _mutant(
        "reapplies a retried request",
        rules.reapplies_retried_request,
        "thesis 6.3: a request takes effect once",
        RESENT,
        60,
    ),
    _mutant(
        "a snapshot forgets the sessions",
        rules.snapshot_without_sessions,
        "thesis 6.3: sessions are part of the snapshot",
        RESENT,
        60,
    ),
    _mutant(
        "reports a timeout as not applied",
        rules.reports_timeout_as_not_applied,
        "etcd: a timeout says nothing about the outcome",
        LEADERS,
        40,
        ("write-once",),
    ),
    _mutant(
        "a lagging watch skips events",
        rules.unsynced_watch_skips_events,
        "etcd's Watch API: reliable, no event is dropped",
        WATCHES,
        20,
        ("watch-complete", "history-whole"),
    ),
    _mutant(
        "watches go on past a compaction",
        rules.watches_past_a_compaction,
        "etcd's Watch API: a watch that is overtaken ends with compact_revision",
        CROWDED,
        30,
        ("watch-complete", "history-whole"),
    ),
    _mutant(
        "reads what is compacted",
        rules.reads_compacted_revision,
        "etcd's KV API: ErrCompacted",
        CROWDED,
        20,
    ),
    _mutant(
        "a new leader shortens leases",
        rules.new_leader_shortens_leases,
        "etcd's lessor: a new leader extends leases",
        LEASES,
        10,
        ("lease-kept",),
    ),
    _mutant(
        "a renewal forgets the checkpoint",
        rules.renewal_forgets_the_checkpoint,
        "etcd's lessor: a renewal clears what a checkpoint left",
        LEASES,
        40,
        ("lease-kept",),
    ),
    _mutant(
        "a new leader ignores existing leases",
        rules.new_leader_ignores_existing_leases,
        "etcd's lessor: whoever is elected minds all leases",
        LEASES,
        10,
        ("lease-ends",),
    ),
    _mutant(
        "restores leases without their keys",
        rules.restores_leases_without_keys,
        "etcd's Lease API: the keys of a lease end with it",
        LEASES,
        40,
    ),
    _mutant(
        "never clears the NOSPACE alarm",
        rules.never_disarms_alarm,
        "etcd's maintenance guide: disarm ends the alarm",
        CROWDED,
        10,
        ("store-heals",),
    ),
    _mutant(
        "removes WAL segments too early",
        rules.removes_segments_early,
        "thesis 5.1: only the log up to a snapshot may be discarded",
        CROWDED,
        30,
        ("files-faithful",),
    ),
)
"""Every mutant of the store."""
