"""An in-memory network that hashes every envelope, so that runs can be compared byte for byte.

The digest covers time, source, target, kind, conversation and bytes, in order. With a recording,
envelopes also become messages between lanes, one lane per component.
"""

import hashlib
from collections.abc import Callable

import anyio

from kube_actors.actor import Address, MemoryNetwork
from kube_actors.actor.loop import Timers
from kube_actors.actor.messaging import Envelope
from kube_actors.campaign import Recording
from kube_actors.checkers.linearizability import Event
from kube_actors.selftest.harness.roles import RoleTracker

DIGEST_STEPS = 1000
_COMPONENTS = ("store/", "apiserver/", "controllers/", "scheduler/", "kubelet/")


class LoggedNetwork(MemoryNetwork):
    """A network that counts envelopes in ``steps`` and hashes them into ``digest``.

    ``digests`` holds the digest before every thousandth envelope, to find where two runs diverge.
    ``operations`` is the history of the clients' registers.
    """

    faults_are_rules = True

    def __init__(self, seed: int = 0, recording: Recording | None = None) -> None:
        super().__init__(seed)
        self.steps = 0
        self._now: Callable[[], float] = anyio.current_time
        self.recording = recording
        self.listeners: list[Callable[[Envelope], None]] = []
        self._role_tracker = None if recording is None else RoleTracker(recording)
        self._hash = hashlib.blake2b(digest_size=16)
        self.digests: list[str] = []
        self.operations: list[Event] = []
        self.digest_at_mark = ""
        self._mark_step = -1
        self._on_mark: Callable[[], None] = lambda: None
        self._seen_lanes: dict[str, None] = {}
        self._in_flight: dict[int, tuple[Envelope, float, int]] = {}

    @property
    def digest(self) -> str:
        """The hash so far, 32 hexadecimal digits."""
        return self._hash.hexdigest()

    def attach(self, address: Address, deliver: Callable[[Envelope], None], timers: Timers) -> None:
        """Attach an actor; a component that was there before is recorded as restarted."""
        super().attach(address, deliver, timers)
        self._now = timers.now
        lane = lane_of(address)
        if self.recording is not None and address.startswith(_COMPONENTS):
            if lane in self._seen_lanes:
                self.recording.event(self.steps, anyio.current_time(), lane, "restart")
            self._seen_lanes[lane] = None

    def detach(self, address: Address) -> None:
        """Detach an actor; a component is recorded as crashed, and its role is forgotten."""
        super().detach(address)
        if self.recording is not None and address.startswith(_COMPONENTS):
            assert self._role_tracker is not None
            lane = lane_of(address)
            self._role_tracker.forget(lane)
            self.recording.event(self.steps, anyio.current_time(), lane, "crash")

    def stop_recording(self) -> None:
        """Stop recording, so that the shutdown of the run is not shown as crashes."""
        self.recording = None

    def note(self, data: bytes) -> None:
        """Add other data to the digest."""
        self._hash.update(data)

    def note_operation(
        self, process: str, type: str, function: str, value: object, key: str
    ) -> None:
        """Record the invocation or the outcome of an operation on a register."""
        position = f"{len(self.operations) + 1}"
        self.operations.append(Event(process, type, function, value, key, position))
        if self.recording is not None:
            lane, text = process.partition(".")[0], f"{type} {function} {key} {value}"
            self.recording.event(self.steps, self._now(), lane, "operation", text)

    def mark(self, step: int, marked: Callable[[], None]) -> None:
        """Call ``marked`` at envelope number ``step``, and save the hash in ``digest_at_mark``."""
        self._mark_step = step
        self._on_mark = marked

    def send(self, envelope: Envelope) -> None:
        """Count and hash an envelope, call the listeners, and send it.

        This happens before faults apply, so the digest covers lost envelopes too.
        """
        self.steps += 1
        if self.steps % DIGEST_STEPS == 0:
            self.digests.append(self.digest)
        if self.steps == self._mark_step:
            self.digest_at_mark = self.digest
            self._on_mark()
        now_s = self._now()
        kind, source, target, number, frame, amount = envelope
        header = f"{now_s!r} {kind} {source} {target} {number} {amount!r}\n".encode()
        self._hash.update(b"".join((header, frame.header, *frame.blobs)))
        for listener in self.listeners:
            listener(envelope)
        if self.recording is None:
            super().send(envelope)
        else:
            self._send_and_record(envelope, now_s)

    def _send_and_record(self, envelope: Envelope, now_s: float) -> None:
        """Send an envelope, and record its fate if that is already known.

        A cut or a loss shows in the network's counters. An envelope that is still in flight is
        recorded by ``_arrive``.
        """
        before = self.statistics()
        step = self.steps
        is_fault_free = self._has_fast_path
        if not is_fault_free:
            self._in_flight[id(envelope)] = (envelope, now_s, step)
        super().send(envelope)
        after = self.statistics()
        if is_fault_free:
            self._record_message(envelope, step, now_s, now_s, "delivered")
        elif after.cut > before.cut:
            self._record_message(envelope, step, now_s, None, "cut")
        elif after.dropped > before.dropped or after.corrupted > before.corrupted:
            self._record_message(envelope, step, now_s, None, "lost")
        else:
            return
        self._in_flight.pop(id(envelope), None)

    def _arrive(self, envelope: Envelope) -> None:
        """Deliver an envelope; one that is no longer in flight is recorded as a duplicate."""
        if self.recording is not None:
            sent = self._in_flight.pop(id(envelope), None)
            now_s = anyio.current_time()
            if sent is not None:
                _, sent_s, step = sent
                self._record_message(envelope, step, sent_s, now_s, "delivered")
            else:
                self._record_message(envelope, self.steps, now_s, now_s, "duplicate")
        super()._arrive(envelope)

    def _record_message(
        self, envelope: Envelope, step: int, sent_s: float, received_s: float | None, fate: str
    ) -> None:
        """Track the sender's role, and record the envelope unless it stays within one lane."""
        assert self.recording is not None
        assert self._role_tracker is not None
        source, target = lane_of(envelope.source), lane_of(envelope.target)
        kind = self._role_tracker.on_envelope(envelope, source, step, sent_s)
        if source != target:
            self.recording.message(step, sent_s, source, target, received_s, kind, fate=fate)


def lane_of(address: str) -> str:
    """Return an actor's row (lane) in the report's timeline: its component, or its node."""
    component, _, instance = address.partition("/")
    if component == "controller":
        return f"controllers/{instance.rpartition('/')[2]}"
    return instance if component in ("kubelet", "proxy") else address
