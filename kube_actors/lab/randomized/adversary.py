"""The adversary: injects partitions, membership changes and restarts right after chosen steps.

As in PCT (Burckhardt et al. 2010), faults are injected only at a few steps of a run, called change
points. A random policy assigns the change points to kinds of step, so a rare step is as likely to
get a change point as a heartbeat is. The adversary usually repeats its reaction when that kind of
step recurs.
"""

import math
from itertools import permutations
from random import Random
from typing import Final

from kube_actors import faults
from kube_actors.consensus import Effects
from kube_actors.faults import Entry
from kube_actors.lab.randomized.abstraction import Abstraction, Step
from kube_actors.lab.randomized.mix import Mix
from kube_actors.lab.randomized.simulator import Simulation
from kube_actors.lab.randomized.swarm import slow
from kube_actors.lab.randomized.timeline import Timeline, is_postponement, selector
from kube_actors.simulation.protocol import MEMBERSHIP, Packet, message_kind

_HINDERING: Final = ("straggler", "loss", "delay", "disk-slow")
_NOTABLE: Final = {"elected": 0.8, "truncate": 0.5, "first-commit": 0.3}
"""The probability that a fault policy reacts to each of these changes of a node's status."""


class Adversary:
    """Injects faults in reaction to the nodes' steps, following ``mix.policy``.

    The first fault comes no earlier than ``mix.start_s``.
    """

    def __init__(
        self,
        simulation: Simulation,
        timeline: Timeline,
        abstraction: Abstraction,
        mix: Mix,
        random: Random,
    ) -> None:
        policy = mix.policy
        assert policy is not None
        self._abstraction = abstraction
        self._simulation = simulation
        self._timeline = timeline
        self._policy = policy
        self._random = random
        self._unit_s = mix.timeout_s
        self._ids = simulation.setup.ids
        self._reactions: dict[Step, list[str]] = {}
        self._rests_until_s: dict[Step, float] = {}
        self._busy_until_s = 0.0
        self._acts_at_once = bool(mix.start_s) and random.random() < 0.85
        self._moves = 0
        self._chain: tuple[list[int], list[str]] = ([], [])
        self._deferred: dict[int, list[str]] = {}
        self._keeps_late = random.random() < 0.8
        inherited = timeline.open_at(mix.start_s)
        self._postponed = [at for at in inherited if is_postponement(timeline.entries[at].fault)]
        self._cuts = [at for at in inherited if at not in self._postponed]
        self._minority = timeline.minority(self._cuts)
        self._removed: set[str] = set()
        for entry in timeline.entries:
            self._track_members(entry.fault)
        simulation.after(mix.start_s + random.uniform(0.3, 2) * policy.dwell_s, self._expire, 0)
        simulation.after(mix.start_s, self._begin)

    def _begin(self) -> None:
        at_s, remaining_s = self._timeline.next_slot()
        if (kind := self._policy.slow_kind) and remaining_s > 0 and self._busy_until_s < math.inf:
            self._timeline.add(Entry(at_s, slow(kind, self._unit_s), remaining_s))
        if "release" in self._policy.actions:
            self._simulation.after(self._random.random() * self._unit_s, self._release_in_time)

    def _release_in_time(self) -> None:
        if self._postponed:
            self._inject_actions(["release"], 0, None)
        if self._simulation.now_s < self._timeline.end_s:
            pause_s = self._random.uniform(0.2, 1) * self._unit_s / self._policy.actions["release"]
            self._simulation.after(pause_s, self._release_in_time)

    def on_step(self, node: int, step: Step, out: Effects) -> None:
        """Inject faults after a node's step, if the policy selects that kind of step.

        If this run branches off an earlier run, faults usually follow the first step from the
        branch point on, whatever its kind.
        """
        random = self._random
        if self._acts_at_once:
            self._acts_at_once = False
            if (forgotten := self._abstraction.forgotten()) and random.random() < 0.5:
                self._starve(max(random.choices(forgotten, k=3), key=lambda packet: packet.sent_s))
                return
            releases = self._postponed and (not self._policy.density or random.random() < 0.3)
            self._inject_actions(["release"] if releases else self._draw_actions(random), node, out)
            return
        receivers, follow_up = self._chain
        if node in receivers:
            # The restart of a new leader may stop a protocol that does not always recover.
            if step.change != "elected" or self._simulation.protocol.node.recovers:
                self._deferred[node] = follow_up
            receivers.clear()
        if step.sent and node in self._deferred:
            self._inject_actions(self._deferred.pop(node), node, out)
            return
        actions = self._reactions.get(step)
        if actions is None:
            actions = self._reactions[step] = self._draw_reaction(step)
        now_s = self._simulation.now_s
        if actions and now_s >= self._rests_until_s.get(step, 0) and random.random() < 0.8:
            if step.change not in _NOTABLE:
                self._rests_until_s[step] = now_s + 2 * random.random() * self._policy.dwell_s
            if step.writes and not step.sent and "cut" not in actions and random.random() < 0.7:
                self._deferred[node] = actions  # Its messages probably wait for the disk.
            else:
                self._inject_actions(actions, node, out)

    def _starve(self, packet: Packet) -> None:
        """Make the receiver of a delayed message fall behind the leader, then deliver the message.

        No further faults are injected afterwards. The receiver must lag because, if it were up to
        date, it could often mask the state that the message's sender has lost.
        """
        timeline, leader = self._timeline, self._simulation.leader()
        at_s, remaining_s = timeline.next_slot()
        lag_s = self._random.uniform(0.2, 0.8) * self._unit_s
        if remaining_s <= 2 * lag_s or "partition" not in self._policy.faults:
            return
        hindrances = [
            position
            for position, entry in enumerate(timeline.entries)
            if entry.fault.name in _HINDERING
            and entry.at_s < self._simulation.now_s
            and at_s + timeline.slot_s < entry.end_s
        ]
        timeline.end({*self._cuts, *hindrances}, at_s)  # The others must be able to go on.
        if leader not in (0, packet.target):
            cut = _cut([leader], [packet.target], holds=False, one_way=False)
            timeline.add(Entry(at_s, cut, remaining_s))
        link = ((selector([packet.source]),), (selector([packet.target]),))
        delayed = [
            position
            for position in self._postponed
            if isinstance(fault := timeline.entries[position].fault, faults.Postpone)
            and (fault.targets, fault.peers) == link
        ]
        self._simulation.after(lag_s, lambda: timeline.end(delayed, timeline.next_slot()[0]))
        self._busy_until_s = math.inf

    def _draw_reaction(self, step: Step) -> list[str]:
        policy = self._policy
        density = policy.density
        if step.change in ("role", "term") and step.writes:  # A promise, which a restart may break.
            density += policy.actions.get("restart", 0) / 2
        random = Random(f"{policy.seed}/{step}")
        if random.random() < _NOTABLE.get(step.change, density):
            return self._draw_actions(random)
        return []

    def _draw_actions(self, random: Random) -> list[str]:
        chances = self._policy.actions
        return [action for action in chances if random.random() < chances[action]] or ["cut"]

    def _expire(self, moves: int) -> None:
        """Change the network partition on a timeout, unless a node's step has caused a change."""
        if moves == self._moves and self._simulation.now_s < self._timeline.end_s:
            subject = self._simulation.leader() or self._random.choice(self._ids)
            actions = self._draw_actions(self._random)
            if "restart" in actions and self._random.random() < 0.6:
                actions.remove("restart")
            self._inject_actions(["cut", *actions], subject, None)
            self._simulation.after(self._policy.dwell_s, self._expire, moves)

    def _inject_actions(self, actions: list[str], subject: int, out: Effects | None) -> None:
        """Inject the faults that ``actions`` name, such as "cut" or "restart", at one instant.

        ``subject`` is the node whose step triggered them.
        """
        timeline, random = self._timeline, self._random
        at_s, remaining_s = timeline.next_slot()
        if remaining_s <= 0 or self._simulation.now_s < self._busy_until_s:
            return
        self._busy_until_s = at_s + 0.25 * timeline.slot_s
        if "restart" in actions and self._abstraction.is_recovering() and random.random() < 0.9:
            actions = [action for action in actions if action != "restart"]
        ended = self._release() if "release" in actions and self._postponed else []
        shape = ""
        if out and "postpone" in self._policy.faults:
            outlive = "restart" in actions and self._keeps_late and bool(out.sends)
            if outlive or "postpone" in actions:
                for fault in self._draw_postponements(subject, out, takes_all=outlive):
                    self._postponed.append(timeline.add(Entry(at_s, fault, remaining_s)))
        if "restart" in actions and "cut" not in actions and subject in self._minority:
            shape = "heal"  # A node may need the others to recover.
        if "cut" in actions or shape:
            ended += self._cuts
            cuts = self._draw_cuts(subject, shape)
            self._cuts = [timeline.add(Entry(at_s, cut, remaining_s)) for cut in cuts]
            self._moves += 1
            dwell_s = random.uniform(0.7, 2) * self._policy.dwell_s
            self._simulation.after(dwell_s, self._expire, self._moves)
        timeline.end(ended, at_s)
        if "members" in actions and (self._simulation.leader() or random.random() < 0.2):
            for _ in range(1 if random.random() < 0.85 else 2):
                timeline.add(Entry(at_s, self._draw_change()))
        if "restart" in actions:
            timeline.add(Entry(at_s, self._draw_restart(subject), timeline.slot_s))

    def _release(self) -> list[int]:
        """Choose postponed messages to deliver.

        As in PCTCP (Ozkan et al. 2018), a delay may go on along the causal chain: the receiver's
        response is then postponed too, and the receiver is restarted if the sender was restarted.
        """
        random, entries = self._random, self._timeline.entries
        count = 1 if random.random() < 0.75 else len(self._postponed)
        released = random.sample(self._postponed, count)
        self._postponed = [position for position in self._postponed if position not in released]
        at_s = entries[released[0]].at_s
        restarted = any(e.at_s == at_s and e.fault.name in ("kill", "power-loss") for e in entries)
        fault = entries[released[0]].fault
        if random.random() < 0.6 and isinstance(fault, faults.Postpone) and fault.peers:
            receivers = self._simulation.injector.select(fault.peers[0])
            self._chain = (receivers, ["restart" if restarted else "postpone"])
        return released

    def _draw_postponements(
        self, subject: int, out: Effects, *, takes_all: bool
    ) -> list[faults.Fault]:
        """Choose at random which of the messages that a node has just sent are delayed.

        For each link, the choice is all messages, one kind of message, or a single message.
        """
        random = self._random
        sends = [send for send in out.sends if send[0] != subject and send[0] in self._ids]
        kind, duplicate = "", False
        if sends and not takes_all:
            sends = random.choice((sends, [random.choice(sends)]))
            kind = message_kind(sends[-1][1])
            duplicate = "duplicate" in self._policy.faults and random.random() < 0.3
        source = selector([subject])
        return [
            faults.Postpone(
                source, peers=selector([peer]), direction="out", message=kind, duplicate=duplicate
            )
            for peer in sorted({target for target, _ in sends})
        ]

    def _draw_cuts(self, subject: int, shape: str) -> list[faults.Fault]:
        """Choose a random network topology, and cut the links that are not part of it.

        A cut link drops its messages, or holds them for later delivery.
        """
        random, ids = self._random, self._ids
        shape = shape or random.choice(self._policy.shapes)
        holds = random.random() < self._policy.holds
        previous, self._minority = self._minority, []
        if shape == "heal" or len(ids) == 1 or "partition" not in self._policy.faults:
            return []
        if shape == "links":
            links = [link for link in permutations(ids, 2) if random.random() < 0.35]
            peers = {node: [to for source, to in links if source == node] for node in ids}
            return [_cut([node], peers[node], holds, one_way=True) for node in ids if peers[node]]
        first = subject if shape in ("subject", "split") else self._simulation.leader() or subject
        order = random.sample(ids, len(ids))
        if shape == "split" and random.random() < 0.7:
            order.sort(key=lambda node: node in previous)
        if shape != "any":
            order.sort(key=lambda node: node != first)
        size = random.randint(1, max((len(ids) - 1) // 2, 1))
        if shape == "split":  # The subject keeps half of the nodes, or a bare majority.
            size = (len(ids) + 1) // 2
        elif shape == "rotate":  # The last minority joins a bare majority.
            order.sort(key=lambda node: node in previous)
            size = max((len(ids) - 1) // 2, 1)
        sides = [order[:size], order[size:]]
        self._minority = min(sides, key=len)
        cuts = [_cut(sides[0], sides[1], holds, one_way=False)]
        if holds and "postpone" in self._policy.faults:  # A hold spares the messages in flight.
            cuts.insert(0, faults.Postpone(selector(sides[0]), peers=selector(sides[1])))
        return cuts

    def _draw_change(self) -> faults.Fault:
        """Choose a random membership change that leaves at least one voter.

        A voter remains even if all requested changes succeed.
        """
        random = self._random
        members = sorted({selector([node]) for node in self._ids} - self._removed)
        adds = bool(self._removed) and (len(members) <= 1 or random.random() < 0.2)
        leader = self._simulation.leader()
        # Administrators mostly remove the nodes that the leader cannot reach.
        far = [n for n in self._ids if (n in self._minority) != (leader in self._minority)]
        unreachable = [member for member in members if member in selector(far).split(",")]
        if unreachable and random.random() < 0.75:
            members = unreachable
        target = random.choice(sorted(self._removed) if adds else members)
        usual, other = ("add", "promote") if adds else ("remove", "demote")
        name = f"{usual if random.random() < 0.85 else other}-member"
        if name not in self._policy.faults:
            name = random.choice([name for name in MEMBERSHIP if name in self._policy.faults])
        fault = faults.fault_from_data({"fault": name, "targets": [target]})
        self._track_members(fault)
        return fault

    def _track_members(self, fault: faults.Fault) -> None:
        if isinstance(fault, faults.RemoveMember | faults.DemoteMember):
            self._removed.update(fault.targets[0].split(","))
        elif isinstance(fault, faults.AddMember | faults.PromoteMember):
            self._removed.difference_update(fault.targets[0].split(","))

    def _draw_restart(self, subject: int) -> faults.Fault:
        random = self._random
        nodes = [subject]
        if random.random() < 0.25 and self._simulation.protocol.node.recovers:
            nodes = random.sample(self._ids, random.randint(1, len(self._ids)))
        if "power-loss" in self._policy.faults and random.random() < 0.4:
            return faults.PowerLoss(selector(nodes), random.choice((0.35, 0.5, 0.65)))
        return faults.Kill(selector(nodes))


def _cut(sources: list[int], targets: list[int], holds: bool, *, one_way: bool) -> faults.Fault:
    if holds:
        return faults.Hold(
            selector(sources), peers=selector(targets), direction="out" if one_way else "both"
        )
    return faults.Partition([selector(sources), selector(targets)], one_way=one_way)
