"""Replays a run and records every event, for the HTML report and for step-by-step debugging."""

import shlex
from collections import Counter
from random import Random
from typing import Any, Final

from attrs import evolve, frozen

from kube_actors.campaign import Recording
from kube_actors.consensus import Effects, Protocol, Request, Status, is_local
from kube_actors.faults import Schedule
from kube_actors.lab.randomized.overrides import overrides_of
from kube_actors.lab.randomized.setup import Setup
from kube_actors.lab.randomized.simulator import Outcome, Simulation
from kube_actors.lab.randomized.write_log import WriteLog
from kube_actors.lab.untimed import first_conflict, show_entry, stable_repr, timer_label
from kube_actors.simulation.protocol import ActiveFault, Packet, Watcher, message_kind

_TEXT_MAX: Final = 160
_LOG_COLUMNS: Final = 12


@frozen
class Replay:
    """The detailed recording of a repeated run, for reports and for the stepper.

    Attributes:
        outcome: The outcome of the run.
        recording: Its events and messages, for ``kube_actors.campaign.report``.
        steps: Its steps as strings that ``Stepper.step`` accepts.
    """

    outcome: Outcome
    recording: Recording
    steps: tuple[str, ...]

    def logs(self, columns: int = _LOG_COLUMNS) -> dict[str, list[tuple[int, str, bool]]]:
        """Return an excerpt of each node's log, around the first index at which the logs differ.

        Each excerpt has up to ``columns`` tuples of (index, entry, is committed).
        """
        statuses = self.outcome.statuses
        longest = max(status.last_index for status in statuses.values())
        conflict = first_conflict(statuses.values(), self.outcome.violation)
        conflict = longest if conflict is None else conflict
        first = max(0, min(conflict - columns // 3, longest - columns))
        if not longest:
            return {}
        excerpts = {}
        for node, status in statuses.items():
            cells = []
            for index, entry in status.entries(first, first + columns).items():
                cells.append((index + 1, show_entry(entry)[:_TEXT_MAX], index < status.committed))
            excerpts[f"node/{node}"] = cells
        return excerpts


def replay(
    protocol: Protocol, seed: int, schedule: Schedule, setup: Setup, until_s: float | None = None
) -> Replay:
    """Repeat a run that ``simulate`` accepted, up to ``until_s``, and record it."""
    simulation = Simulation(protocol, seed, setup, overrides_of(schedule))
    simulation.end_s = simulation.end_s if until_s is None else min(until_s, simulation.end_s)
    recorder = _Recorder(simulation, Recording(protocol.node.__name__, seed))
    outcome = simulation.run(schedule, recorder)
    recorder.finish(outcome)
    return Replay(outcome, recorder.recording, recorder.trace())


class _RecordedRandom(Random):
    """A random generator that continues another generator's sequence and records each draw."""

    def __init__(self, source: Random) -> None:
        super().__init__(0)
        self.setstate(source.getstate())
        self.draws: list[float] = []

    def random(self) -> float:
        number = super().random()
        self.draws.append(number)
        return number

    def getrandbits(self, k: int, /) -> int:
        number = super().getrandbits(k)
        self.draws.append(number)
        return number


class _Recorder(Watcher):
    def __init__(self, simulation: Simulation, recording: Recording) -> None:
        self._simulation = simulation
        self.recording = recording
        simulation.node_random = self._random = _RecordedRandom(simulation.node_random)
        self._packets: list[tuple[int, Packet, bool]] = []
        self._persisted_records = self._sends_end = 0
        self._last_status: dict[int, tuple[str, int, int]] = {}
        self._windows: dict[ActiveFault, int] = {}
        self._paused: set[int] = set()
        self._writes = WriteLog(recording)
        self.steps: list[str] = []
        recording.lane(*(f"node/{node}" for node in simulation.hosts), "clients")

    def on_sent(self, packet: Packet) -> None:
        if packet.original is None:
            # The stepper puts all of a handler's messages in flight before any is dropped.
            self._packets.insert(self._sends_end, (0, packet, False))
            self._sends_end += 1

    def on_dropped(self, packet: Packet, fate: str) -> None:
        self.steps.append(f"drop {self._record_fate(packet, fate)}")

    def on_handled(self, node: int, handler: Any, cause: object, out: Effects) -> None:
        """Record a handler call as a replayable step, with the clock and random numbers it used."""
        if isinstance(cause, Packet):
            fate = "delivered" if cause.original is None else "duplicate"
            step = f"deliver {self._record_fate(cause, fate)}"
        elif isinstance(cause, Request):
            values = {"read": (), "write": (cause.value,), "cas": (cause.expected, cause.value)}
            words = [cause.function, node, *values.get(cause.function, ()), f"key={cause.key}"]
            step = f"{' '.join(map(str, words)).lower()} id={cause.id}"
        elif handler == getattr(self._simulation.hosts[node].node, "on_membership", None):
            assert isinstance(cause, tuple)
            step = f"membership {node} {cause[0]} {cause[1]}"
        elif cause is not None:
            step = f"timeout {node} {shlex.quote(timer_label(cause))}"
        elif handler == getattr(self._simulation.hosts[node].node, "on_start", None):
            step = f"restart {node}"
            if self._simulation.now_s:
                self._event(node, "restart")
        else:
            step = f"sync {node}"
            self._writes.persist(self._simulation.now_s, node, "durable")
        self._writes.add_effects(self._simulation.steps, self._simulation.now_s, node, out)
        self._sends_end = len(self._packets)
        step += f" clock={out.now_s!r}"
        if self._random.draws:
            step += f" draws={','.join(map(repr, self._random.draws))}"
            self._random.draws = []
        self.steps.append(step)

    def on_status(self, node: int, status: Status) -> None:
        role, term, committed = self._last_status.get(node, ("", 0, 0))
        self._last_status[node] = (status.role, status.term, status.committed)
        if (status.role, status.term) != (role, term):
            self._event(node, "role", status.role, term=status.term)
        if status.committed > committed:
            newest = status.entries(max(committed, status.committed - 3), status.committed)
            text = ", ".join(map(show_entry, newest.values()))
            self._event(node, "commit", text, index=status.committed)

    def on_stopped(self, node: int) -> None:
        """Record a crash, as a ``power-loss`` step if some unsynced writes reached the disk."""
        self._last_status.pop(node, None)
        self._event(node, "crash")
        self._writes.crash(self._simulation.steps, self._simulation.now_s, node)
        self.steps.append(
            f"power-loss {node} {self._persisted_records}"
            if self._persisted_records
            else f"crash {node}"
        )
        self._persisted_records = 0

    def on_persisted(self, node: int, records: int) -> None:
        self._persisted_records = records
        self._writes.persist(self._simulation.now_s, node, "kept", records)

    def on_erased(self, node: int, records: int) -> None:
        self.steps.append(f"lose-records {node} {records}")
        self._writes.wipe(self._simulation.steps, self._simulation.now_s, node)

    def on_faults(self) -> None:
        """Record the faults that began or ended, and the nodes that paused or resumed."""
        simulation = self._simulation
        ended = [active for active in self._windows if active not in simulation.active]
        for active in ended:
            self.recording.close_window(self._windows.pop(active), simulation.now_s)
        for active in simulation.active:
            if active not in self._windows and active.nodes:
                name, _, text = str(active.fault).partition(" ")
                lanes = [f"node/{node}" for node in active.nodes]
                self._windows[active] = self.recording.window(
                    lanes, active.since_s, None, name, text
                )
        paused = {host.id for host in simulation.hosts.values() if host.state.paused}
        for node in sorted(paused ^ self._paused):
            self._event(node, "pause" if node in paused else "resume")
        self._paused = paused

    def finish(self, outcome: Outcome) -> None:
        """Complete the recording with the run's disk writes, client operations and violation."""
        recording = self.recording
        end_s = self._simulation.now_s
        self._writes.finish(end_s)
        for operation in outcome.operations:
            result = (
                f"ok {operation.result}"
                if operation.outcome == "ok"
                else operation.outcome or "open"
            )
            text = f"{operation.request} at node/{operation.node}: {result}"
            returned_s = end_s if operation.returned_s is None else operation.returned_s
            recording.event(
                0, operation.invoked_s, "clients", "operation", text, returned_s=returned_s
            )
        if violation := outcome.violation:
            violation = evolve(violation, step=violation.step or outcome.steps)
            recording.add_violation(violation)

    def _event(self, node: int, kind: str, text: str = "", **data: int) -> None:
        step, now_s = self._simulation.steps, self._simulation.now_s
        self.recording.event(step, now_s, f"node/{node}", kind, text[:_TEXT_MAX], **data)

    def trace(self) -> tuple[str, ...]:
        """Return the recorded steps for the stepper, naming each message by link and position.

        The stepper can duplicate only a message that is in flight, so a message that is replayed
        later is duplicated just before its earlier delivery.
        """
        copies = Counter(packet for _, packet, has_ended in self._packets if has_ended)
        steps = [[step] for step in self.steps]
        links: dict[tuple[int, int], list[Packet]] = {}
        for index, packet, has_ended in self._packets:
            link = links.setdefault((packet.source, packet.target), [])
            if not has_ended:
                link.append(packet)
                continue
            position = f"{packet.source} {packet.target} {link.index(packet) + 1}"
            steps[index] = [self.steps[index].format(position)]
            if is_local(packet.source, packet.target) and self.steps[index].startswith("drop"):
                steps[index] = []  # The step of its node's crash has lost it already.
            link.remove(packet)
            copies[packet] -= 1
            if copies[packet]:
                steps[index].insert(0, f"duplicate {position}")
                link.append(packet)
        return tuple(step for group in steps for step in group)

    def _record_fate(self, packet: Packet, fate: str) -> str:
        """Record that a message arrived or was lost.

        Returns a placeholder, which ``trace`` replaces by the message's link and position.
        """
        self._packets.append((len(self.steps), packet.original or packet, True))
        if not is_local(packet.source, packet.target):
            ends = (f"node/{packet.source}", f"node/{packet.target}")
            step, now_s = self._simulation.steps, self._simulation.now_s
            received_s = None if fate in ("lost", "cut") else now_s
            kind = message_kind(packet.message)
            text = stable_repr(packet.message)[:_TEXT_MAX]
            self.recording.message(step, packet.sent_s, *ends, received_s, kind, text, fate)
        return "{}"
