"""The catalogue of store mutants, each with the runs that must find it."""

from collections.abc import Callable
from random import Random
from typing import Final

from attrs import evolve

from kube_actors.faults import DiskLoss, Kill, Partition
from kube_actors.simulation.harness import forgets_what_was_synced, serves_what_is_damaged
from kube_actors.simulation.mutant import Mutant
from kube_actors.simulation.patching import Patch
from kube_actors.simulation.schedule import FaultSchedule, at
from kube_actors.simulation.store.mutants import incarnations, rules
from kube_actors.simulation.store.scenarios import CROWDED, DISKS_ONLY, StoreScenario, of
from kube_actors.simulation.store.swarm import SwarmConfig, draw


def _quiet(random: Random) -> SwarmConfig:
    """A small store in which only the fault sequence matters."""
    swarm = evolve(draw(random), members=3, faults_s=8.0, holders=0, watchers=0)
    return evolve(swarm, limits={"snapshot_entries": random.choice((10, 10_000))})


def _lost_alone(random: Random, swarm: SwarmConfig) -> FaultSchedule:
    """Isolate one member while two write; one of these loses its disk and meets only the first."""
    first, second, third = (f"store/{slot}" for slot in random.sample((1, 2, 3), 3))
    # Usually before any member's start has been committed to the log.
    cut_s = round(random.choice((0.01, 0.02, random.uniform(0.1, 2.0))), 3)
    lost_s = round(cut_s + random.uniform(0.1, 0.5), 3)
    alone_s = round(lost_s + random.choice((0.05, 1.5)), 3)
    return FaultSchedule.of(
        [
            at(cut_s, Partition(third), alone_s),
            at(lost_s, Kill(second), 7.0),
            at(lost_s, DiskLoss(first), 7.5),
        ]
    )


def _leaders_go(random: Random, swarm: SwarmConfig) -> FaultSchedule:
    """The leadership moves again and again, and members die."""
    return of("kill", "crash", "move-leader", "isolate", share=0.7)(random, swarm)


def _snapshots(swarm: SwarmConfig) -> SwarmConfig:
    return evolve(swarm, limits={**swarm.limits, "snapshot_entries": 8, "keep_entries": 0})


def _busy(random: Random) -> SwarmConfig:
    swarm = evolve(draw(random), members=3, faults_s=4.0, users=5, think_s=0.02, holders=0)
    return _snapshots(evolve(swarm, watchers=0))


def _holding(random: Random) -> SwarmConfig:
    swarm = evolve(draw(random), members=3, faults_s=8.0, users=1, holders=4, watchers=0)
    limits = {"lease_checkpoint_s": 0.5, "snapshot_entries": random.choice((8, 30))}
    return evolve(swarm, limits={**swarm.limits, **limits})


def _watching(random: Random) -> SwarmConfig:
    swarm = evolve(draw(random), users=4, think_s=0.05, holders=0, watchers=4)
    return _snapshots(swarm)


ALONE: Final = StoreScenario("lost-alone", "a disk lost, met by one alone", _quiet, _lost_alone)
LEADERS: Final = StoreScenario("leaders-go", "leaders come and go", draw, _leaders_go)
RESENT: Final = StoreScenario(
    "resent",
    "what was sent is sent again",
    _busy,
    of("move-leader", "delay", "cut", share=0.9, turns=4),
)
LEASES: Final = StoreScenario("leases", "many leases, and leaders that go", _holding, _leaders_go)
WATCHES: Final = StoreScenario(
    "watches", "many watches, and snapshots", _watching, of("kill", "isolate", "compact", share=0.9)
)


def _bug(
    name: str,
    apply: Callable[[Patch], None],
    source: str,
    scenario: StoreScenario,
    seeds_max: int,
    invariants: tuple[str, ...] = (),
) -> Mutant:
    return Mutant(name, apply, source, scenario, seeds_max, invariants)


_LOST = "thesis 3.8 and 4.1: what a member promised is on its disk"

MUTANTS: Final = (
    _bug(
        "an empty disk founds after a while",
        incarnations.begins_after_a_while,
        _LOST,
        ALONE,
        30,
        ("damage-refused", "write-kept", "history-whole"),
    ),
    _bug("one founder's word is enough", incarnations.one_answer_is_enough, _LOST, ALONE, 30),
    _bug(
        "only what is applied is known",
        incarnations.only_what_is_applied_is_known,
        _LOST,
        ALONE,
        30,
    ),
    _bug(
        "a store's place is rebuilt under its old number",
        incarnations.rebuilt_under_its_number,
        "thesis 4.2: a member that lost its log is another member",
        DISKS_ONLY,
        30,
    ),
    _bug(
        "a store's disk forgets what was synced",
        forgets_what_was_synced,
        "paper, figure 2: the log is persistent",
        DISKS_ONLY,
        10,
    ),
    _bug(
        "a store's member serves what is damaged",
        serves_what_is_damaged,
        "Alagappan et al., Protocol-Aware Recovery, FAST 2018",
        DISKS_ONLY,
        30,
    ),
    _bug(
        "reads at home",
        rules.reads_at_home,
        "etcd: a linearizable read asks a quorum; thesis 6.4",
        LEADERS,
        10,
        ("answers-fresh", "registers-linearizable"),
    ),
    _bug(
        "applies what was sent again",
        rules.applies_again,
        "thesis 6.3: a request takes effect once",
        RESENT,
        60,
    ),
    _bug(
        "a snapshot forgets the sessions",
        rules.snapshot_without_sessions,
        "thesis 6.3: sessions are part of the snapshot",
        RESENT,
        60,
    ),
    _bug(
        "gives up too surely",
        rules.gives_up_too_surely,
        "etcd: a timeout says nothing about the outcome",
        LEADERS,
        40,
        ("write-once",),
    ),
    _bug(
        "watches skip what was missed",
        rules.watches_skip_what_was_missed,
        "etcd's Watch API: reliable, no event is dropped",
        WATCHES,
        20,
        ("watch-complete", "history-whole"),
    ),
    _bug(
        "watches go on past a compaction",
        rules.watches_past_a_compaction,
        "etcd's Watch API: a watch that is overtaken ends with compact_revision",
        CROWDED,
        30,
        ("watch-complete", "history-whole"),
    ),
    _bug(
        "reads what is compacted",
        rules.reads_what_is_compacted,
        "etcd's KV API: ErrCompacted",
        CROWDED,
        20,
    ),
    _bug(
        "a new leader is short with leases",
        rules.leases_measured_from_the_past,
        "etcd's lessor: a new leader extends leases",
        LEASES,
        10,
        ("lease-kept",),
    ),
    _bug(
        "a renewal forgets the checkpoint",
        rules.renewal_forgets_the_checkpoint,
        "etcd's lessor: a renewal clears what a checkpoint left",
        LEASES,
        40,
        ("lease-kept",),
    ),
    _bug(
        "nobody inherits leases",
        rules.nobody_inherits_leases,
        "etcd's lessor: whoever is elected minds all leases",
        LEASES,
        10,
        ("lease-ends",),
    ),
    _bug(
        "a lease leaves its keys",
        rules.lease_leaves_its_keys,
        "etcd's Lease API: the keys of a lease end with it",
        LEASES,
        40,
    ),
    _bug(
        "never has room again",
        rules.never_full,
        "etcd's maintenance guide: disarm ends the alarm",
        CROWDED,
        10,
        ("store-heals",),
    ),
    _bug(
        "segments go too early",
        rules.removes_segments_early,
        "thesis 5.1: only the log up to a snapshot may be discarded",
        CROWDED,
        30,
        ("files-faithful",),
    ),
)
"""Every mutant of the store."""
