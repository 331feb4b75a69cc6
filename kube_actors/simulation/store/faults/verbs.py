"""The faults and maintenance operations of a store, and the schedule generator.

Pure. Swarm testing (Groce et al. 2012) picks a subset of the verbs and a rate for each seed.
"""

from collections.abc import Sequence
from random import Random
from typing import Final

from kube_actors.simulation.schedule import Fault, FaultSchedule, VerbRule
from kube_actors.simulation.store.swarm import SwarmConfig

_TWO, _ONE, _NONE = (2, 2), (1, 1), (0, 0)

NETWORK: Final[dict[str, VerbRule]] = {
    "partition": VerbRule("cut two members from each other", _TWO, True),
    "isolate": VerbRule("cut a member from the others; clients reach it", _ONE, True),
    "cut": VerbRule("cut the way from the first member to the second, not back", _TWO, True),
    "delay": VerbRule("delay envelopes between two by up to amount seconds", _TWO, True, (0, 10)),
    "drop": VerbRule("lose envelopes between two with probability amount", _TWO, True, (0, 1)),
    "duplicate": VerbRule("repeat them with probability amount", _TWO, True, (0, 1)),
    "reorder": VerbRule("let them overtake with probability amount", _TWO, True, (0, 1)),
    "corrupt": VerbRule("flip a bit of them with probability amount", _TWO, True, (0, 1)),
    "lossy-clients": VerbRule(
        "lose envelopes between clients and everybody with probability amount", _NONE, True, (0, 1)
    ),
}
PROCESS: Final[dict[str, VerbRule]] = {
    "kill": VerbRule("take a member's power until until_s", _ONE, True),
    "crash": VerbRule("end a member by an exception; it starts again", _ONE, False),
    "pause": VerbRule("hold all that a member receives and sends, as SIGSTOP does", _ONE, True),
    "power-cut": VerbRule("take everybody's power until until_s", _NONE, True),
}
DISKS: Final[dict[str, VerbRule]] = {
    "disk-slow": VerbRule("each sync of a member's disk takes amount s", _ONE, True, (0, 10)),
    "disk-full": VerbRule("a disk takes nothing more, and keeps what it has", _ONE, True),
    "disk-fail": VerbRule("the next sync of a disk fails for good", _ONE, True),
    "disk-rot": VerbRule("a log is damaged, which a restart meets; rebuilt at until_s", _ONE, True),
    "disk-misdirected": VerbRule(
        "the next write lands on older ones, which a restart meets; rebuilt at until_s", _ONE, True
    ),
    "disk-lost": VerbRule("a member comes back with an empty disk; rebuilt at until_s", _ONE, True),
    "disk-swapped": VerbRule(
        "two members come back with each other's disks; put right at until_s", _TWO, True
    ),
}
OPERATIONS: Final[dict[str, VerbRule]] = {
    "compact": VerbRule("let go of all but the last amount revisions", _NONE, False, (0, 1e6)),
    "move-leader": VerbRule("ask that a member leads", _ONE, False),
    "defragment": VerbRule("have a member replace its log by a snapshot", _ONE, False),
    "save": VerbRule("take a snapshot for people from a member, and compare it", _ONE, False),
}
MEMBERSHIP: Final[dict[str, VerbRule]] = {
    "add": VerbRule("add a member in a place where nobody lives", _ONE, False),
    "add-learner": VerbRule("the same, and let it only learn", _ONE, False),
    "promote": VerbRule("let a learner vote", _ONE, False),
    "remove": VerbRule("remove a member for good", _ONE, False),
}
RESIDUAL: Final[dict[str, VerbRule]] = {
    "dead": VerbRule("take a member's power for ever", _ONE, False),
}
VERBS: Final = {**NETWORK, **PROCESS, **DISKS, **OPERATIONS, **MEMBERSHIP, **RESIDUAL}
"""Every verb; a target is a member slot, such as ``store/1``."""

_AMOUNTS: Final = {
    "delay": (0.001, 0.8),
    "drop": (0.05, 0.5),
    "duplicate": (0.05, 0.5),
    "reorder": (0.05, 0.5),
    "corrupt": (0.02, 0.3),
    "lossy-clients": (0.02, 0.2),
    "disk-slow": (0.005, 0.5),
}


def draw_schedule(
    random: Random,
    weather: SwarmConfig,
    verbs: Sequence[str],
    *,
    share: float = 0.4,
    turns: int = 1,
) -> FaultSchedule:
    """Choose which of the verbs this seed knows, and when they come; ``turns``: how many more."""
    known = [verb for verb in verbs if random.random() < share] or [random.choice(verbs)]
    lasting_s = random.choice((0.3, 1.0, 3.0))
    gap_s = max(0.15, lasting_s / random.choice((0.5, 1.0, 2.0))) / turns
    faults = []
    at_s = random.uniform(0, gap_s)
    while at_s < weather.faults_s:
        faults.append(draw_fault(random, weather, random.choice(known), at_s, lasting_s))
        at_s += random.uniform(0, 2 * gap_s)
    if random.random() < 0.15:
        at_s = random.uniform(0, weather.faults_s)
        faults.append(draw_fault(random, weather, "dead", at_s, 0.0))
    return FaultSchedule.of(faults)


def draw_fault(
    random: Random, weather: SwarmConfig, verb: str, at_s: float, lasting_s: float
) -> Fault:
    """Draw one fault of a verb that begins at a time."""
    rule = VERBS[verb]
    places = weather.addresses if verb in MEMBERSHIP else weather.addresses[: weather.members]
    targets = tuple(random.sample(places, rule.targets[1]))
    at_s = round(at_s, 3)
    until_s = None
    if rule.window:
        until_s = round(min(at_s + random.expovariate(1 / lasting_s), weather.faults_s), 3)
        until_s = max(until_s, at_s)
    amount = 0.0
    if verb == "compact":
        amount = float(random.choice((0, 3, 20)))
    elif verb in _AMOUNTS:
        amount = round(random.uniform(*_AMOUNTS[verb]), 3)
    return Fault(at_s, verb, targets, until_s, amount)
