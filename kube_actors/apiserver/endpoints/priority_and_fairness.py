"""API Priority and Fairness filter: queues HTTP requests by FlowSchema and priority level.

The configuration is reloaded when it changes. A request takes its seats once its body is complete
and releases them when its response is built. So a slow client delays no one, and a watch holds no
seat after it starts.
"""

import anyio

from kube_actors.actor.loop import loop_time
from kube_actors.api import errors
from kube_actors.apiserver.flow_control.configuration import GROUP, FlowControlConfig, configured
from kube_actors.apiserver.flow_control.queues import QueueTicket
from kube_actors.apiserver.flow_control.schemas import Flow
from kube_actors.apiserver.flow_control.seats import Seats
from kube_actors.apiserver.request import User
from kube_actors.apiserver.server import Server
from kube_actors.apiserver.target import Target

WAIT_S = 15.0
"""The queue wait limit: a quarter of the 60 s request timeout, as in kube-apiserver."""
_OBJECTS_PER_SEAT = 100
_BUSY = "the server has too many requests in flight, please try again later"


class FlowController:
    """Classifies and queues HTTP requests (API Priority and Fairness). One per listener."""

    def __init__(self, server: Server) -> None:
        self._server = server
        self._levels = server.cache.resource(GROUP, "prioritylevelconfigurations")
        self._schemas = server.cache.resource(GROUP, "flowschemas")
        self._seats = Seats(loop_time)
        self._versions = (-1, -1)
        self._configured: FlowControlConfig | None = None
        self._dispatched: dict[tuple[str, str], int] = {}
        server.metrics.before["seats"] = self._collect

    def flow(self, user: User, target: Target) -> Flow:
        """Classify a request by the FlowSchemas, and return its flow and priority level."""
        versions = (self._levels.version, self._schemas.version)
        if self._configured is None or versions != self._versions:
            self._configured, self._versions = self._configure(), versions
        return self._configured.flow(user, target)

    def _configure(self) -> FlowControlConfig:
        found = configured(
            [entry.decode() for entry in self._levels.entries()],
            [entry.decode() for entry in self._schemas.entries()],
            self._server.config.seats,
        )
        self._seats.configure(found.limits)
        for name, limits in found.limits.items():
            labels = (("priority_level", name),)
            metric = "apiserver_flowcontrol_nominal_limit_seats"
            self._server.metrics.gauge(metric, limits.nominal, labels)
        return found

    async def enter(self, flow: Flow, target: Target) -> QueueTicket:
        """Wait until the request's priority level has free seats for it, and take them.

        Pass the returned ticket to ``leave``. Raises ``StatusError`` 429 if the queue is full or
        the wait times out.
        """
        turn = self._seats.enter(flow, self._width(target))
        if turn is None:
            raise self._refused(flow, "queue-full")
        if not turn.seated:
            called = anyio.Event()
            turn.called = called.set
            try:
                with anyio.move_on_after(WAIT_S):
                    await called.wait()
            except BaseException:
                self.leave(turn)
                raise
            if not turn.seated:
                self.leave(turn)
                raise self._refused(flow, "time-out")
        schema_and_level = (flow.schema, flow.level)
        self._dispatched[schema_and_level] = self._dispatched.get(schema_and_level, 0) + 1
        return turn

    def _collect(self) -> None:
        """Update the flow control metrics."""
        metrics = self._server.metrics
        for (schema, level), total in self._dispatched.items():
            labels = (("flow_schema", schema), ("priority_level", level))
            metrics.counted("apiserver_flowcontrol_dispatched_requests_total", total, labels)
        for name in self._seats.levels:
            seated, waiting = self._seats.held(name)
            of_level = (("priority_level", name),)
            metrics.gauge("apiserver_flowcontrol_current_executing_seats", seated, of_level)
            metrics.gauge("apiserver_flowcontrol_current_inqueue_requests", waiting, of_level)

    def leave(self, turn: QueueTicket) -> None:
        """Release the concurrency seats that a request took with ``enter``."""
        self._seats.leave(turn)

    def _width(self, target: Target) -> int:
        """Return a request's seat count: one, or for a list one per hundred cached objects."""
        if target.verb != "list" or target.kind is None:
            return 1
        return max(1, -(-len(self._server.cached(target.kind)) // _OBJECTS_PER_SEAT))

    def _refused(self, flow: Flow, reason: str) -> errors.StatusError:
        labels = (
            ("flow_schema", flow.schema),
            ("priority_level", flow.level),
            ("reason", reason),
        )
        self._server.metrics.count("apiserver_flowcontrol_rejected_requests_total", labels)
        return errors.too_many_requests(_BUSY)
