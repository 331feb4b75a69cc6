"""A client transport that crashes its operator right after one of its writes completes.

A crash at a random time never falls between two back-to-back requests. Yet that is where a
non-idempotent operator breaks: its write is stored, and it has forgotten why.
"""

from collections.abc import Callable

import anyio

from kube_actors.client import ApiRequest, ApiResponse, FailoverTransport


class CrashingTransport(FailoverTransport):
    """An API client transport that simulates a crash right after a chosen write.

    It counts the writes answered during ``window``, a start and end time. When the count reaches
    ``writes``, it calls the ``crash`` callback.
    """

    def __init__(
        self,
        transport: FailoverTransport,
        writes: int,
        window: tuple[float, float],
        crash: Callable[[], None],
    ) -> None:
        super().__init__(transport.actor, transport.apiservers, transport.user, transport.groups)
        self._left, self._window = writes, window
        self._crash = crash

    async def request(self, request: ApiRequest) -> ApiResponse:
        """Send a request; on the chosen write, crash the caller before it sees the response."""
        answer = await super().request(request)
        if request.method != "GET" and self._window[0] <= anyio.current_time() < self._window[1]:
            self._left -= 1
            if self._left == 0:
                self._crash()
                await anyio.lowlevel.checkpoint()
        return answer
