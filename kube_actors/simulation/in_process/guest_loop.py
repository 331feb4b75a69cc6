"""A nested event loop with its own tasks, driven by the host loop's time and iterations."""

import asyncio
import selectors
import sys
from collections.abc import Callable, Coroutine
from contextvars import Context
from typing import Any

import anyio

from kube_actors.simulation.in_process.loops import Numbered, SocketLoop, Task
from kube_actors.simulation.in_process.state import current_run
from kube_actors.simulation.network import CURRENT_PROGRAM, Host, LocalProgram, Socket

_SHUTDOWN_ITERATIONS_MAX = 200


class _Future(Numbered, asyncio.Future[Any]):
    pass


class GuestLoop(SocketLoop):
    """An event loop for a simulated program (the guest), nested in the simulation's (host) loop.

    Create it inside ``host_guests``. The guest's sockets are on ``machine``. ``note`` is called
    with each way in which this loop differs from a real one.
    """

    _has_ended = True
    _ready: Any
    _asyncgen_firstiter_hook: Any

    def __init__(self, machine: Host, note: Callable[[str], None]) -> None:
        super().__init__(selectors.SelectSelector())
        self._host = asyncio.get_running_loop()
        self._machine = machine
        self._note = note
        self._sockets: list[Socket] = []
        self._iteration_scheduled = self.cut_off = self._has_ended = self._noted_inline_threads = (
            False
        )
        self.set_task_factory(lambda _, coro, **options: Task(coro, loop=self, **options))

    def _make_self_pipe(self) -> None:
        """Do nothing: the host loop wakes this one."""

    _close_self_pipe = _make_self_pipe

    def start(self, main: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        """Start the guest's first task, with none of the host's context variables."""
        context = Context()
        context.run(CURRENT_PROGRAM.set, LocalProgram(self._machine, self._add_socket))
        return self.create_task(main, context=context)

    def _add_socket(self, socket: Socket) -> None:
        self._sockets = [*(other for other in self._sockets if not other.is_closed), socket]

    def cut(self) -> None:
        """Close the guest's connections and allow no new ones, as if its process were killed."""
        self.cut_off = True
        for socket in self._sockets:
            if not socket.is_closed:
                socket.close()

    async def end(self) -> None:
        """Disconnect the guest and cancel its tasks, so none runs during garbage collection."""
        self.cut()
        with anyio.CancelScope(shield=True):
            for iteration in range(_SHUTDOWN_ITERATIONS_MAX):
                if not self._ready or iteration % 10 == 0:
                    for task in sorted(asyncio.all_tasks(self), key=hash):
                        task.cancel()
                if self._ready:
                    await asyncio.sleep(0)
                else:
                    break
        self._has_ended = True
        self.close()

    def time(self) -> float:
        """Return the host loop's time."""
        return self._host.time()

    def is_running(self) -> bool:
        """Return True until ``end`` has finished."""
        return not self._has_ended

    def create_future(self) -> asyncio.Future[Any]:
        """Return a future whose hash is its creation number instead of its address."""
        return _Future(loop=self)

    def call_soon(self, callback: Any, *args: Any, context: Any = None) -> Any:  # type: ignore[override]
        """Schedule a callback for the next iteration of this loop."""
        return self._enqueue(asyncio.Handle(callback, args, self, context))

    call_soon_threadsafe = call_soon  # type: ignore[assignment]

    def call_at(self, when: float, callback: Any, *args: Any, context: Any = None) -> Any:  # type: ignore[override]
        """Schedule a callback for the time ``when`` on the host loop's clock."""
        timer = asyncio.TimerHandle(when, callback, args, self, context)
        self._host.call_at(when, self._enqueue, timer)
        return timer

    def call_exception_handler(self, context: dict[str, Any]) -> None:
        """Report an unhandled exception, unless the guest has been killed by ``cut``."""
        if not self.cut_off:
            super().call_exception_handler(context)

    def _enqueue(self, handle: asyncio.Handle) -> asyncio.Handle:
        if not self._has_ended and not handle.cancelled():
            self._ready.append(handle)
            if not self._iteration_scheduled:
                self._iteration_scheduled = True
                self._host.call_soon(self._run_iteration)
        return handle

    def _run_iteration(self) -> None:
        """Run the ready callbacks with this loop as asyncio's running loop, then restore the host.

        Callbacks that they schedule wait for the next iteration.
        """
        self._iteration_scheduled = False
        hooks = sys.get_asyncgen_hooks()
        asyncio._set_running_loop(self)
        sys.set_asyncgen_hooks(self._asyncgen_firstiter_hook, self._finalize)
        try:
            for _ in range(len(self._ready)):
                handle = self._ready.popleft()
                if not handle.cancelled():
                    self._call(handle)
        finally:
            sys.set_asyncgen_hooks(*hooks)
            asyncio._set_running_loop(self._host)

    def _call(self, handle: asyncio.Handle) -> None:
        try:
            handle._run()
        except SystemExit:
            # It ends the guest's process, not ours.
            for task in sorted(asyncio.all_tasks(self), key=hash):
                task.cancel()

    def _finalize(self, generator: Any) -> None:
        self.call_soon(lambda: self.create_task(generator.aclose()))

    def run_in_executor(self, executor: Any, func: Any, *args: Any) -> Any:  # type: ignore[override]
        """Call ``func`` synchronously instead of in a thread, and return a finished future."""
        if not self._noted_inline_threads:
            self._noted_inline_threads = True
            self._note("what it gives to threads is done at once: races between them are not tried")
        future = self.create_future()
        try:
            future.set_result(func(*args))
        except Exception as error:
            future.set_exception(error)
        return future

    def add_signal_handler(self, *_: Any) -> None:  # type: ignore[override]
        """Do nothing: the only signal here is SIGKILL."""

    def remove_signal_handler(self, sig: int) -> bool:
        """Return False: signal handlers are never installed."""
        return False

    async def sock_connect(self, sock: Any, address: Any) -> None:
        """Connect a socket, unless the guest has been killed."""
        if self.cut_off:
            raise asyncio.CancelledError
        await super().sock_connect(sock, address)

    async def create_server(self, *_: Any, **__: Any) -> Any:
        """Raise Nondeterminism: a guest in this loop cannot listen on a port."""
        current_run().refuse("it listens on a port", "run it as a process")
