"""Delayed commit notifications: the leader piggybacks the commit index on the next entry.

A separate message per commit would make up a third of all messages, and cost the leader and every
follower about as much as the entry. A member that forwarded the request is notified at once. The
others are notified by the next entry, or after a short idle period.
"""

from collections.abc import Callable

import anyio

from kube_actors.raft import Raft


class CommitNotices:
    """Sends the leader's commit index to followers when there is no new entry to piggyback it on.

    It does so once commits have paused for one to two times ``wait_s``. The callback ``pump`` sends
    Raft's outgoing messages.
    """

    def __init__(self, raft: Raft, wait_s: float, pump: Callable[[], None]) -> None:
        self._raft = raft
        self._wait_s = wait_s
        self._pump = pump
        self._commit_count = 0
        self._is_idle = False
        self._new_commit = anyio.Event()

    def committed(self, waiting: dict[int, None]) -> None:
        """Record that entries were committed, and send the commit index to waiting followers now.

        The keys of ``waiting`` are the IDs of the followers that forwarded one of the committed
        requests. The dictionary is cleared.
        """
        if waiting:
            for member_id in waiting:
                self._raft.send_commit_index(member_id)
            waiting.clear()
        self._commit_count += 1
        if self._is_idle:
            self._is_idle = False
            self._new_commit.set()

    async def run(self) -> None:
        """Run forever, sending the commit index to all followers whenever writes pause."""
        while True:
            self._is_idle = True
            self._new_commit = anyio.Event()
            await self._new_commit.wait()
            seen_count = 0
            while seen_count != self._commit_count:
                seen_count = self._commit_count
                await anyio.sleep(self._wait_s)
            self._raft.send_commit_index()
            self._pump()
