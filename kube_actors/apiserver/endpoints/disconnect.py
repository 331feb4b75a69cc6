"""Cancel a long-running response when its client disconnects.

ASGI reports a disconnect only to a task that waits in ``receive``. Keeping such a task would
account for a third of an idle watch's cost. So, if the HTTP server supports it, the task is started
only once the client sends data or disconnects.
"""

from collections.abc import Callable
from types import TracebackType

import anyio

from kube_actors.apiserver.asgi_types import Receive, Scope
from kube_actors.apiserver.http import PUT_OFF


def _at_once(receiving: Callable[[], None] | None) -> None:
    if receiving is not None:
        receiving()


class DisconnectScope:
    """An async context manager that cancels its block when the HTTP client disconnects.

    Entering it returns the cancel scope. Exceptions propagate as from a task group.
    """

    __slots__ = ("_put_off", "_receive", "_tasks")

    def __init__(self, scope: Scope, receive: Receive) -> None:
        self._put_off = scope.get(PUT_OFF, _at_once)
        self._receive = receive
        self._tasks = anyio.create_task_group()

    async def __aenter__(self) -> anyio.CancelScope:
        await self._tasks.__aenter__()
        self._put_off(self._listen)
        return self._tasks.cancel_scope

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> bool | None:
        self._put_off(None)
        self._tasks.cancel_scope.cancel()
        return await self._tasks.__aexit__(kind, error, traceback)

    def _listen(self) -> None:
        self._tasks.start_soon(cancel_when_gone, self._receive, self._tasks.cancel_scope)


async def cancel_when_gone(receive: Receive, scope: anyio.CancelScope) -> None:
    """Cancel ``scope`` when the client disconnects, discarding whatever it sends."""
    while (await receive())["type"] != "http.disconnect":
        pass
    scope.cancel()
