"""Carries out a ``Rotation``: a minority is always cut off, and steps move the cut."""

from random import Random
from typing import Final

from kube_actors import faults
from kube_actors.faults import Entry
from kube_actors.lab.randomized.abstraction import Abstraction
from kube_actors.lab.randomized.mix import Rotation
from kube_actors.lab.randomized.simulator import Simulation
from kube_actors.lab.randomized.timeline import Timeline, selector

_CHANCE_MAX: Final = 0.8
"""Even the rarest step is sometimes left alone, or nothing could follow from it."""


class Rotator:
    """Moves the cut of one run, and restarts the *pivots*: the nodes in both quorums."""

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
        self._minority: list[int] = []
        self._cuts: list[int] = []
        self._moves = 0
        self._moved_s = 0.0
        simulation.after(rotation.dwell_s * random.random(), self._expire, 0)

    def on_step(self, node: int, rarity: float, tells: bool) -> None:
        """Perhaps move the cut after a step of the quorum, which ``tells`` others if it sends."""
        if node in self._minority or not (tells or self._rotation.any_step):
            return
        if self._random.random() < min(self._rotation.pace * rarity, _CHANCE_MAX):
            self._move(node)

    def _expire(self, moves: int) -> None:
        """Move a cut that no step has moved in time."""
        if moves == self._moves:
            self._move(self._random.choice([n for n in self._ids if n not in self._minority]))

    def _move(self, subject: int) -> None:
        """Let the minority rejoin, and cut off a part of the quorum, the leader first."""
        simulation, timeline, random = self._simulation, self._timeline, self._random
        rotation, ids = self._rotation, self._ids
        at_s, remaining_s = timeline.next_slot()
        if remaining_s <= 0 or simulation.now_s < self._moved_s:
            return
        self._moved_s = at_s + 0.75 * timeline.slot_s
        self._moves += 1
        simulation.after(rotation.dwell_s * random.uniform(0.5, 1.5), self._expire, self._moves)
        timeline.end(self._cuts, at_s)
        isolates, leader = random.random() < rotation.isolates, simulation.leader()
        quorum = [node for node in random.sample(ids, len(ids)) if node not in self._minority]
        quorum.sort(key=lambda node: ((node == subject) != isolates, node != leader))
        size = (len(ids) - 1) // 2 if rotation.cuts else 0
        self._minority, pivots = quorum[:size], quorum[size:]
        # A node that has lost its memory may need all others, and not survive a further crash.
        if (is_recovering := self._abstraction.is_recovering()) and random.random() < 0.5:
            self._minority, self._cuts = [], []
            return
        if size:
            self._cuts = [timeline.add(Entry(at_s, self._draw_cut(), remaining_s))]
        if not is_recovering and random.random() < rotation.restarts:
            nodes = selector(pivots if size and simulation.protocol.node.recovers else [subject])
            is_kill = random.choice(rotation.restart_faults) == "kill"
            fault = faults.Kill(nodes) if is_kill else faults.PowerLoss(nodes, 0.5)
            timeline.add(Entry(at_s, fault, timeline.slot_s))

    def _draw_cut(self) -> faults.Fault:
        side = selector(self._minority)
        if self._random.choice(self._rotation.cuts) == "partition":
            return faults.Partition(side)
        return faults.Hold(side, peers=selector({*self._ids} - {*self._minority}))
