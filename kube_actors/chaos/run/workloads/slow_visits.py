"""Keeps the load from overloading a slow site, by sending each pod one request at a time."""

from collections import defaultdict
from collections.abc import Awaitable, Callable, Hashable

import anyio


class SlowVisits:
    """Lets requests that are due at the same pod share a response.

    Ten requests a second for a page of 2.5 s would need 25 workers in the server.
    """

    def __init__(self) -> None:
        self._locks = defaultdict[Hashable, anyio.Lock](anyio.Lock)
        self._last: dict[Hashable, tuple[float, float, str]] = {}
        """The begin, the end and the error of each pod's last visit."""

    async def share(self, pod: Hashable, visit: Callable[[], Awaitable[str]]) -> str:
        """Return the error of a visit to ``pod``, or "". Calls ``visit`` only if necessary."""
        due_s = anyio.current_time()
        async with self._locks[pod]:
            if last := self._last.get(pod):
                began_s, ended_s, reason = last
                # The pod may have recovered since an earlier visit began to fail.
                if (began_s if reason else ended_s) > due_s:
                    return reason
            began_s, reason = anyio.current_time(), await visit()
            self._last[pod] = began_s, anyio.current_time(), reason
            return reason
