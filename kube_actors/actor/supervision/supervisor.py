"""Supervisor that runs actors and restarts them, as in Erlang/OTP.

A crash loses the child's state, immediately fails its pending calls and streams, is logged, and
restarts the children that the strategy selects, with backoff. A crash loop raises ``Escalated`` out
of the ``async with`` block into the actor that opened it, whose own supervisor then decides.
Repeated out-of-memory crashes escalate early, whatever the restart limit: escalating frees the
memory of all children, and ultimately ends the process. Leaving or cancelling the block leaves no
task behind. The fault injection methods act on one child, by address.
"""

import logging
from collections.abc import Awaitable, Callable
from functools import partial
from types import TracebackType

import anyio
from anyio.abc import TaskGroup

from kube_actors.actor.event_log import log_event
from kube_actors.actor.loop import MEMORY, shortage, unwrap_single
from kube_actors.actor.supervision.actor import Actor, Runtime
from kube_actors.actor.supervision.child import Child, Restart, State, SupervisorStatistics
from kube_actors.actor.supervision.passivation import PassivatedActor
from kube_actors.actor.supervision.record import ChildRecord
from kube_actors.actor.supervision.restarts import Backoff, Intensity, Strategy

_log = logging.getLogger(__name__)
_REMOVED_MAX = 1000
OUT_OF_MEMORY_MAX = 6
"""Consecutive crashes after which an out-of-memory crash escalates."""


class Escalated(Exception):
    """A supervisor gave up on a crash loop; ``missing`` names the exhausted resource, if any."""

    def __init__(
        self, supervisor: str, address: str, restarts: int, window_s: float, missing: str = ""
    ) -> None:
        super().__init__(supervisor, address, restarts, window_s, missing)
        self.supervisor = supervisor
        self.address = address
        self.restarts = restarts
        self.window_s = window_s
        self.missing = missing

    def __str__(self) -> str:
        if self.missing:
            return f"{self.supervisor} gave up: there is no {self.missing} for {self.address}"
        return (
            f"{self.supervisor} gave up: more than {self.restarts} restarts within "
            f"{self.window_s:g} s, the last of {self.address}"
        )


class Supervisor:
    """Runs child actors and restarts them when they exit.

    ``async with Supervisor(system, name="master/1") as supervisor: supervisor.start(…)``.

    Args:
        runtime: The ``ActorSystem``, or ``actor.runtime`` inside an actor.
        name: Name used in logs and errors.
        strategy: Which children restart together with a crashed one.
        intensity: More restarts than this within ``window_s`` raise ``Escalated``.
        window_s: Length of that window, in seconds.
        backoff_s: Initial and maximum delay before a restart, in seconds.
        within: The calling actor, if it passivates (``Child.passivates``) and so cannot keep a task
            group open. All children must then passivate too, and ``Escalated`` is raised in one of
            that actor's tasks.
    """

    def __init__(
        self,
        runtime: Runtime,
        *,
        name: str,
        strategy: Strategy = Strategy.ONE_FOR_ONE,
        intensity: int = 5,
        window_s: float = 10.0,
        backoff_s: tuple[float, float] = (0.05, 5.0),
        within: Actor | None = None,
    ) -> None:
        self.name = name
        self._runtime = runtime
        self._strategy = strategy
        self._intensity_max = intensity
        self._window_s = window_s
        self._intensity = Intensity(intensity, window_s)
        self._backoff = Backoff(*backoff_s)
        self._records: dict[str, ChildRecord] = {}
        """By address, in the order of their starts."""
        self._removed: list[str] = []
        self._exits: list[ChildRecord] = []
        self._handling_exits = False
        self._closing = False
        self._restarts = 0
        self._crashes = 0
        self._tasks: TaskGroup | PassivatedActor | None = None
        if within is not None and isinstance(within.tasks, PassivatedActor):
            self._tasks = within.tasks

    async def __aenter__(self) -> "Supervisor":
        if not isinstance(self._tasks, PassivatedActor):
            self._tasks = anyio.create_task_group()
            await self._tasks.__aenter__()
        self._runtime.open_supervisors[self] = None
        return self

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> bool | None:
        assert self._tasks is not None
        self._closing = True
        self._runtime.open_supervisors.pop(self, None)
        try:
            if error is None:
                await self._stop_all()
        except BaseException as stop_error:
            kind, error, traceback = type(stop_error), stop_error, stop_error.__traceback__
        if not isinstance(self._tasks, PassivatedActor):
            self._tasks.cancel_scope.cancel()
        try:
            for record in self._records.values():
                record.disconnect()
        except Exception as cleanup_error:
            # The tasks must be waited for all the same, or nothing after them could end.
            if error is None:
                kind, error, traceback = (
                    type(cleanup_error),
                    cleanup_error,
                    cleanup_error.__traceback__,
                )
        interruption = await self._stop_passivating()
        if interruption and (error is None or isinstance(error, anyio.get_cancelled_exc_class())):
            kind, error, traceback = type(interruption), interruption, interruption.__traceback__
        if isinstance(self._tasks, PassivatedActor):
            if error is not None:
                raise error
            return False
        try:
            return await self._tasks.__aexit__(kind, error, traceback)
        except BaseExceptionGroup as group:
            failure = unwrap_single(group)
        raise failure

    # Public interface.

    def start(self, child: Child) -> None:
        """Start a child, last in start order. Its address is reachable when this returns.

        Raises:
            ValueError: The address is taken.
            RuntimeError: The supervisor is not running.
        """
        if self._closing or self._tasks is None:
            raise RuntimeError(f"supervisor {self.name} is not running")
        if child.address in self._records:
            raise ValueError(f"the address {child.address} is taken")
        assert child.passivates or not isinstance(self._tasks, PassivatedActor)
        record = ChildRecord(child, self._runtime)
        self._launch(record)
        self._records[child.address] = record
        self._announce(record)

    async def stop(self, address: str) -> None:
        """Stop and remove a child, and wait until all its tasks have finished.

        Stopping a child that was stopped already, or has ended by itself, does nothing.

        Raises:
            KeyError: Neither a child nor one of the last 1,000 that ended has this address.
        """
        if address in self._records or address not in self._removed:
            await self._stop(self._find(address))

    def stopper(self, address: str) -> Callable[[], Awaitable[None]]:
        """Return an idempotent ``stop`` for this child, which spares later ones at its address."""
        return partial(self._stop, self._find(address))

    def crash(self, address: str) -> None:
        """Make a child end as if it had raised; it restarts by its policy."""
        record = self._find(address)
        if record.alive and record.state in (State.RUNNING, State.PAUSED):
            record.injected = True
            record.end(record.state)

    def kill(self, address: str) -> None:
        """Kill a child immediately, like SIGKILL; it stays down until ``revive``."""
        record = self._find(address)
        record.revive = False
        record.end(State.KILLED)

    def revive(self, address: str) -> None:
        """Restart a killed child; its in-memory state is lost."""
        record = self._find(address)
        if record.state is State.KILLED and not self._closing:
            if record.alive:
                record.revive = True
            else:
                self._launch(record)

    def restart(self, address: str) -> None:
        """Stop a running child and start it afresh, without counting that as a crash."""
        if address in self._records and self._records[address].state is State.RUNNING:
            self.kill(address)
            self.revive(address)

    def crash_loops(self, count: int) -> dict[str, str]:
        """Return the last error of each child that has crashed ``count`` times or more.

        Injected crashes, resource exhaustion and ``ExternalError`` do not count: they may be
        transient.
        """
        records = self._records.values() if self._crashes else ()
        return {
            record.child.address: record.crash for record in records if record.own_crashes >= count
        }

    def pause(self, address: str) -> None:
        """Hold back a child's incoming and outgoing messages, simulating a stopped process."""
        record = self._find(address)
        if record.state is State.RUNNING and record.port is not None:
            record.state = State.PAUSED
            record.port.pause()

    def resume(self, address: str) -> None:
        """Resume a paused child and deliver the messages that were held back."""
        record = self._find(address)
        if record.state is State.PAUSED and record.port is not None:
            record.state = State.RUNNING
            record.port.resume()

    @property
    def runtime(self) -> Runtime:
        """The actor system in which this supervisor's children run."""
        return self._runtime

    def __contains__(self, address: str) -> bool:
        return address in self._records

    def statistics(self) -> SupervisorStatistics:
        """Return restart and crash counts and the state of each child."""
        return SupervisorStatistics(
            name=self.name,
            restarts=self._restarts,
            crashes=self._crashes,
            children=tuple(record.statistics() for record in self._records.values()),
        )

    # Internals.

    def _find(self, address: str) -> ChildRecord:
        if address not in self._records:
            raise KeyError(f"supervisor {self.name} has no child {address}")
        return self._records[address]

    def _is_child(self, record: ChildRecord) -> bool:
        """Check whether ``record`` is still a child; its address may have been reused."""
        return self._records.get(record.child.address) is record

    async def _stop(self, record: ChildRecord) -> None:
        if self._is_child(record):
            record.stopping = True
            record.end(State.ENDED)
            await record.wait_stopped()
        if self._is_child(record):
            self._remove(record)

    def _remove(self, record: ChildRecord) -> None:
        del self._records[record.child.address]
        self._removed.append(record.child.address)
        del self._removed[:-_REMOVED_MAX]

    def _launch(self, record: ChildRecord) -> None:
        """Bind a child's address and start a new run of it, for a first start or a restart."""
        assert self._tasks is not None
        record.begin()
        if record.child.passivates:
            task_group = (
                self._tasks.home if isinstance(self._tasks, PassivatedActor) else self._tasks
            )
            record.start_passivated(task_group, self._queue_exit)
        else:
            self._tasks.start_soon(self._run_child, record, name=record.child.address)
        self._announce(record)

    def _announce(self, record: ChildRecord) -> None:
        if self._runtime.on_launch is not None and self._is_child(record):
            self._runtime.on_launch(record.child.address)

    async def _run_child(self, record: ChildRecord) -> None:
        await record.run()
        # Not reached when the supervisor itself is being cancelled.
        self._queue_exit(record)

    def _queue_exit(self, record: ChildRecord) -> None:
        self._exits.append(record)
        if not self._handling_exits and not self._closing and self._tasks is not None:
            self._handling_exits = True
            self._tasks.start_soon(self._handle_exits, name=f"supervisor {self.name}")

    async def _stop_all(self) -> None:
        """End the children, the last started first."""
        for record in reversed(list(self._records.values())):
            record.stopping = True
            record.end(State.ENDED)
            await record.wait_stopped()

    async def _stop_passivating(self) -> BaseException | None:
        """Cancel passivating children and wait for them; return any exception that interrupted.

        Shielding does not help when an asyncio loop shuts down and drops tasks that have not
        started, so the children are cancelled again.
        """
        interruption = None
        while True:
            remaining = [
                record
                for record in self._records.values()
                if isinstance(record.scope, PassivatedActor)
            ]
            if not remaining:
                break
            try:
                for record in remaining:
                    record.cancel()
                with anyio.CancelScope(shield=True):
                    for record in remaining:
                        await record.wait_stopped()
            except (anyio.get_cancelled_exc_class(), KeyboardInterrupt) as error:
                interruption = error
            except Exception as cleanup_error:
                return cleanup_error
        return interruption

    async def _handle_exits(self) -> None:
        """Handle child exits one at a time; runs only while some are pending."""
        try:
            while self._exits:
                await self._handle_exit(self._exits.pop(0))
        finally:
            self._handling_exits = False

    async def _handle_exit(self, record: ChildRecord) -> None:
        """Apply the restart policy to a child that has exited. Raises Escalated."""
        if record.alive or record.stopping or self._closing or not self._is_child(record):
            return
        if record.state is State.KILLED:
            if record.revive:
                self._launch(record)
            return
        if record.state is State.WAITING:
            if record.error is not None and not record.reported:
                self._report_crash(record)
            return
        crashed = record.injected or record.error is not None
        if crashed:
            self._report_crash(record)
        should_restart = record.child.restart is Restart.PERMANENT or (
            crashed and record.child.restart is Restart.TRANSIENT
        )
        if not should_restart:
            record.state = State.ENDED
            self._remove(record)
            return
        now_s = self._runtime.timers.now()
        if now_s - record.started_s >= self._window_s:
            record.crashes_in_a_row = 0
        record.crashes_in_a_row += 1
        exhausted_resource = shortage(record.error)
        out_of_memory = (
            exhausted_resource == MEMORY and record.crashes_in_a_row >= OUT_OF_MEMORY_MAX
        )
        if self._intensity.exceeded(now_s) or out_of_memory:
            address = str(record.child.address)
            log_event(_log, logging.ERROR, self.name, "crash-loop", actor=address)
            raise Escalated(
                self.name,
                record.child.address,
                self._intensity_max,
                self._window_s,
                exhausted_resource,
            ) from record.error
        record.state = State.WAITING
        await self._restart_affected(record)

    async def _restart_affected(self, crashed: ChildRecord) -> None:
        """Stop the children that the strategy selects, and schedule their restart."""
        records = list(self._records.values())
        indexes = self._strategy.affected(records.index(crashed), len(records))
        affected = [records[index] for index in indexes]
        for record in reversed(affected):
            if record.state in (State.RUNNING, State.PAUSED):
                record.end(State.WAITING)
        for record in reversed(affected):
            await record.wait_stopped()
        delay_s = self._backoff.delay_s(crashed.crashes_in_a_row)
        for record in affected:
            if record.state is State.WAITING and self._is_child(record):
                self._restart_after(record, crashed, delay_s)

    def _restart_after(self, record: ChildRecord, crashed: ChildRecord, delay_s: float) -> None:
        """Schedule a child's restart, or remove it if it is a temporary sibling of ``crashed``."""
        record.forget_restart()
        if record is not crashed and record.child.restart is Restart.TEMPORARY:
            record.state = State.ENDED
            self._remove(record)
            return

        def restart() -> None:
            """Launch the child, unless it was killed, stopped or revived during the backoff."""
            record.timer = None
            if record.state is State.WAITING and not record.alive and not self._closing:
                self._restarts += 1
                record.restarts += 1
                address = str(record.child.address)
                restarts = record.restarts
                log_event(_log, logging.INFO, address, "actor-restarted", restarts=restarts)
                self._launch(record)

        record.timer = self._runtime.timers.after(delay_s, restart)

    def _report_crash(self, record: ChildRecord) -> None:
        self._crashes += 1
        record.report(self._window_s)
