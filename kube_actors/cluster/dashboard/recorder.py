"""Record the most recent API requests, starting when a client first asks for them."""

from collections import deque
from itertools import islice
from typing import Any

from kube_actors.apiserver.faults import FaultRuleSet
from kube_actors.client.admin_api import REQUESTS
from kube_actors.cluster.faults import FaultHandle, Faults
from kube_actors.faults import AskedTrace, Trace, Traced

LINES_MAX, _AT_ONCE = 10_000, 1000


class Recorder:
    """Records recent API requests for tracing, interleaved with fault injections and healings."""

    def __init__(self, book: FaultRuleSet, faults: Faults) -> None:
        self._book, self._faults = book, faults
        faults.listeners.append(self._fault_changed)
        self._lines: deque[Traced] = deque(maxlen=LINES_MAX)
        self._count = 0

    def answer(self, body: object) -> dict[str, Any]:
        """Return the next page of recorded API requests as JSON data, and start or stop recording.

        ``body`` is the decoded request body, with the fields of ``AskedTrace``. Raises Malformed.
        """
        request = REQUESTS.read(AskedTrace, body)
        others = [each for each in self._book.listeners if each != self._hear]
        begins = others == self._book.listeners
        self._book.listeners = others if request.stop else [*others, self._hear]
        for handle in self._faults.active if begins else ():
            self._record(handle, "active")
        oldest = self._count - len(self._lines)
        begin = min(max(request.after, oldest), self._count)
        lines = tuple(islice(self._lines, begin - oldest, begin - oldest + _AT_ONCE))
        end = begin + len(lines)
        return dict(
            REQUESTS.write(Trace(lines, end, max(oldest - request.after, 0), end < self._count))
        )

    def _fault_changed(self, handle: FaultHandle) -> None:
        if handle.active or handle.fault.spec.lasting:
            self._record(handle, "injected" if handle.active else "healed")

    def _record(self, handle: FaultHandle, change: str) -> None:
        if self._hear in self._book.listeners:
            at_s = round(self._book.elapsed_s(), 3)
            self._hear(Traced(at_s=at_s, verb=change, name=str(handle.id), fault=str(handle)))

    def _hear(self, line: Traced) -> None:
        self._lines.append(line)
        self._count += 1
