"""The nemesis: watches a run, and aims the faults of a mix at its leaders, sends and writes.

Each fault becomes a schedule entry with a fixed time and fixed targets. So the schedule repeats the
run exactly without the nemesis, and can be read, edited and shrunk like any other.
"""

import math
from collections.abc import Hashable, Mapping
from random import Random
from typing import Any, Final

from attrs import Factory, frozen

from kube_actors import faults
from kube_actors.campaign import State
from kube_actors.consensus import Effects, LabError, Protocol, Status
from kube_actors.faults import Entry, Schedule
from kube_actors.lab.randomized.abstraction import Abstraction
from kube_actors.lab.randomized.adversary import Adversary
from kube_actors.lab.randomized.mix import Mix, Rotation, Rule
from kube_actors.lab.randomized.setup import Setup
from kube_actors.lab.randomized.simulator import Outcome, Simulation
from kube_actors.lab.randomized.swarm import PERMANENT, rounded
from kube_actors.lab.randomized.timeline import Timeline, selector
from kube_actors.simulation.protocol import MEMBERSHIP, Packet, Watcher, message_kind

_URGENT: Final = ("truncate", "elected", "first-commit")
"""The events that move a cut even before its dwell time is over."""
_RARE_SHARE: Final = 0.01


@frozen
class Trial:
    """A generated run: its schedule, its outcome, and the abstract states that it reached."""

    schedule: Schedule
    outcome: Outcome
    states: Mapping[State, tuple[int, float]] = Factory(dict)
    last_election_s: float = 0.0


def run_mix(protocol: Protocol, seed: int, mix: Mix, setup: Setup) -> Trial:
    """Run one seed under the nemesis. Raises LabError."""
    simulation = Simulation(protocol, seed, setup, mix.overrides)
    fixed = [
        Entry(0, mix.overrides),
        *(Entry(0, fault, mix.faults_end_s) for fault in mix.background),
        *mix.prefix,
    ]
    timeline = Timeline(simulation, fixed, mix.timeout_s, mix.faults_end_s)
    random = Random(f"nemesis/{seed}/{mix.variant or mix.overrides.salt}")
    nemesis = _Nemesis(simulation, timeline, mix, random)
    outcome = simulation.run(Schedule(fixed), nemesis)
    return Trial(
        Schedule(timeline.entries), outcome, nemesis.abstraction.states, nemesis.last_election_s
    )


class _Nemesis(Watcher):
    """Injects the faults of the rules, and shows each step to the abstraction and the adversary."""

    def __init__(
        self, simulation: Simulation, timeline: Timeline, mix: Mix, random: Random
    ) -> None:
        self._simulation = simulation
        self._timeline = timeline
        self._mix = mix
        self._random = random
        self._ids = simulation.setup.ids
        self._victim = random.choice(self._ids)
        self._armed: dict[str, list[Rule]] = {}
        self._roles = dict.fromkeys(self._ids, "")
        self._new_leaders: dict[int, int] = {}
        self._transitions: dict[Hashable, int] = {}
        self._log_lengths = dict.fromkeys(self._ids, 0)
        self._cut: Entry | None = None
        self._cut_index = 0
        self._minority: list[int] = []
        self._dwell_end_s = 0.0
        self._stale_s = mix.timeout_s / 4
        self._move_chances = mix.rotation.triggers if mix.rotation else {}
        if mix.rotation:
            first_s = min(3 * mix.timeout_s, mix.faults_end_s / 2)
            simulation.after(first_s * random.random(), self._expire_cut, None)
        for rule in mix.rules:
            first_s = min(2 * rule.gap_s, (mix.faults_end_s - mix.start_s) / 2)
            simulation.after(mix.start_s + first_s * random.random(), self._arm, rule)
        self.last_election_s = 0.0
        self._has_rules = bool(mix.rules or mix.rotation)
        self.abstraction = Abstraction(simulation, mix.start_s, mix.faults_end_s, self._stale_s)
        self._adversary = mix.policy and Adversary(
            simulation, timeline, self.abstraction, mix, random
        )
        if mix.ends_with_cut:
            last_s = max(simulation.setup.duration_s - 2 * timeline.slot_s, mix.faults_end_s)
            simulation.after(random.choice((mix.faults_end_s, last_s)), self._cut_for_good)

    def on_handled(self, node: int, handler: Any, cause: object, out: Effects) -> None:
        """Let each source of faults react to a step."""
        step = self.abstraction.observe(node, handler, cause, out)
        if step and self._adversary:
            self._adversary.on_step(node, step, out)
        if self._has_rules:
            self._trigger_events(node, cause, out)

    def on_stopped(self, node: int) -> None:
        """Note a crash."""
        self.abstraction.on_stopped(node)

    def _trigger_events(self, node: int, cause: object, out: Effects) -> None:
        """Derive events such as ``write`` from a handler's effects, and fire the rules on them.

        It also counts each kind of step, to recognize the ``rare`` ones.
        """
        received = message_kind(cause.message) if type(cause) is Packet else type(cause).__name__
        sent = message_kind(out.sends[-1][1]) if out.sends else ""
        transition = (self._roles[node], received, sent, min(len(out.writes), 3), not out.replies)
        count = self._transitions.get(transition, 0) + 1
        self._transitions[transition] = count
        host = self._simulation.hosts[node]
        previous_length = self._log_lengths[node]
        self._log_lengths[node] = host.status.last_index
        if self._log_lengths[node] < previous_length and cause is not None:
            self._trigger("truncate", node)
        self._trigger(f"receive {received}", node)
        if sent:
            self._trigger(f"send {sent}", node)
            if len(out.sends) > 1 and host.status.role != "leader":
                self._trigger("broadcast", node)
            if cause is not None and out.writes:
                self._trigger("unsynced-send", node)
        if out.writes:
            self._trigger("write", node)
            if len(out.writes) > 1:
                self._trigger("batch", node)
            if type(cause) is Packet and self._simulation.now_s - cause.sent_s > self._stale_s:
                self._trigger("stale-write", node)
        if out.replies:
            self._trigger("reply", node)
        if (sent or out.writes) and count <= 1 + _RARE_SHARE * self._simulation.steps:
            self._trigger("rare", node)
        committed = self._new_leaders.get(node)
        if committed is not None and (out.replies or host.status.committed > committed):
            del self._new_leaders[node]
            self._trigger("first-commit", node)

    def on_status(self, node: int, status: Status) -> None:
        """Track roles, and fire ``elected`` for a new leader."""
        if status.role == self._roles[node]:
            return
        self._roles[node] = status.role
        self._new_leaders.pop(node, None)
        if status.role == "leader":
            self._new_leaders[node] = status.committed
            self.last_election_s = self._simulation.now_s
            self._trigger("elected", node)

    def _cut_for_good(self) -> None:
        """Cut links of a minority, mostly with the leader; the majority keeps all of its own."""
        random, ids, timeline = self._random, self._ids, self._timeline
        at_s, _ = timeline.next_slot()
        # After a change of the members, it is not known which nodes form a majority.
        changed = any(entry.fault.name in MEMBERSHIP for entry in timeline.entries)
        if changed or not self._simulation.injector.healed_s < at_s < self._simulation.end_s:
            return
        first = self._simulation.leader() if random.random() < 0.8 else 0
        order = sorted(random.sample(ids, len(ids)), key=lambda node: node != first)
        for node in order[: (len(ids) - 1) // 2]:
            others = [other for other in ids if other != node]
            kept = random.choice((0, 1, 1, random.randrange(len(others))))
            peers = selector(random.sample(others, len(others) - kept))
            timeline.add(Entry(at_s, faults.ResidualCut(selector([node]), peers=peers)))

    def _arm(self, rule: Rule) -> None:
        if rule.trigger == "time":
            self._inject(rule, self._random.choice(self._ids))
        else:
            self._armed.setdefault(rule.trigger, []).append(rule)

    def _trigger(self, event: str, node: int) -> None:
        """Fire the rules that wait for an event of a node, and perhaps move the cut."""
        # Some events are passed over, so that the first of a sequence does not shadow the rest.
        if event in self._armed and self._random.random() < (0.3 if event == "rare" else 0.7):
            for rule in self._armed.pop(event):
                if rule.target == "victim" and node != self._victim:
                    self._arm(rule)
                else:
                    self._inject(rule, node)
        if event in self._move_chances and self._cut and node not in self._minority:
            now_s = self._simulation.now_s
            is_urgent = event in _URGENT
            is_due = now_s > (self._cut.at_s if is_urgent else self._dwell_end_s)
            if is_due and self._random.random() < self._move_chances[event]:
                self._move_cut(node, event)

    def _expire_cut(self, cut: Entry | None) -> None:
        """Move a cut that no event has moved in time."""
        if cut is self._cut:
            quorum = [node for node in self._ids if node not in self._minority]
            self._move_cut(self._random.choice(quorum), "time")

    def _move_cut(self, subject: int, event: str) -> None:
        """Cut off the leader and its part of the quorum, and let the last minority rejoin."""
        simulation = self._simulation
        random = self._random
        rotation = self._mix.rotation
        assert rotation is not None
        # After an early acknowledgement, its receiver needs a moment to act on it.
        lag_s = 0.06 * self._mix.timeout_s if event == "unsynced-send" else 0.0
        at_s, remaining_s = self._timeline.next_slot(lag_s * random.random())
        if remaining_s <= 0:
            return
        if self._cut:
            self._timeline.end([self._cut_index], at_s)
        quorum = [
            node for node in random.sample(self._ids, len(self._ids)) if node not in self._minority
        ]
        if random.random() < 0.85:
            # The first nodes are cut off: the leader, and then the subject after these events.
            leader = simulation.leader()
            isolates_subject = event in ("reply", "elected", "first-commit")
            quorum.sort(key=lambda node: (node != leader, (node == subject) != isolates_subject))
        size = (len(self._ids) - 1) // 2
        self._minority = quorum[:size]
        pivots = quorum[size:]
        side = selector(self._minority)
        majority = [node for node in self._ids if node not in self._minority]
        holds = random.choice(rotation.cuts) == "hold"
        fault = faults.Hold(side, peers=selector(majority)) if holds else faults.Partition(side)
        self._cut = Entry(at_s, fault, remaining_s)
        self._cut_index = self._timeline.add(self._cut)
        if random.random() < rotation.restarts:
            self._restart(
                rotation, random.choice((pivots, pivots, quorum)), event, at_s, remaining_s
            )
        self._dwell_end_s = at_s + random.uniform(0, 2 * rotation.dwell_s)
        longest_s = lag_s + rotation.dwell_s + random.uniform(1, 3) * self._mix.timeout_s
        simulation.after(longest_s, self._expire_cut, self._cut)

    def _restart(
        self, rotation: Rotation, nodes: list[int], event: str, at_s: float, remaining_s: float
    ) -> None:
        """Restart nodes at once. A power loss keeps some of their unsynced writes."""
        keeps_some = event == "batch" or self._random.random() < 0.2
        name = rotation.restart_faults[-1] if keeps_some else rotation.restart_faults[0]
        fault: faults.Fault = faults.Kill(selector(nodes))
        if name == "power-loss":
            fault = faults.PowerLoss(selector(nodes), self._random.choice((0.35, 0.5, 0.65)))
        self._timeline.add(Entry(at_s, fault, min(self._timeline.slot_s, remaining_s)))

    def _inject(self, rule: Rule, subject: int) -> None:
        """Schedule a rule's fault, and arm the rule again some time after the fault has ended."""
        simulation, random = self._simulation, self._random
        at_s, remaining_s = self._timeline.next_slot(rule.lag_s * random.random())
        if remaining_s <= 0:
            return
        nodes = self._targets(rule, subject)
        fault = _draw_fault(random, rule.fault, nodes, self._ids, self._mix.timeout_s)
        if rule.message:
            fault = faults.Redeliver(
                selector(nodes), random.choice((2, 4, 8)), message=rule.message
            )
        for_s = min(rounded(rule.lasts_s * random.uniform(0.5, 1.5)), remaining_s)
        entries = [Entry(at_s, fault, for_s if fault.spec.lasting else None)]
        if rule.fault in ("remove-member", "demote-member"):
            entries.append(
                Entry(round(at_s + for_s, self._timeline.digits), faults.AddMember(selector(nodes)))
            )
        for entry in entries:
            self._timeline.add(entry)
        if rule.fault not in PERMANENT:
            busy_s = max(entry.end_s for entry in entries) - simulation.now_s
            simulation.after(busy_s + random.expovariate(1 / rule.gap_s), self._arm, rule)

    def _targets(self, rule: Rule, subject: int) -> list[int]:
        """Choose the nodes that a rule's fault hits; ``subject`` is the one that triggered it.

        Permanent faults all hit the same node, so that they take out no more than one.
        """
        random, ids = self._random, self._ids
        if rule.fault in PERMANENT:
            return [self._victim]
        if rule.target == "leader" and random.random() < 0.8:
            return [self._simulation.leader() or subject]
        if rule.target == "several" and rule.fault not in ("partition", "disk-loss"):
            return sorted({subject, *random.sample(ids, random.randint(len(ids) // 2, len(ids)))})
        return [subject]


def _draw_partition(random: Random, node: int, others: list[int]) -> faults.Fault:
    """Cut off a minority around a node: wholly, in one direction, or but for one bridge."""
    shape = random.random()
    size = random.randrange(max(len(others) // 2, 1))
    side = selector([node, *others[:size]])
    majority = others[size:]
    if shape < 0.7 or len(majority) < 2:
        return faults.Partition(side)
    if shape < 0.85:
        return faults.Partition([side, selector(majority[1:])])
    return faults.Partition(random.sample([side, selector(majority)], 2), one_way=True)


def _draw_fault(
    random: Random, name: str, nodes: list[int], ids: tuple[int, ...], timeout_s: float
) -> faults.Fault:
    """Build the catalogue fault ``name`` against ``nodes``, with random parameters.

    Delays scale with ``timeout_s``, the protocol's own time scale.
    """
    others = [node for node in random.sample(ids, len(ids)) if node not in nodes]
    if name == "partition":
        return _draw_partition(random, nodes[0], others)
    choices: dict[str, tuple[object, ...]] = {
        "targets": (selector(nodes),),
        "peers": ((), selector(others[:1]) or ()),
        "direction": ("both", "out", "in"),
        "probability": (0.2, 0.5, 0.8),
        "delay_s": tuple(min(rounded(share * timeout_s), 10) for share in (0.3, 1, 2)),
        "kept": (0.3, 0.5, 0.7, 1.0),
        "count": (3, 16, 64),
        "capacity": (0, 1),
        "offset_s": (-60.0, -rounded(2 * timeout_s), rounded(2 * timeout_s), 60.0),
        "rate": (0.9, 1.1),
        "ticks": (min(math.ceil(100 * timeout_s), 1000),),
    }
    spec = faults.CATALOGUE[name]
    for field in (field for field in spec.fields if field.required and field.name not in choices):
        raise LabError(f"cannot draw the {field.name} of {name}: give it a default, or a schedule")
    fields = (field.name for field in spec.fields if field.name in choices)
    return spec.fault_class(**{key: random.choice(choices[key]) for key in fields})
