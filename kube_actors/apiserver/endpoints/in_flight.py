"""In-flight limits of one HTTP listener: request bytes, concurrency and response bytes.

A body is read and counted only after authentication and authorization. Once it is complete, the
request queues for seats (API Priority and Fairness). A long-running request, such as a watch, holds
no seat but is counted against its own limit. The excess gets a 429 that asks the client to retry.
"""

from collections.abc import Mapping

from kube_actors.api import errors
from kube_actors.api.defaults import EXEMPT
from kube_actors.apiserver.asgi_types import Receive
from kube_actors.apiserver.endpoints.fair_shares import FairShareLimiter
from kube_actors.apiserver.endpoints.loop_budget import FlowPacer
from kube_actors.apiserver.endpoints.priority_and_fairness import FlowController
from kube_actors.apiserver.flow_control.queues import QueueTicket
from kube_actors.apiserver.request import ANONYMOUS, Request, User
from kube_actors.apiserver.server import Server
from kube_actors.apiserver.target import Target

_FULL = "the server holds too many bytes of requests, please try again later"
_LASTING = "the server has too many watches and other long requests open, please try again later"
_STALLED = "the server holds too many bytes of responses, please try again later"


class InFlightLimiter:
    """The limits that all requests of one HTTP listener share.

    They cover concurrency (API Priority and Fairness), the bytes of request and response bodies,
    and the number of long-running requests.
    """

    def __init__(self, server: Server) -> None:
        self.config = config = server.config
        self.flow_control = FlowController(server)
        self.pacer = FlowPacer()
        self.bodies = FairShareLimiter(config.bodies_bytes_max)
        self.answers = FairShareLimiter(config.answers_bytes_max)
        self.long_running = FairShareLimiter(config.long_running_max)


class InFlightRequest:
    """Tracks what one HTTP request holds of the server's limits: seats, body and response bytes.

    Call ``leave`` at the end to release it all.
    """

    __slots__ = (
        "_answer",
        "_body",
        "_flow",
        "_lasts",
        "_length",
        "_limiter",
        "_method",
        "_receive",
        "_turn",
        "headers",
        "who",
    )

    def __init__(
        self,
        limiter: InFlightLimiter,
        method: str,
        headers: Mapping[bytes, bytes],
        receive: Receive,
    ) -> None:
        self._limiter = limiter
        self._method = method
        # Keep only this header, since a watch holds this object for a long time.
        self._length = headers.get(b"content-length", b"")
        self._receive = receive
        self.who = ""
        self._turn: QueueTicket | None = None
        self._flow = ""
        self._body = 0
        self._answer = 0
        self._lasts = False
        # Headers added to every response to this request.
        self.headers: tuple[tuple[bytes, bytes], ...] = ()

    async def read_body(self, request: Request, user: User, target: Target) -> Request:
        """Read the request's body, then wait until API Priority and Fairness lets it run.

        Raises ``StatusError`` 400, 413 or 429.
        """
        limiter = self._limiter
        self.who = user.name
        flow = limiter.flow_control.flow(user, target)
        self.headers = flow.headers
        if target.is_long_running:
            self._lasts = limiter.long_running.take(self.who, owed=flow.level == EXEMPT)
            if not self._lasts:
                raise errors.too_many_requests(_LASTING)
        if self._method not in ("GET", "HEAD"):
            limit = limiter.config.body_bytes_max
            if user.name == ANONYMOUS.name:
                limit = min(limit, limiter.config.anonymous_body_bytes_max)
            request.body = await self._read(limit)
            # Classify again: the priority level may have been deleted meanwhile.
            flow = limiter.flow_control.flow(user, target)
        self._turn = await limiter.flow_control.enter(flow, target)
        await limiter.pacer.begin(flow.key, exempt=flow.level == EXEMPT)
        self._flow = flow.key
        return request

    async def _read(self, limit: int) -> bytes:
        """Return the whole body; raises ``StatusError`` 400, 413 or 429."""
        if self._length.isdigit() and int(self._length) > limit:
            raise errors.too_large(f"limit is {limit}")
        bodies, chunks = self._limiter.bodies, []
        while True:
            message = await self._receive()
            if message["type"] == "http.disconnect":
                raise errors.bad_request("the request body is incomplete")
            chunk = message.get("body", b"")
            size = len(chunk)
            if self._body + size > limit:
                raise errors.too_large(f"limit is {limit}")
            if not bodies.take(self.who, size):
                raise errors.too_many_requests(_FULL)
            self._body += size
            chunks.append(chunk)
            if not message.get("more_body", False):
                return chunks[0] if len(chunks) == 1 else b"".join(chunks)

    def answered(self, *, unfinished: bool = False) -> None:
        """Release the request's body bytes and concurrency seats, once its response is built.

        Pass ``unfinished`` for a response that is generated while it is sent. That work still uses
        the event loop, so it counts against its flow's share of the loop until ``leave``.
        """
        if self._turn is not None:
            self._limiter.flow_control.leave(self._turn)
            self._turn = None
        if self._flow and not unfinished:
            self._limiter.pacer.end(self._flow)
            self._flow = ""
        if self._body:
            self._limiter.bodies.give_back(self.who, self._body)
            self._body = 0

    def hold(self, size: int) -> None:
        """Count a response of ``size`` bytes against the server's memory limit, until ``leave``.

        Raises ``StatusError`` 429 if the limit is reached. The response to a write is never
        rejected, because the write has happened.
        """
        owed = self._method not in ("GET", "HEAD")
        if not self._limiter.answers.take(self.who, size, owed=owed):
            raise errors.too_many_requests(_STALLED)
        self._answer = size

    def leave(self) -> None:
        """Release all remaining reservations."""
        self.answered()
        if self._lasts:
            self._limiter.long_running.give_back(self.who)
            self._lasts = False
        if self._answer:
            self._limiter.answers.give_back(self.who, self._answer)
            self._answer = 0
