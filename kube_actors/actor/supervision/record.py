"""A supervisor's record of one child across restarts: state, last error and crash counts.

The record starts and stops each run of the actor; the supervisor decides whether and when to
restart. This is the only place that catches whatever an actor raises.
"""

import logging
from collections.abc import Callable
from typing import cast

import anyio
from anyio.abc import TaskGroup

from kube_actors._base.frozen import define
from kube_actors.actor.errors import ExternalError
from kube_actors.actor.event_log import event_of
from kube_actors.actor.loop import Timer, shortage, unwrap_single
from kube_actors.actor.messaging import Mailbox, Port
from kube_actors.actor.supervision.actor import Runtime
from kube_actors.actor.supervision.child import Child, ChildStatistics, State
from kube_actors.actor.supervision.passivation import Body, PassivatedActor

logger = logging.getLogger(__name__)


class InjectedCrash(Exception):
    """A crash caused by fault injection (``Supervisor.crash``)."""


@define(eq=False)
class ChildRecord:
    """A supervisor's bookkeeping for one child actor, kept across restarts.

    While the child runs, it also holds its network endpoint and the means to cancel it.
    """

    child: Child
    runtime: Runtime
    state: State = State.ENDED
    port: Port | None = None
    scope: anyio.CancelScope | PassivatedActor | None = None
    timer: Timer | None = None
    """Restarts the child after its backoff."""
    alive: bool = False
    ended: anyio.Event | None = None
    """Set when the incarnation exits; created by the first waiter."""
    exited: Callable[["ChildRecord"], None] | None = None
    """Exit callback of a passivating child."""
    injected: bool = False
    stopping: bool = False
    revive: bool = False
    reported: bool = False
    started_s: float = 0.0
    crashes_in_a_row: int = 0
    crashes: int = 0
    own_crashes: int = 0
    """Crashes not caused by injection, resource exhaustion or ``ExternalError``."""
    restarts: int = 0
    crash: str = ""
    error: BaseException | None = None

    def begin(self) -> None:
        """Bind the child's address and reset its state for a new run.

        Raises ValueError if the address is taken.
        """
        assert not self.alive
        child = self.child
        self.port = self.runtime.open_port(child.address, child.mailbox_max, child.overflow)
        self.scope = None
        self.alive = True
        self.injected = self.revive = self.reported = False
        self.state = State.RUNNING
        self.error = None
        self.started_s = self.runtime.timers.now()

    async def run(self) -> None:
        """Run the child until it exits, and record any ``Exception`` instead of raising it."""
        assert self.port is not None
        try:
            # The port is already closed if the child was stopped before its task started.
            if not self.port.closed:
                await self.runtime.run_incarnation(self.port, self.child.run, self._set_scope)
        except Exception as error:
            self.error = error
        except BaseExceptionGroup as group:
            crash, base_exceptions = group.split(Exception)
            self.error = crash
            if base_exceptions is not None:
                raise base_exceptions from None
        finally:
            self._mark_stopped()

    def start_passivated(self, home: TaskGroup, exited: Callable[["ChildRecord"], None]) -> None:
        """Start a child that gives up its task while idle, in the task group ``home``.

        ``exited`` is called when the child exits, unless the whole task group was cancelled.
        """
        assert self.port is not None
        self.exited = exited
        self.scope = self.port.parking = passivated = PassivatedActor(home, self._on_passive_exit)
        actor = self.runtime.incarnate(self.port, passivated)
        passivated.begin(cast("Body", self.child.run(actor)))

    def _on_passive_exit(self, errors: tuple[Exception, ...], cancelled_by_parent: bool) -> None:
        """Clean up after a passivating child; report the exit unless its parent cancelled it."""
        if errors:
            self.error = ExceptionGroup("the actor crashed", errors)
        assert self.port is not None
        assert self.exited is not None
        try:
            self.runtime.close_port(self.port)
        finally:
            self._mark_stopped()
        if not cancelled_by_parent:
            self.exited(self)

    def _mark_stopped(self) -> None:
        self.alive = False
        self.scope = None
        if self.ended is not None:
            self.ended.set()
            self.ended = None

    def _set_scope(self, scope: anyio.CancelScope) -> None:
        self.scope = scope

    async def wait_stopped(self) -> None:
        """Wait until all of the child's tasks have finished."""
        if self.alive:
            if self.ended is None:
                self.ended = anyio.Event()
            await self.ended.wait()

    def end(self, state: State) -> None:
        """Disconnect and cancel the child, and move it to ``state``."""
        self.state = state
        try:
            self.disconnect()
        finally:
            self.cancel()

    def cancel(self) -> None:
        """Cancel the child's tasks, if it has started."""
        if self.scope is not None:
            self.scope.cancel()

    def disconnect(self) -> None:
        """Disconnect the child and cancel any pending restart, but leave its task running."""
        self.forget_restart()
        if self.port is not None:
            self.runtime.close_port(self.port)

    def forget_restart(self) -> None:
        """Cancel the pending restart timer, if any."""
        if self.timer is not None:
            self.timer.cancel()
            self.timer = None

    def report(self, window_s: float) -> None:
        """Count and log the child's crash.

        ``ExternalError`` and resource exhaustion are logged in one line, and repeated only if the
        error changes or the child ran for at least ``window_s``.
        """
        self.crashes += 1
        self.reported = True
        error = self.error if self.error is not None else InjectedCrash("injected")
        if isinstance(error, BaseExceptionGroup):
            error = unwrap_single(error)
        self.error = error
        previous_crash = self.crash
        self.crash = f"{type(error).__name__}: {error}"
        address = self.child.address
        exhausted_resource = shortage(error)
        if exhausted_resource:
            # The message of an allocation failure is empty or differs each time, so omit it.
            self.crash = f"this process has no more {exhausted_resource}"
        if exhausted_resource or isinstance(error, ExternalError):
            uptime_s = self.runtime.timers.now() - self.started_s
            if previous_crash != self.crash or uptime_s >= window_s:
                text = self.crash if exhausted_resource else error
                stuck_event = event_of(address, "actor-stuck", trouble=str(text))
                logger.error("%s cannot continue: %s", address, text, extra=stuck_event)
        elif self.injected:
            crash_event = event_of(address, "actor-crashed", error=self.crash)
            logger.warning("%s crashed: %s", address, self.crash, extra=crash_event)
        else:
            self.own_crashes += 1
            crash_event = event_of(address, "actor-crashed", error=self.crash)
            logger.error("%s crashed: %s", address, self.crash, exc_info=error, extra=crash_event)

    def statistics(self) -> ChildStatistics:
        """Return the child's statistics. The mailbox counters reset with each restart."""
        port = self.port
        mailbox = port.mailbox if port is not None else Mailbox(1, self.child.overflow)
        return ChildStatistics(
            address=self.child.address,
            state=self.state,
            restarts=self.restarts,
            crashes=self.crashes,
            crash=self.crash,
            mailbox=len(mailbox),
            mailbox_max=self.child.mailbox_max,
            accepted=mailbox.accepted,
            given_up=mailbox.given_up,
            malformed=port.malformed if port is not None else 0,
            open_calls=port.open_calls if port is not None else 0,
            open_requests=port.open_requests if port is not None else 0,
        )
