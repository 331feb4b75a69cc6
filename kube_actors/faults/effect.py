"""The effect of a lasting fault on its targets, in terms that every system implements."""

from collections.abc import Iterable
from functools import reduce
from typing import Final

from kube_actors._base.frozen import frozen
from kube_actors._base.links import LinkQuality

PARTS: Final = {
    "process": ("down", "paused"),
    "network": ("link",),
    "disk": ("disk_delay_s", "disk_errno"),
    "clock": ("clock_offset_s", "clock_rate"),
    "pod": ("unready", "start_delay_s", "pull_fails"),
}
"""The fields of ``Effect`` that a cluster applies for the faults of each group."""


@frozen
class Effect:
    """The state that a fault keeps its targets in until it is healed.

    Attributes:
        link: The quality of each link that the fault covers.
        disk_delay_s: Seconds added to each write.
        disk_errno: The error of each write. ENOSPC spares the operations that need no space, and
            EIO fails reads too.
        clock_rate: The clock's seconds per true second.
        unready: The containers that are reported as not ready; "" stands for all.
        start_delay_s: Seconds added to each start of a container.
    """

    down: bool = False
    paused: bool = False
    link: LinkQuality | None = None
    disk_delay_s: float = 0.0
    disk_errno: int = 0
    clock_offset_s: float = 0.0
    clock_rate: float = 1.0
    unready: tuple[str, ...] = ()
    start_delay_s: float = 0.0
    pull_fails: bool = False

    @staticmethod
    def total(effects: Iterable["Effect"]) -> "Effect":
        """Combine the effects on one machine or pod: delays and offsets add up, rates multiply."""
        return reduce(_combined, effects, NO_EFFECT)


def _combined(one: Effect, other: Effect) -> Effect:
    return Effect(
        down=one.down or other.down,
        paused=one.paused or other.paused,
        disk_delay_s=one.disk_delay_s + other.disk_delay_s,
        disk_errno=other.disk_errno or one.disk_errno,
        clock_offset_s=one.clock_offset_s + other.clock_offset_s,
        clock_rate=one.clock_rate * other.clock_rate,
        unready=one.unready + other.unready,
        start_delay_s=one.start_delay_s + other.start_delay_s,
        pull_fails=one.pull_fails or other.pull_fails,
    )


NO_EFFECT: Final = Effect()
