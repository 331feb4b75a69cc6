"""The link faults and the catalogue faults that the store and cluster simulations share."""

from collections.abc import Iterable
from math import prod
from typing import Any, Final

from kube_actors.simulation.schedule import Fault, VerbRule

CUTS: Final = ("partition", "isolate", "cut")
TWO_WAY_VERBS: Final = ("delay", "drop", "duplicate", "reorder", "corrupt")
"""Verbs that affect both directions of a link, and replace an earlier fault on it."""

ONE_WAY_VERBS: Final = {
    f"link-{name}": VerbRule(f"from the first target to the second: {text}", (2, 2), True, (0, top))
    for name, text, top in (
        ("delay", "delay messages by amount seconds", 10),
        ("jitter", "delay messages by up to amount seconds more", 10),
        ("drop", "drop messages with probability amount", 1),
        ("duplicate", "duplicate messages with probability amount", 1),
        ("reorder", "reorder messages with probability amount", 1),
        ("corrupt", "flip a bit of messages with probability amount", 1),
    )
}
"""Verbs that affect one direction of a link, and add up with each other."""

CATALOGUE_VERBS: Final = {
    "kill": "kill",
    "crash": "crash",
    "pause": "pause",
    "partition": "cut",
    "loss": "link-drop",
    "delay": "link-delay",
    "reorder": "link-reorder",
    "duplicate": "link-duplicate",
    "corrupt": "link-corrupt",
    "disk-slow": "disk-slow",
    "disk-full": "disk-full",
    "disk-failure": "disk-fail",
    "bit-rot": "disk-rot",
    "disk-loss": "disk-lost",
}
"""The verb that injects each catalogue fault."""


def link_settings(active: Iterable[Fault], link: tuple[str, ...]) -> dict[str, Any]:
    """Combine the active one-way faults of a link into the keyword arguments of ``set_fault``."""
    faults = [fault for fault in active if fault.targets == link]

    def amounts(name: str) -> list[float]:
        return [fault.amount for fault in faults if fault.verb == f"link-{name}"]

    delay_s = sum(amounts("delay"))
    return {
        "delay_s": (delay_s, delay_s + sum(amounts("jitter"))),
        **{name: 1 - prod(1 - each for each in amounts(name)) for name in TWO_WAY_VERBS[1:]},
    }
