"""Collects the logs of a run's containers and clients, up to a size limit for each."""

from collections import deque
from collections.abc import AsyncIterable, Iterable, Iterator
from operator import itemgetter
from typing import Final

import anyio

from kube_actors.campaign.redaction import truncated
from kube_actors.chaos.record import LogGap

Line = tuple[float, str, str]
"""The time of a line, the name of its container, and its text."""

LOG_CHARACTERS_MAX: Final = 2 << 20
"""How much is kept of one container's log in each section."""
_LINE_CHARACTERS_MAX: Final = 10_000
_TAIL_LINES: Final = 100
_LAST_LINES: Final = 3


class _Part:
    """The part of a container's log that is kept: the first lines, up to a limit, and the last."""

    def __init__(self) -> None:
        self.head: list[Line] = []
        self.tail: deque[Line] = deque(maxlen=_TAIL_LINES)
        self.characters = self.count = 0

    def add(self, line: Line) -> None:
        self.characters += len(line[2]) + 1
        self.count += 1
        (self.head if self.characters <= LOG_CHARACTERS_MAX else self.tail).append(line)


Section = dict[str, _Part]
"""What each container logged during one period, by container ID."""


class Logs:
    """Collects log lines by container ID, since a restarted container keeps its name."""

    def __init__(self) -> None:
        self._section: Section = {}
        self._last: dict[str, deque[str]] = {}

    def new_section(self) -> Section:
        """Return a new section, which gets all lines from now on, and has its own size limits."""
        self._section = {}
        return self._section

    async def follow(self, key: str, name: str, chunks: AsyncIterable[bytes]) -> None:
        """Collect the log lines of the container ``key`` from a stream, until the stream ends."""
        async for chunk in chunks:
            self.add(key, name, chunk.decode(errors="replace"))

    def add(self, key: str, name: str, text: str) -> None:
        """Add the lines in ``text`` to the log of the container ``key``."""
        part, now_s = self._section.setdefault(key, _Part()), anyio.current_time()
        last = self._last.setdefault(key, deque(maxlen=_LAST_LINES))
        for line in text.splitlines():
            part.add((now_s, name, truncated(line, _LINE_CHARACTERS_MAX)))
            if line.strip():
                last.append(truncated(line, 500))

    def last_lines(self, key: str) -> tuple[str, ...]:
        """Return a container's last non-empty log lines, each cut to a maximum length."""
        return tuple(self._last.get(key, ()))


def lines_of(sections: Iterable[Section], origin_s: float) -> tuple[Line, ...]:
    """Return the kept lines in order. ``origin_s`` is the event loop's time at the run's time 0."""
    lines = (line for part in _parts(sections) for line in (*part.head, *part.tail))
    in_order = sorted(lines, key=itemgetter(0))
    return tuple((at_s - origin_s, name, text) for at_s, name, text in in_order)


def gaps_of(sections: Iterable[Section], origin_s: float) -> tuple[LogGap, ...]:
    """Return the gaps in the logs, where lines were dropped because of the size limit."""
    gaps = []
    for part in _parts(sections):
        if count := part.count - len(part.head) - len(part.tail):
            begin_s, end_s = part.head[-1][0] - origin_s, part.tail[0][0] - origin_s
            gaps.append(LogGap(part.tail[0][1], begin_s, end_s, count))
    return tuple(gaps)


def _parts(sections: Iterable[Section]) -> Iterator[_Part]:
    return (part for section in sections for part in section.values())
