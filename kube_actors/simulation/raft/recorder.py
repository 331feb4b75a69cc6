"""Writes a run of a Raft group into a ``Recording``, from which reports are made.

Only a run that is asked for one has a recorder: bulk runs pay nothing.
"""

from collections.abc import Iterable, Sequence

from kube_actors.faults import Fault
from kube_actors.raft import Message
from kube_actors.simulation.raft.events import Events
from kube_actors.simulation.raft.member import SimulatedMember
from kube_actors.simulation.raft.network import Network
from kube_actors.simulation.raft.registers import Operation
from kube_actors.simulation.recording import Recording


class Recorder:
    """Writes a Raft run into a ``Recording``, with one lane per member and one for the clients."""

    def __init__(self, recording: Recording) -> None:
        self.recording = recording
        self.events = Events()
        self.seen: dict[int, tuple[str, int]] = {}
        self.commits: dict[int, int] = {}

    def watch(self, events: Events, network: Network, members: Iterable[int]) -> None:
        """Start recording."""
        self.events = events
        self.recording.lane(*(f"member {number}" for number in members), "clients")
        network.on_fate = self._message
        network.settle()

    def fault(self, fault: Fault, members: Iterable[int], end_s: float | None) -> None:
        """Record a fault that begins now; ``end_s`` is None if it is permanent."""
        lanes, now_s = [f"member {number}" for number in members], self.events.now_s
        end_s = None if end_s is None else max(end_s, now_s)
        self.recording.window(lanes, now_s, end_s, fault.name, str(fault).partition(" ")[2])

    def _message(self, message: Message, fate: str, delay_us: int) -> None:
        events = self.events
        received_s = None if fate in ("lost", "cut") else (events.now_us + delay_us) / 1e6
        self.recording.message(
            events.step,
            events.now_s,
            f"member {message.source}",
            f"member {message.target}",
            received_s,
            type(message).__name__,
            f"term {message.term}",
            fate,
        )

    def restarted(self, member: SimulatedMember) -> None:
        """Reset what is known of a member that has started; record a restart unless it is new."""
        self.seen.pop(member.id, None)
        self.commits[member.id] = 0
        if member.incarnation > 1:
            self.note(member, "restart")

    def look(self, member: SimulatedMember) -> None:
        """Record a member's changes after a step."""
        state = member.state
        if state is None:
            return
        events = self.events
        lane = f"member {member.id}"
        now = (state.role.value, state.term)
        if self.seen.get(member.id) != now:
            self.seen[member.id] = now
            self.recording.event(events.step, events.now_s, lane, "role", now[0], term=now[1])
        if state.log.committed > self.commits.get(member.id, 0):
            self.commits[member.id] = state.log.committed
            self.recording.event(
                events.step, events.now_s, lane, "commit", index=state.log.committed
            )

    def note(self, member: SimulatedMember, kind: str, text: str = "") -> None:
        """Record an event on a member's lane."""
        events = self.events
        self.recording.event(events.step, events.now_s, f"member {member.id}", kind, text)

    def finish(self, history: Sequence[Operation]) -> None:
        """Record the clients' requests and responses."""
        for operation in history:
            text = f"{operation!r}: {operation.outcome or 'open'}"
            if operation.outcome == "ok":
                text += f" {operation.result}"
            self.recording.event(
                self.events.step,
                operation.invoked_us / 1e6,
                "clients",
                "operation",
                text,
                returned_s=operation.returned_us / 1e6,
            )
