"""The requests that a member has given to the protocol, and where and when to try them again.

Protocols differ in which node takes a request. A member asks its own node first, and after a
rejection or a timeout the leader, or else each node in turn. Pure: time is the member's ticks.

The timeout is half a second. A batch that is committed twice is applied once.
"""

from collections import deque
from collections.abc import Callable, Iterator
from itertools import count
from typing import Final

from attrs import field

from kube_actors._base.frozen import define

_MEMBERS_MAX: Final = 8
_BACKOFF_MAX: Final = 4


def origin_of(request: int) -> int:
    """Return the member that made the request with this ID."""
    return request % _MEMBERS_MAX


@define(eq=False)
class Submission:
    """A read or a write, which gets a new request ID for each attempt.

    Attributes:
        batch: The encoded batch; empty for a read.
        done: Called with the log's length at a moment after the first attempt.
        is_wanted: Returns False once nobody waits for it.
    """

    id: int
    batch: bytes = field(repr=False)
    done: Callable[[int], None]
    is_wanted: Callable[[], bool]
    requests: list[int]
    target: int = 0
    due_tick: int = 0
    rejections: int = 0
    timeouts: int = 0


class Submissions:
    """The open submissions of one run of a member. A batch that is repeated applies only once."""

    def __init__(self, member: int, members: int, run_id: int, retry_ticks: int) -> None:
        self._member, self._members, self._retry_ticks = member, members, retry_ticks
        # Below 2**63. A run ID has the count of starts, followed by random bits.
        self._ids = count(((run_id >> 4) % (1 << 32) << 31) + _MEMBERS_MAX + member, _MEMBERS_MAX)
        self._open: dict[int, Submission] = {}
        self._by_request: dict[int, Submission] = {}
        self._due: deque[Submission] = deque()
        self._targets = {True: member, False: member}
        """The node to ask, for writes and for reads."""
        self._leader = 0

    def __len__(self) -> int:
        return len(self._open)

    def __contains__(self, id: int) -> bool:
        return id in self._open

    def add(
        self,
        batch: Callable[[int], bytes],
        done: Callable[[int], None],
        is_wanted: Callable[[], bool],
    ) -> int:
        """Open a submission and return its ID. ``batch`` gets that ID, and returns the batch."""
        id = next(self._ids)
        submission = self._open[id] = Submission(id, batch(id), done, is_wanted, [])
        self._due.append(submission)
        return id

    def attempts(self, tick: int) -> Iterator[tuple[int, int, bytes]]:
        """Yield the node, the request ID and the batch of each attempt to make now."""
        while self._due:
            submission = self._due.popleft()
            if submission.id in self._open:
                request = next(self._ids)
                self._by_request[request] = submission
                submission.requests.append(request)
                submission.target = self._targets[bool(submission.batch)]
                backoff = min(1 << submission.timeouts, _BACKOFF_MAX)
                submission.due_tick = tick + backoff * self._retry_ticks
                yield submission.target, request, submission.batch

    def executed(self, id: int, position: int) -> None:
        """Complete the write with this ID, which the member has found in the log."""
        if submission := self._open.get(id):
            self._close(submission)
            submission.done(position)

    def answered(self, request: int, length: int) -> None:
        """Complete a read, by the answer to any of its attempts; or retry after a rejection."""
        submission = self._by_request.get(request)
        if submission is None:
            return
        if length >= 0:
            if not submission.batch:
                self.executed(submission.id, length)
        elif request == submission.requests[-1] and submission.due_tick:
            del self._by_request[submission.requests.pop()]
            self._pass_over(submission)
            submission.rejections += 1
            submission.due_tick = 0
            if submission.rejections < self._members:
                self._due.append(submission)

    def follow(self, leader: int) -> None:
        """Try everything again when there is a new leader."""
        self._leader = leader
        self._targets = dict.fromkeys(self._targets, self._member)
        if leader:
            self._due = deque(self._open.values())
            for submission in self._due:
                submission.rejections = submission.timeouts = 0

    def tick(self, tick: int) -> None:
        """Drop the submissions that nobody waits for, and queue those that are overdue."""
        for submission in list(self._open.values()):
            if not submission.is_wanted():
                self._close(submission)
            elif submission.due_tick <= tick and submission not in self._due:
                if submission.due_tick:
                    submission.timeouts += 1
                    self._pass_over(submission)
                self._due.append(submission)

    def _pass_over(self, submission: Submission) -> None:
        """Stop asking the node that failed a submission, unless another has done that."""
        is_write, failed = bool(submission.batch), submission.target
        if self._targets[is_write] == failed:
            others = range(1, self._members + 1)
            ring = list(dict.fromkeys((self._member, self._leader or self._member, *others)))
            self._targets[is_write] = ring[(ring.index(failed) + 1) % len(ring)]

    def _close(self, submission: Submission) -> None:
        del self._open[submission.id]
        for request in submission.requests:
            del self._by_request[request]
