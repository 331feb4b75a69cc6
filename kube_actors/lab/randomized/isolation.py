"""Provokes stale reads: isolates a node, writes on the other side, and reads at the isolated node.

A lease or a shortcut for reads fails only in a short window, which clients with random pauses
rarely hit. So the requests here are sent in reaction to the nodes' steps: a write as soon as a new
leader is elected, and a read as soon as a write is acknowledged.
"""

from collections import Counter
from collections.abc import Callable, Collection, Iterable
from random import Random
from typing import Final

from attrs import Factory, define, evolve

from kube_actors import faults
from kube_actors.consensus import DRIFT_RATES, Effects, Request
from kube_actors.faults import Entry
from kube_actors.lab.randomized.abstraction import Step
from kube_actors.lab.randomized.mix import Isolation
from kube_actors.lab.randomized.simulator import Simulation
from kube_actors.lab.randomized.swarm import Swarm
from kube_actors.lab.randomized.timeline import Timeline, selector
from kube_actors.simulation.protocol import message_kind

_SLOW_MINORITY_SHARE: Final = 0.75
"""How often the minority's clocks are slow and the others fast, which stretches a lease most."""
_RIVALS_SHARE: Final = 0.3
_HANDOVER_SHARE: Final = 0.15
_HANDOVER_TIMEOUTS: Final = 15
_RARE_KIND_SHARE: Final = 0.1
_RESTART_SHARE: Final = 0.6
_RESTART_AT_CUT_SHARE: Final = 0.2
_LATE_MESSAGES_SHARE: Final = 0.5
_EARLY_RELEASE_SHARE: Final = 0.4
_PAUSE_SHARE: Final = 0.15
_SKEW_SHARE: Final = 0.2
_STEPS_BEFORE_CUT_MAX: Final = 8
_WRITES_MAX: Final = 40
_OPEN_WRITES_MAX: Final = 5
"""Each write that waits at the same time makes the history harder to check."""
_LEASE_TESTS_MIN: Final = 100


@define
class _Episode:
    """One isolation of a minority, from the choice of its nodes until the links are healed.

    Attributes:
        minority: The nodes to isolate. The first is usually the leader.
        rivals: The nodes that lose their links to the minority early. They campaign while the
            minority still renews its lease with the remaining nodes.
        awaits_handover: The cut waits for the leader to hand its role to another node.
        steps_left: Otherwise, the number of steps until the cut; None before the countdown.
        copies_messages: Messages to the minority are duplicated before the cut, and the copies
            arrive after it.
        held: The faults that end when the minority gets its late messages, as timeline positions.
        lasting: The faults that end with the episode, as timeline positions.
        cut_s: The time of the cut; 0 before it.
        writes: The number of writes sent to the majority since the cut.
        rejections: The number of updates that the majority has rejected since the cut.
    """

    minority: list[int]
    majority: list[int]
    rivals: list[int]
    has_drift: bool = False
    awaits_handover: bool = False
    steps_left: int | None = None
    copies_messages: bool = False
    held: list[int] = Factory(list)
    lasting: list[int] = Factory(list)
    cut_s: float = 0.0
    writes: int = 0
    rejections: int = 0
    has_overwritten: bool = False


class Isolator:
    """Isolates one minority after another, and sends requests to both sides at critical moments.

    Attributes:
        lease_tests: How often the majority acknowledged an update while a minority was isolated
            and the clocks drifted. An update that did not wait for a long lease does not count.
    """

    def __init__(
        self, simulation: Simulation, timeline: Timeline, isolation: Isolation, random: Random
    ) -> None:
        self._simulation = simulation
        self._timeline = timeline
        self._isolation = isolation
        self._random = random
        self._episode: _Episode | None = None
        self._leader_kinds: Counter[str] = Counter()
        self.lease_tests = 0
        self._after(random.uniform(0.5, 1.5), self._begin)

    def on_step(self, node: int, step: Step, out: Effects) -> None:
        """After a node's step, maybe cut the minority off; if it is cut off, send requests."""
        episode = self._episode
        if episode is None:
            return
        updates = self._updates((request_id for request_id, _ in out.replies), episode.cut_s)
        if not episode.cut_s:
            self._before_cut(episode, node, step, out, is_update=bool(updates))
        elif node in episode.minority or episode.has_overwritten:
            return
        elif updates:
            self._read_overwritten(episode, updates[-1].key)
        elif step.change == "elected":
            # The new leader may not know yet what its predecessor has acknowledged.
            self._request([node], "read")
            self._write(episode)
        elif step.change == "first-commit":
            self._write(episode)
        elif self._updates(out.rejections, episode.cut_s):
            episode.rejections += 1
            self._after(self._random.uniform(0.01, 0.08), self._write, episode)

    def _begin(self) -> None:
        """Choose the next minority, and let the clocks drift."""
        random, ids = self._random, self._simulation.setup.ids
        leader = self._simulation.leader()
        if self._timeline.next_slot()[1] <= 0:
            return
        if self._isolation.elects and not leader:
            self._after(0.3, self._begin)
            return
        isolates_leader = random.random() < (0.85 if self._isolation.elects else 0.2)
        order = random.sample(ids, len(ids))
        order.sort(key=lambda node: (node == leader) != isolates_leader)
        size_max = max((len(ids) - 1) // 2, 1)
        size = random.choice((1, random.randint(1, size_max)))
        episode = self._episode = _Episode(order[:size], order[size:], rivals=[])
        if len(ids) > 2 and isolates_leader and self._chance("partition", _RIVALS_SHARE):
            episode.rivals = episode.majority[:size_max]
            sides = [selector(episode.minority), selector(episode.rivals)]
            episode.lasting += self._add(faults.Partition(sides))
        if "clock-drift" in self._isolation.faults:
            is_slow = random.random() < _SLOW_MINORITY_SHARE
            rates = DRIFT_RATES if is_slow else DRIFT_RATES[::-1]
            for side, rate in zip((episode.minority, episode.majority), rates, strict=True):
                drift = faults.ClockDrift(selector(side), rate, keep_offset=True)
                episode.lasting += self._add(drift)
            episode.has_drift = True
        if episode.rivals:
            self._after(3, self._cut, episode)
        elif self._isolation.elects and isolates_leader and random.random() < _HANDOVER_SHARE:
            episode.awaits_handover = True
            self._after(_HANDOVER_TIMEOUTS, self._cut, episode)
        else:
            self._after(random.uniform(0.2, 0.6), self._begin_countdown, episode)
            self._after(1, self._cut, episode)

    def _begin_countdown(self, episode: _Episode) -> None:
        """Send a request, and choose after how many steps the minority is cut off."""
        random = self._random
        episode.steps_left = random.randint(1, _STEPS_BEFORE_CUT_MAX)
        if random.random() < 0.4:
            self._request([self._simulation.leader() or episode.minority[0]], "write")
            episode.steps_left *= 3
        else:
            self._request([random.choice([*episode.minority, *episode.majority])], "read")
            episode.copies_messages = self._chance("postpone", _LATE_MESSAGES_SHARE)
            episode.copies_messages &= "duplicate" in self._isolation.faults

    def _before_cut(
        self, episode: _Episode, node: int, step: Step, out: Effects, *, is_update: bool
    ) -> None:
        """Cut when another node campaigns, a write is acknowledged, or the countdown ends."""
        targets = {target for target, _ in out.sends} - {node}
        voters = [other for other in episode.majority if other not in episode.rivals]
        if node in episode.rivals and not targets.isdisjoint(voters):
            self._disturb_election(node, voters)
            self._cut(episode)
        elif episode.awaits_handover:
            self._watch_handover(episode, node, step, out)
        elif episode.steps_left is not None:
            crosses = node in episode.majority and not targets.isdisjoint(episode.minority)
            if episode.copies_messages and crosses:
                episode.held += self._add(_postponement([node], episode.minority, duplicate=True))
            episode.steps_left -= 1
            if is_update or episode.steps_left <= 0:
                self._cut(episode)

    def _disturb_election(self, rival: int, voters: list[int]) -> None:
        """Maybe restart the voters, and maybe delay a candidate's request for their votes.

        A restarted voter may have forgotten its promise, or may renew it for too short a time.
        """
        if self._chance("kill", _RESTART_SHARE):
            self._add(faults.Kill(selector(voters)), self._timeline.slot_s)
        if self._chance("postpone", _LATE_MESSAGES_SHARE):
            self._add_briefly(_postponement([rival], voters), timeouts_max=0.8)

    def _watch_handover(self, episode: _Episode, node: int, step: Step, out: Effects) -> None:
        """Cut the leader off when a node that still hears it changes its role or term.

        A leader's message of a rare kind may cause that change, and sometimes arrives late.
        """
        if node in episode.majority:
            if step.change in ("role", "term", "elected"):
                self._cut(episode)
            return
        for target, message in out.sends:
            kind = message_kind(message)
            self._leader_kinds[kind] += 1
            is_rare = self._leader_kinds[kind] < _RARE_KIND_SHARE * self._leader_kinds.total()
            if is_rare and target != node and self._chance("postpone", _LATE_MESSAGES_SHARE):
                late = evolve(_postponement([node], [target]), message=kind)
                self._add_briefly(late, timeouts_max=2)

    def _cut(self, episode: _Episode) -> None:
        """Isolate the minority. Some messages that are on their way to it arrive later."""
        if episode.cut_s:
            return
        episode.cut_s = self._simulation.now_s
        random, isolation, minority = self._random, self._isolation, selector(episode.minority)
        if self._chance("postpone", _LATE_MESSAGES_SHARE):
            episode.held += self._add(_postponement(episode.majority, episode.minority))
        if "partition" in isolation.faults:
            episode.lasting += self._add(faults.Partition(minority))
        if self._chance("pause", _PAUSE_SHARE) or "partition" not in isolation.faults:
            episode.held += self._add(faults.Pause(minority))
        elif random.random() < _EARLY_RELEASE_SHARE:
            self._after(random.uniform(0.2, 1), self._release, episode)
        if self._chance("clock-skew", _SKEW_SHARE):
            episode.lasting += self._add(faults.ClockSkew(minority, -2 * isolation.timeout_s))
        if not episode.rivals and self._chance("kill", _RESTART_AT_CUT_SHARE):
            # After a restart, the grantors must wait for leases that they no longer know.
            self._add(faults.Kill(selector(episode.majority)), self._timeline.slot_s)
        self._after(0, self._keep_writing, episode)
        self._after(isolation.patience, self._heal, episode)

    def _keep_writing(self, episode: _Episode) -> None:
        """Write now and then, for the protocols whose status does not show when they are ready."""
        if episode is self._episode and not episode.has_overwritten:
            if not self._isolation.elects or self._simulation.leader() in episode.majority:
                self._write(episode)
            self._after(self._random.uniform(0.3, 1), self._keep_writing, episode)

    def _write(self, episode: _Episode) -> None:
        """Send a write to the majority's leader, or to any of its nodes if it has no leader."""
        if episode is not self._episode or episode.has_overwritten:
            return
        if episode.writes >= min(_WRITES_MAX, _OPEN_WRITES_MAX + episode.rejections):
            return
        episode.writes += 1
        leader = self._simulation.leader()
        node = leader if leader in episode.majority else self._random.choice(episode.majority)
        self._request([node], "write")

    def _read_overwritten(self, episode: _Episode, key: int) -> None:
        """Read a key that the majority has just changed, before and after the late messages."""
        episode.has_overwritten = True
        waited_s = self._simulation.now_s - episode.cut_s
        self.lease_tests += episode.has_drift and waited_s >= self._isolation.long_lease_s / 2
        self._request([*episode.minority, *episode.majority], "read", key)
        slot = self._timeline.slot_s / self._isolation.timeout_s
        if episode.held:
            self._after(2 * slot, self._release, episode)
            self._after(5 * slot, self._request, episode.minority, "read", key)
        self._after(self._random.uniform(0.05, 0.2), self._heal, episode)

    def _release(self, episode: _Episode) -> None:
        self._end(episode.held)

    def _heal(self, episode: _Episode) -> None:
        if episode is self._episode:
            self._episode = None
            self._end(episode.held)
            self._end(episode.lasting)
            self._after(self._random.uniform(0.1, 0.6), self._begin)

    def _updates(self, request_ids: Iterable[object], since_s: float) -> list[Request]:
        """Select the pending requests, other than reads, that were sent at or after a time."""
        operations = filter(None, map(self._simulation.clients.pending, request_ids))
        requests = [each.request for each in operations if each.invoked_s >= since_s]
        return [request for request in requests if request.function != "read"]

    def _request(self, nodes: Collection[int], function: str, key: int = 0) -> None:
        if self._isolation.sends_requests:
            self._add(faults.ClientRequest(selector(nodes), function, key))

    def _chance(self, fault: str, share: float) -> bool:
        """Return True with the probability ``share``, if a kind of fault is enabled."""
        return fault in self._isolation.faults and self._random.random() < share

    def _after(self, timeouts: float, action: Callable[..., None], *arguments: object) -> None:
        self._simulation.after(timeouts * self._isolation.timeout_s, action, *arguments)

    def _add(self, fault: faults.Fault, for_s: float | None = None) -> list[int]:
        """Inject a fault; return its position in the timeline, or nothing if no time is left."""
        at_s, remaining_s = self._timeline.next_slot()
        if remaining_s <= 0:
            return []
        for_s = (for_s or remaining_s) if fault.spec.lasting else None
        return [self._timeline.add(Entry(at_s, fault, for_s))]

    def _add_briefly(self, fault: faults.Fault, timeouts_max: float) -> None:
        """Inject a fault for a random time."""
        self._after(self._random.uniform(0.01, timeouts_max), self._end, self._add(fault))

    def _end(self, positions: list[int]) -> None:
        """End the faults at some positions of the timeline, and empty the list."""
        self._timeline.end_if_open(positions)
        positions.clear()


def note_on_clock(swarm: Swarm, lease_tests: int, has_schedule: bool) -> tuple[str, ...]:
    """Return a note if a protocol reads its clock, and a campaign did little to test that."""
    if not swarm.profile.reads_clock or lease_tests >= _LEASE_TESTS_MIN:
        return ()
    if has_schedule:
        gap = "only the schedule's faults tested that; run without a schedule to test a lease"
    elif "clock-drift" not in swarm.names:
        gap = "no clock drifted, since the fault clock-drift is excluded or was not chosen"
        if "clock-skew" not in swarm.names:
            gap += "; without clock-skew too, all clocks were perfectly synchronized"
    elif not swarm.isolation_share:
        gap = "no node was isolated, which takes the fault partition or pause, and two nodes"
    else:
        gap = (
            f"only {lease_tests} updates completed while a node with a drifting clock was "
            f"isolated; a lease needs at least {_LEASE_TESTS_MIN} such tests, so run more seeds, "
            "unless an update needs every node"
        )
    return (f"the protocol reads its clock, but {gap}",)


def _postponement(
    sources: list[int], targets: list[int], *, duplicate: bool = False
) -> faults.Postpone:
    return faults.Postpone(
        selector(sources), peers=selector(targets), direction="out", duplicate=duplicate
    )
