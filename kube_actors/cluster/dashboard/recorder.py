"""Record the most recent API requests, starting when a client first asks for them."""

from collections import deque
from itertools import islice
from typing import Any

from kube_actors.apiserver.faults import FaultRuleSet
from kube_actors.debug import REQUESTS, AskedTrace, Trace, Traced

LINES_MAX, _AT_ONCE = 10_000, 1000


class Recorder:
    """The buffer of recent API requests of one cluster."""

    def __init__(self, book: FaultRuleSet) -> None:
        self._book = book
        self._lines: deque[Traced] = deque(maxlen=LINES_MAX)
        self._count = 0

    def answer(self, asked: object) -> dict[str, Any]:
        """Return the next page of recorded API requests as JSON data, and start or stop recording.

        ``asked`` is the decoded request body, with the fields of ``AskedTrace``. Raises Malformed.
        """
        said = REQUESTS.read(AskedTrace, asked)
        others = [each for each in self._book.listeners if each != self._hear]
        self._book.listeners = others if said.stop else [*others, self._hear]
        oldest = self._count - len(self._lines)
        begin = min(max(said.after, oldest), self._count)
        lines = tuple(islice(self._lines, begin - oldest, begin - oldest + _AT_ONCE))
        end = begin + len(lines)
        return dict(
            REQUESTS.write(Trace(lines, end, max(oldest - said.after, 0), end < self._count))
        )

    def _hear(self, line: Traced) -> None:
        self._lines.append(line)
        self._count += 1
