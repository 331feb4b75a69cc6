"""Pauses a coroutine and all the tasks that it starts, as a cgroup's freezer does for processes.

Each of their coroutines is driven through a wrapper, which holds back the next step while they are
frozen. New tasks are found by a task factory on asyncio and an instrument on trio, which are
installed only while such a coroutine runs. asyncio's plain callbacks are not held back.
"""

import asyncio
import types
from collections.abc import Callable, Coroutine, Generator
from functools import partial
from typing import Any, TypeVar

import anyio
import sniffio
from anyio.lowlevel import RunVar, checkpoint_if_cancelled

T = TypeVar("T")
_Body = Coroutine[Any, Any, T]


class _Members:
    """The freezer of each task on one event loop that has one, by the task's ``id``."""

    def __init__(self) -> None:
        self.freezers: dict[int, Freezer] = {}
        is_trio = sniffio.current_async_library() == "trio"
        self.uninstall = self._install_trio() if is_trio else self._install_asyncio()

    def _install_trio(self) -> Callable[[], None]:
        import trio

        freezers = self.freezers

        class Spawns(trio.abc.Instrument):
            def task_spawned(self, task: Any) -> None:
                nursery = task.eventual_parent_nursery or task.parent_nursery
                if nursery and (freezer := freezers.get(id(nursery.parent_task))):
                    task.coro = freezer.run(task.coro)

        trio.lowlevel.add_instrument(instrument := Spawns())
        return partial(trio.lowlevel.remove_instrument, instrument)

    def _install_asyncio(self) -> Callable[[], None]:
        loop = asyncio.get_running_loop()
        previous: Any = loop.get_task_factory()

        def create(loop: asyncio.AbstractEventLoop, body: Any, **options: Any) -> Any:
            make = partial(previous, loop) if previous else partial(asyncio.Task, loop=loop)
            if (freezer := self.freezers.get(id(asyncio.current_task(loop)))) is None:
                return make(body, **options)
            task = make(self._adopt(freezer, body), **options)
            task.add_done_callback(lambda _: body.close())  # If it is cancelled before it starts.
            return task

        def uninstall() -> None:
            if loop.get_task_factory() is create:
                loop.set_task_factory(previous)

        # anyio must recognize the eager factory in order to bypass it, so that one stays.
        if getattr(previous, "__module__", "") != "asyncio.tasks":
            loop.set_task_factory(create)
        return uninstall

    async def _adopt(self, creator: "Freezer", body: _Body[T]) -> T:
        # Sending a message can start a task of the receiver, in the receiver's task group.
        parent = anyio.get_current_task().parent_id
        freezer = creator if parent is None else self.freezers.get(parent)
        return await (freezer.run(body) if freezer else body)


_members: RunVar[_Members | None] = RunVar("freezers", None)


class Freezer:
    """A set of tasks that are paused together. Cancelling them has no effect until they thaw."""

    def __init__(self) -> None:
        self._thawed: anyio.Event | None = None
        self._is_ending = False

    def freeze(self) -> None:
        """Stop the tasks where they are waiting."""
        if not self._is_ending:
            self._thawed = self._thawed or anyio.Event()

    def thaw(self) -> None:
        """Let the tasks continue."""
        if self._thawed is not None:
            self._thawed.set()
            self._thawed = None

    def end(self) -> None:
        """Thaw the tasks for good, because they have been cancelled."""
        self._is_ending = True
        self.thaw()

    async def _hold(self) -> None:
        with anyio.CancelScope(shield=True):
            while self._thawed is not None:
                await self._thawed.wait()
        # Only asyncio allows a wait that has already ended to be cancelled after all.
        if self._is_ending and sniffio.current_async_library() == "asyncio":
            await checkpoint_if_cancelled()

    async def run(self, body: _Body[T]) -> T:
        """Await a coroutine. It and the tasks that it starts belong to this freezer."""
        if (members := _members.get()) is None:
            _members.set(members := _Members())
        task = anyio.get_current_task().id
        members.freezers[task] = self
        try:
            return await self._drive(body)
        finally:
            del members.freezers[task]
            if not members.freezers:
                members.uninstall()
                _members.set(None)

    @types.coroutine
    def _drive(self, body: _Body[T]) -> Generator[Any, Any, T]:
        step: Callable[[Any], Any] = body.send
        value: Any = None
        try:
            while True:
                while self._thawed is not None and not isinstance(value, GeneratorExit):
                    try:
                        yield from self._hold().__await__()
                    except asyncio.CancelledError as cancelled:  # ``Task.cancel`` ignores shields.
                        step, value = body.throw, cancelled
                try:
                    request = step(value)
                except StopIteration as stop:
                    result: T = stop.value
                    return result
                try:
                    step, value = body.send, (yield request)
                except BaseException as error:
                    step, value = body.throw, error
        finally:
            del value  # An exception would form a cycle with this frame.
