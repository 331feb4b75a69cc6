"""Generates the commands of the impatient administrator. Pure."""

from random import Random
from typing import Final

from kube_actors.faults import Administer, Entry, Kill, Partition, Pause

_WEIGHTS: Final = dict.fromkeys(Administer.VERBS["cli"], 1) | {
    "rebuild": 4,
    "snapshot": 3,
    "move-leader": 2,
    "remove": 2,
    "add": 2,
}
"""The commands that can lose data come most often."""
_GAPS_S: Final = (0.0, 0.01, 0.1, 0.5, 1.5)
"""Times between the commands of a burst: from at once to after an election."""
_FOLLOW_UPS: Final = ("move-leader", "move-leader", "promote", "remove", "rebuild")


def draw_commands(
    random: Random, members: int, places: int, busy_s: float, end_s: float
) -> list[Entry]:
    """Generate bursts of commands, and outages long enough for a member to miss several.

    The group starts with ``members`` members, and can grow into ``places`` places. Commands
    begin within ``busy_s`` seconds, and the outages last until ``end_s``.
    """
    entries = []
    for _ in range(random.randint(2, 6)):
        at_s = random.uniform(0, busy_s)
        gap_s = random.choice(_GAPS_S)
        for verb, place in _draw_burst(random, random.choice((members, members, places))):
            api = random.choice([api for api, verbs in Administer.VERBS.items() if verb in verbs])
            endpoint = random.randint(1, members) if api == "etcd" else 1
            command = Administer(f"store/{place}", verb, api, endpoint)
            entries.append(Entry.at(round(at_s, 3), command))
            at_s += gap_s
    for place in random.sample(range(1, members + 1), random.choice((0, 1, 1, 2))):
        outage = random.choice((Kill, Pause, Partition))(f"store/{place}")
        entries.append(Entry.at(round(random.uniform(0, busy_s / 2), 3), outage, end_s))
    return [entry for entry in entries if entry.at_s < end_s]


def _draw_burst(random: Random, places: int) -> list[tuple[str, int]]:
    """Draw verbs with their places."""
    order = random.sample(range(1, places + 1), places)
    verbs = random.choices(list(_WEIGHTS), list(_WEIGHTS.values()), k=3)
    first = (verbs[0], order[0])
    twice = [first, first]
    on_each_member = [(verbs[0], place) for place in order]
    on_one_member = [first, *((verb, order[0]) for verb in random.sample(_FOLLOW_UPS, 2))]
    unrelated = list(zip(verbs, order, strict=False))
    return random.choice((twice, on_each_member, on_one_member, unrelated))
