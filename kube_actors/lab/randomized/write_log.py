"""Tracks whether each record that a node writes becomes durable or is lost, for the report."""

from collections import defaultdict, deque
from typing import Final

from attrs import define

from kube_actors.campaign import Recording
from kube_actors.consensus import USER_ERRORS, Effects
from kube_actors.lab.untimed import show
from kube_actors.simulation.protocol import message_kind

_TEXT_MAX: Final = 160
_RECORDS_NAMED: Final = 3


@define
class _Write:
    """A record that a node wrote; ``outputs_before`` counts its sends and replies before that."""

    step: int
    time_s: float
    node: int
    text: str
    outputs_before: int
    fate: str = "unsynced"
    ended_s: float | None = None


class WriteLog:
    """Records each disk write of a run and whether it became durable or was lost, for the report.

    It adds ``write``, ``lost`` and ``unsynced`` events to the recording; see ``RecordedEvent``.
    """

    def __init__(self, recording: Recording) -> None:
        self._recording = recording
        self._writes: list[_Write] = []
        self._pending: defaultdict[int, deque[_Write]] = defaultdict(deque)
        self._durable: defaultdict[int, list[_Write]] = defaultdict(list)
        self._outputs: defaultdict[int, list[tuple[int, float, str]]] = defaultdict(list)

    def add_effects(self, step: int, now_s: float, node: int, out: Effects) -> None:
        """Record a handler's disk writes, and the messages and replies sent before their sync."""
        outputs = self._outputs[node]
        for record, _ in out.writes:
            self._writes.append(_Write(step, now_s, node, _describe(record), len(outputs)))
            self._pending[node].append(self._writes[-1])
        if self._pending[node]:
            texts = [f"replied to #{request}" for request, _ in out.replies]
            texts += [
                f"sent {message_kind(message)} to node/{target}"
                for target, message in out.sends
                if target != node
            ]
            outputs += [(step, now_s, text) for text in texts]

    def persist(self, now_s: float, node: int, fate: str, count: int = 1) -> None:
        """Note that a node's oldest unsynced records have reached its disk."""
        for _ in range(count):
            write = self._pending[node].popleft()
            write.fate, write.ended_s = fate, now_s
            self._durable[node].append(write)

    def crash(self, step: int, now_s: float, node: int) -> None:
        """Record that a crash lost a node's unsynced writes, and what the node sent after them."""
        if lost := list(self._pending.pop(node, ())):
            outputs = self._outputs[node][lost[0].outputs_before :]
            for write in lost:
                write.fate, write.ended_s = "lost", now_s
            for output_step, time_s, text in outputs:
                self._recording.event(output_step, time_s, f"node/{node}", "unsynced", text)
            remark = ""
            if outputs:
                more = f" and {len(outputs) - 1} more" if len(outputs) > 1 else ""
                remark = f" after it {outputs[0][2]}{more}"
            text = _summarize(lost, "unsynced record", remark)
            data = {"since_s": lost[0].time_s, "outputs": len(outputs)}
            self._recording.event(step, now_s, f"node/{node}", "lost", text, **data)

    def wipe(self, step: int, now_s: float, node: int) -> None:
        """Record the loss of a node's durable records."""
        if lost := self._durable.pop(node, None):
            for write in lost:
                write.fate = "wiped"
            text = f"its disk with {_summarize(lost, 'record')}"
            self._recording.event(step, now_s, f"node/{node}", "lost", text)

    def finish(self, end_s: float) -> None:
        """Add an event for every write, now that the run shows which writes became durable."""
        for write in self._writes:
            ended_s = end_s if write.ended_s is None else write.ended_s
            place = (write.step, write.time_s, f"node/{write.node}")
            self._recording.event(*place, "write", write.text, fate=write.fate, ended_s=ended_s)


def _describe(record: object) -> str:
    try:
        return _shorten(show(record), _TEXT_MAX)
    except USER_ERRORS:  # A broken ``__repr__`` must not hide the finding.
        return type(record).__name__


def _shorten(text: str, length: int) -> str:
    return text if len(text) <= length else f"{text[: length - 1]}…"


def _summarize(writes: list[_Write], noun: str, remark: str = "") -> str:
    """Describe a list of disk records by how many there are and by the newest few."""
    names = ["…"] if len(writes) > _RECORDS_NAMED else []
    newest = writes[-_RECORDS_NAMED:]
    names += [_shorten(write.text, _TEXT_MAX // len(newest)) for write in newest]
    return f"{len(writes):,} {noun}{'s' if len(writes) > 1 else ''}{remark}: {', '.join(names)}"
