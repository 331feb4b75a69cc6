"""An incarnation that has no task while it waits: for actors of which there are thousands.

A task that waits in a task group costs 7 kB, a function that is suspended a few hundred bytes. So
the function is put aside when it waits here, its task ends, and a new one goes on with it when it
is woken or cancelled. A cancel scope belongs to its task: none may be open at that moment, and no
task group, or the task's end raises RuntimeError past every supervisor. What the actor starts runs
in a group above, and ends with it all the same.
"""

import types
from collections.abc import Callable, Coroutine, Generator
from inspect import CORO_CREATED, getcoroutinestate
from typing import Any, Protocol

import anyio
from anyio.abc import TaskGroup

Body = Coroutine[Any, Any, None]
_REST = object()
"""Passes up to ``_until_rest`` the way of all that the event loop is asked for."""


class Tasks(Protocol):
    """Where an actor's tasks are started: they die with it, and their crash is its own."""

    def start_soon(self, fn: Callable[..., Body], /, *args: Any, name: object = None) -> object:
        """Have ``fn(*args)`` begun in the loop's next turn."""


class PassivatedActor:
    """The ``Tasks`` of one incarnation, and the ``Parking`` of its function and of nobody else.

    ``ended`` is called once, when the function and all tasks have: with what they raised, and
    with whether it was cancelled from above, together with all of ``home``.
    """

    __slots__ = (
        "_body",
        "_cancelled",
        "_ended",
        "_errors",
        "_from_above",
        "_running",
        "_woken",
        "home",
    )

    def __init__(
        self, home: TaskGroup, ended: Callable[[tuple[Exception, ...], bool], None]
    ) -> None:
        self.home = home
        self._ended = ended
        self._body: Body | None = None
        self._running: list[anyio.TaskHandle[None]] = []
        self._errors: tuple[Exception, ...] = ()
        self._cancelled = self._from_above = self._woken = False

    def begin(self, body: Body) -> None:
        """Run the actor's function; when that returns, its tasks are cancelled."""
        self._body = body
        self.wake()

    def start_soon(self, fn: Callable[..., Body], /, *args: Any, name: object = None) -> None:
        """Start a task; one that has not begun when the actor ends never does."""
        if not self._cancelled:
            self._start(fn, args, name or "resting")

    def cancel(self) -> None:
        """End the function and all tasks."""
        self._cancelled = True
        for task in self._running:
            task.cancel()
        # Also if it was woken: a loop that ends drops the tasks that have not begun.
        self._woken = False
        self.wake()

    @types.coroutine
    def wait(self) -> Generator[Any, Any, None]:
        """Let the task end, and go on in another when woken."""
        if not self._cancelled:
            yield _REST
        if self._cancelled:
            yield from anyio.sleep_forever().__await__()

    def wake(self) -> None:
        """Have the function go on, if it waits here."""
        if self._body is not None and not self._woken:
            self._woken = True
            self._start(None, (), "resting")

    wake_all = wake

    def _start(self, fn: Callable[..., Body] | None, args: tuple[Any, ...], name: object) -> None:
        own: list[anyio.TaskHandle[None]] = []
        own.append(self.home.create_task(self._run(own, fn, args), name=name))

    async def _run(
        self,
        own: list[anyio.TaskHandle[None]],
        fn: Callable[..., Body] | None,
        args: tuple[Any, ...],
    ) -> None:
        """Be a task of the actor: ``fn``, or else its function up to the next rest."""
        if self._cancelled if fn else self._body is None:
            return
        self._running.append(task := own.pop())
        if self._cancelled:
            task.cancel()
        try:
            await (fn(*args) if fn else self._go_on())
        except* Exception as crash:
            self._errors += tuple(crash.exceptions)
            self.cancel()
        finally:
            self._running.remove(task)
            if not self._running and self._body is None:
                self._ended(self._errors, self._from_above)

    async def _go_on(self) -> None:
        body, self._body, self._woken = self._body, None, False
        assert body is not None
        try:
            if self._cancelled and getcoroutinestate(body) == CORO_CREATED:
                body.close()
            elif await _until_rest(body):
                self._body = body
        except anyio.get_cancelled_exc_class():
            self._from_above = not self._cancelled
            raise
        finally:
            if self._body is None:
                self.cancel()


@types.coroutine
def _until_rest(body: Body) -> Generator[Any, Any, bool]:
    """Do what ``await body`` does (PEP 380), but leave it when it rests; say whether it does."""
    try:
        asked = body.send(None)
        while asked is not _REST:
            try:
                go_on, answer = body.send, (yield asked)
            except BaseException as error:
                go_on, answer = body.throw, error
            # Not in the handler, or all that it raises from now on would have this context.
            asked = go_on(answer)
    except StopIteration:
        return False
    return True
