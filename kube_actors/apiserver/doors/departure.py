"""Ends a long answer when its client leaves.

ASGI tells of that only to a task that waits for it, which would be a third of what an idle watch
costs. Where the server offers it, that task is not made before the client says something or leaves.
"""

from collections.abc import Awaitable, Callable
from types import TracebackType
from typing import Any

import anyio

from kube_actors.apiserver.http import PUT_OFF


def _at_once(receiving: Callable[[], None] | None) -> None:
    if receiving is not None:
        receiving()


class Departure:
    """``async with Departure(scope, receive) as cancel_scope:``; it raises as a task group does."""

    __slots__ = ("_put_off", "_receive", "_tasks")

    def __init__(
        self, scope: dict[str, Any], receive: Callable[[], Awaitable[dict[str, Any]]]
    ) -> None:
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
        self._tasks.start_soon(self._cancel_when_gone)

    async def _cancel_when_gone(self) -> None:
        while (await self._receive())["type"] != "http.disconnect":
            pass
        self._tasks.cancel_scope.cancel()
