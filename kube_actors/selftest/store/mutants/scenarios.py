"""Small scenarios that find one mutant quickly."""

from random import Random
from typing import Final

from attrs import evolve

from kube_actors.faults import Administer, DiskLoss, Entry, Kill, Partition, Pause, Schedule
from kube_actors.selftest.harness.administrator import COMMAND_S
from kube_actors.selftest.mutant import Mutant, defines
from kube_actors.selftest.store.scenarios import StoreScenario, of
from kube_actors.selftest.store.swarm import SwarmConfig, draw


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


def _five_members(random: Random) -> SwarmConfig:
    return evolve(_small_store(random), members=5, users=1)


def _long_run(random: Random) -> SwarmConfig:
    return evolve(_small_store(random), users=1, faults_s=COMMAND_S + 5)


def _rebuild_during_outage(random: Random, swarm: SwarmConfig) -> Schedule:
    """While one member is down, another is rebuilt and becomes the leader."""
    away, rebuilt = random.sample(swarm.addresses, 2)
    return Schedule(
        [
            Entry.at(0.5, Kill(away), swarm.faults_s),
            Entry.at(1.0, Administer(rebuilt, "rebuild")),
            Entry.at(swarm.faults_s - 1, Administer(rebuilt, "move-leader")),
        ]
    )


def _snapshots_during_pause(random: Random, swarm: SwarmConfig) -> Schedule:
    """Pause a majority that includes the first member, and save a snapshot through each API."""
    paused = Pause(("store/1", random.choice(swarm.addresses[1:])))
    saves = [Entry.at(2.0, Administer("store/1", "snapshot", api)) for api in Administer.VERBS]
    return Schedule([Entry.at(1.0, paused, swarm.faults_s), *saves])


MISSED_REBUILD: Final = StoreScenario(
    "missed-rebuild",
    "a member returns to a leader that it does not know",
    _five_members,
    _rebuild_during_outage,
)
LONG_PAUSE: Final = StoreScenario(
    "long-pause",
    "a pause outlasts the time limit of a command",
    _long_run,
    _snapshots_during_pause,
)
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


MUTANTS: Final[list[Mutant]] = []
mutant = defines(MUTANTS, lambda scenario, _: scenario)
