"""Keeps a minority of the nodes partitioned off, and changes that minority after random steps."""

from random import Random
from typing import Final

from kube_actors import faults
from kube_actors.faults import Entry
from kube_actors.lab.randomized.abstraction import Abstraction, Step
from kube_actors.lab.randomized.mix import Rotation
from kube_actors.lab.randomized.simulator import Simulation
from kube_actors.lab.randomized.timeline import Timeline, selector

CHANCE_MAX: Final = 0.8
"""The highest probability that a node's step moves the partition.

It is below 1, or a run could never show what follows the rarest steps undisturbed.
"""


class Rotator:
    """Keeps moving a partition from one minority of nodes to another, and restarts the *pivots*.

    The pivots are the nodes that belong to both the old and the new quorum.
    """

    def __init__(
        self,
        simulation: Simulation,
        timeline: Timeline,
        abstraction: Abstraction,
        rotation: Rotation,
        random: Random,
    ) -> None:
        self._simulation = simulation
        self._timeline = timeline
        self._abstraction = abstraction
        self._rotation = rotation
        self._random = random
        self._ids = simulation.setup.ids
        self._cut_size = (len(self._ids) - 1) // 2 if rotation.cuts else 0
        self._minority: list[int] = []
        self._cuts: list[int] = []
        self._moves = 0
        self._moved_s = 0.0
        simulation.after(rotation.dwell_s * random.random(), self._expire, 0)

    def on_step(self, node: int, step: Step, rarity: float, tells: bool) -> None:
        """After a step of a majority-side node, maybe partition off a different minority.

        ``tells`` is True if the step sent a message to another node.
        """
        if node in self._minority or not (tells or self._rotation.any_step):
            return
        if self._random.random() < min(self._rotation.pace * rarity, CHANCE_MAX):
            self._move(node)

    def _expire(self, moves: int) -> None:
        """Partition off a different minority on a timeout, if no node's step has done so yet."""
        if moves == self._moves:
            self._move(self._random.choice([n for n in self._ids if n not in self._minority]))

    def _move(self, subject: int) -> None:
        """Reconnect the minority, and partition off other nodes instead, preferring the leader."""
        simulation, timeline, random = self._simulation, self._timeline, self._random
        at_s, remaining_s = timeline.next_slot()
        if remaining_s <= 0 or simulation.now_s < self._moved_s:
            return
        self._end_cut(at_s)
        isolates, leader = random.random() < self._rotation.isolates, simulation.leader()
        quorum = self._shuffled_quorum()
        quorum.sort(key=lambda node: ((node == subject) != isolates, node != leader))
        minority, pivots = quorum[: self._cut_size], quorum[self._cut_size :]
        # A node that has lost its memory may need all others, and not survive a further crash.
        if (is_recovering := self._abstraction.is_recovering()) and random.random() < 0.5:
            minority = []
        self._begin_cut(minority, at_s, remaining_s)
        if not is_recovering and random.random() < self._rotation.restarts:
            nodes = pivots if minority and simulation.protocol.node.recovers else [subject]
            timeline.add(Entry(at_s, self._draw_restart(nodes), timeline.slot_s))

    def _shuffled_quorum(self) -> list[int]:
        nodes = self._random.sample(self._ids, len(self._ids))
        return [node for node in nodes if node not in self._minority]

    def _end_cut(self, at_s: float) -> None:
        """Reconnect the partitioned minority, and set a timer for partitioning off the next one."""
        self._moved_s = at_s + 0.75 * self._timeline.slot_s
        self._moves += 1
        dwell_s = self._rotation.dwell_s * self._random.uniform(0.5, 1.5)
        self._simulation.after(dwell_s, self._expire, self._moves)
        self._timeline.end(self._cuts, at_s)

    def _begin_cut(self, minority: list[int], at_s: float, for_s: float) -> None:
        self._minority = minority
        self._cuts = [self._timeline.add(Entry(at_s, self._draw_cut(), for_s))] if minority else []

    def _draw_restart(self, nodes: list[int]) -> faults.Fault:
        if self._random.choice(self._rotation.restart_faults) == "kill":
            return faults.Kill(selector(nodes))
        return faults.PowerLoss(selector(nodes), 0.5)

    def _draw_cut(self) -> faults.Fault:
        side = selector(self._minority)
        if self._random.choice(self._rotation.cuts) == "partition":
            return faults.Partition(side)
        return faults.Hold(side, peers=selector({*self._ids} - {*self._minority}))
