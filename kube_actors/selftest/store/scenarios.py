"""The built-in store scenarios: each pairs a swarm configuration with a fault generator."""

from collections.abc import Callable, Sequence
from functools import partial
from random import Random
from typing import ClassVar, Final

from attrs import evolve, frozen

from kube_actors.campaign import Recording
from kube_actors.faults import Schedule, supported_faults
from kube_actors.selftest.harness.commands import draw_commands
from kube_actors.selftest.scenario import Run, SwarmScenario, register
from kube_actors.selftest.schedule import check_fault, check_schedule
from kube_actors.selftest.store.faults import (
    CLIENTS,
    DISKS,
    MEMBERSHIP,
    NETWORK,
    OPERATIONS,
    PROCESS,
    draw_schedule,
)
from kube_actors.selftest.store.simulator import StoreSimulation
from kube_actors.selftest.store.swarm import (
    SwarmConfig,
    draw,
    draw_administered,
    draw_crowded,
    draw_membership,
)

DrawSchedule = Callable[[Random, SwarmConfig], Schedule]


@frozen
class StoreScenario(SwarmScenario[SwarmConfig]):
    """A named simulation of a store."""

    backend: str = "asyncio"
    catalogue_faults: ClassVar[tuple[str, ...]] = supported_faults("store-sim")

    def run(
        self,
        seed: int,
        *,
        schedule: Schedule | None = None,
        recording: Recording | None = None,
    ) -> Run:
        """Run one seed; an exception inside it becomes a finding. Raises ScheduleError."""
        swarm, run_schedule = self.prepare(seed)
        if schedule is not None:
            names = (*swarm.addresses, CLIENTS)
            check = partial(check_fault, "store", names)
            check_schedule(schedule, check, swarm.faults_s)
            run_schedule = schedule
        simulation = StoreSimulation(
            seed, swarm, run_schedule, backend=self.backend, recording=recording
        )
        return simulation.result(self.name)


def of(*patterns: str, share: float = 0.4, turns: int = 1) -> DrawSchedule:
    """Return a generator of schedules with these patterns."""
    return partial(draw_schedule, patterns=patterns, share=share, turns=turns)


_BUSY_S: Final = 8.0
_EVIDENT_PATTERNS: Final = (*NETWORK, *PROCESS, "compact", "disk-slow", "disk-full", "disk-lost")
"""Not the damage that a member finds only later: no leader can allow for that in a change."""


def _commands_under_faults(random: Random, swarm: SwarmConfig) -> Schedule:
    busy_s = min(swarm.faults_s, _BUSY_S)
    faults = draw_schedule(random, evolve(swarm, faults_s=busy_s), _EVIDENT_PATTERNS, share=0.2)
    commands = draw_commands(random, swarm.members, len(swarm.slots), busy_s, swarm.faults_s)
    return Schedule([*faults.entries, *commands])


_GENERAL_PATTERNS: Final[Sequence[str]] = (*NETWORK, *PROCESS, *OPERATIONS)

GENERAL: Final = StoreScenario(
    "store",
    "a store alone: clients, watches, leases; every fault but new members",
    draw,
    of(*_GENERAL_PATTERNS, *DISKS),
)
CROWDED: Final = StoreScenario(
    "store-crowded",
    "no room: a quota of a few values, alarms, compactions, small limits",
    draw_crowded,
    of(*OPERATIONS, "kill", "crash", "isolate", "disk-full", "disk-slow", share=0.5),
)
MEMBERS_ONLY: Final = StoreScenario(
    "store-membership",
    "members come, go, learn, are promoted and replaced",
    draw_membership,
    of(*MEMBERSHIP, "kill", "crash", "isolate", "move-leader", "disk-lost", share=0.6, turns=2),
)
DISKS_ONLY: Final = StoreScenario(
    "store-disks",
    "disks that are lost, torn, corrupt, full, slow or swapped",
    draw,
    of(*DISKS, "power-cut", "kill", "isolate", share=0.5),
)
ADMINISTERED: Final = StoreScenario(
    "store-admin",
    "an impatient administrator: any command, twice, at once and under faults",
    draw_administered,
    _commands_under_faults,
)
ON_TRIO: Final = evolve(
    GENERAL,
    name="store-trio",
    summary="the first of these on trio, in another schedule",
    backend="trio",
)

for _scenario in (GENERAL, CROWDED, MEMBERS_ONLY, DISKS_ONLY, ADMINISTERED, ON_TRIO):
    register(_scenario)
