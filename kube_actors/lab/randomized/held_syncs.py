"""Delays a node's fsync while a minimal quorum goes on, and crashes the node during the delay.

A correct protocol decides nothing that needs the delayed write. So the node is crashed right after
a reply, a commit or an election that happens during the delay. The restarted node then forms a
quorum with the minority that had been partitioned off, and no member of that quorum has the write.
"""

from random import Random
from typing import Final

from kube_actors import faults
from kube_actors.faults import Entry
from kube_actors.lab.randomized.abstraction import Abstraction, Step
from kube_actors.lab.randomized.mix import Rotation
from kube_actors.lab.randomized.rotation import CHANCE_MAX, Rotator
from kube_actors.lab.randomized.simulator import Simulation
from kube_actors.lab.randomized.timeline import Timeline, selector

_DECISIONS: Final = ("commit", "first-commit", "elected")
_CRASH_AT_DECISION: Final = 0.7
_CRASH_AT_END: Final = 0.25
"""The probability that a node is crashed at the end of a delayed disk sync.

The node may have told others of the unsynced write, which shows only later.
"""


class SyncHolder(Rotator):
    """Injects faults that expose a node which acts on a write before the write is durable.

    It keeps a minority partitioned off, delays a node's disk sync, crashes that node, and then
    partitions off a different minority.
    """

    def __init__(
        self,
        simulation: Simulation,
        timeline: Timeline,
        abstraction: Abstraction,
        rotation: Rotation,
        random: Random,
    ) -> None:
        super().__init__(simulation, timeline, abstraction, rotation, random)
        self._held_node = 0
        self._hold: int | None = None
        self._hold_begins_s = self._rests_until_s = 0.0

    def on_step(self, node: int, step: Step, rarity: float, tells: bool) -> None:
        """After a node's step, maybe delay its disk sync, or crash the node with a delayed sync.

        The crash follows a decision of the group: a reply, a commit or an election.
        """
        now_s, random = self._simulation.now_s, self._random
        if node in self._minority:
            return
        if self._hold is not None:
            has_decided = step.replies or step.change in _DECISIONS
            if has_decided and now_s > self._hold_begins_s and random.random() < _CRASH_AT_DECISION:
                self._end_hold(self._hold, crashes=True)
            return
        chance = min(self._rotation.pace * rarity, CHANCE_MAX)
        if step.writes and now_s >= self._rests_until_s and random.random() < chance:
            self._begin_hold(node)

    def _begin_hold(self, node: int) -> None:
        at_s, remaining_s = self._timeline.next_slot()
        if remaining_s <= 0 or self._abstraction.is_recovering():
            return
        self._held_node, self._hold_begins_s = node, at_s
        self._hold = self._timeline.add(Entry(at_s, faults.DiskHold(selector([node])), remaining_s))
        hold_s = self._rotation.hold_s * self._random.uniform(0.5, 1.5)
        crashes = self._random.random() < _CRASH_AT_END
        self._simulation.after(hold_s, self._expire_hold, self._hold, crashes)

    def _expire_hold(self, hold: int, crashes: bool) -> None:
        if hold == self._hold:
            self._end_hold(hold, crashes=crashes)

    def _end_hold(self, hold: int, *, crashes: bool) -> None:
        """End the delay of a node's disk sync.

        With ``crashes``, also crash the node, and move the partition to cut off other nodes.
        """
        timeline, random, node = self._timeline, self._random, self._held_node
        at_s, remaining_s = timeline.next_slot()
        if remaining_s <= timeline.slot_s:
            return
        timeline.end([hold], at_s)
        self._hold = None
        self._rests_until_s = at_s + 2 * timeline.slot_s
        if not crashes:
            return
        timeline.add(Entry(at_s, self._draw_restart([node]), timeline.slot_s))
        if self._simulation.now_s >= self._moved_s:
            quorum = [each for each in self._shuffled_quorum() if each != node]
            self._end_cut(at_s)
            self._begin_cut(quorum[: self._cut_size], at_s, remaining_s)
        # The new quorum needs time to decide anew.
        self._rests_until_s = at_s + self._rotation.dwell_s * random.uniform(0.1, 0.7)
