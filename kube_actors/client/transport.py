"""Client transport with retries and failover between API servers.

A request that was certainly not processed (unreachable, overloaded, 503) is retried on another
server. If the outcome is unknown, only reads are retried: repeating a write is the caller's
decision. All users of a transport prefer the same server until it fails.
"""

import copy
from collections.abc import Sequence
from functools import lru_cache

import anyio
import orjson

from kube_actors.actor import (
    Actor,
    ActorCrashed,
    ActorEnded,
    ActorError,
    Address,
    DeadlineExceeded,
    Metrics,
    Overloaded,
    Unreachable,
)
from kube_actors.api import StatusError, from_status
from kube_actors.client.backoff import Backoff
from kube_actors.client.errors import api_error
from kube_actors.client.failure_log import FailureLog, is_denial, with_missing_rule
from kube_actors.client.messages import ApiRefused, ApiRequest, ApiResponse
from kube_actors.client.servers import GONE_S, SILENT_S, ServerSelector
from kube_actors.client.warning_log import WarningLog

_NOT_RECEIVED = (Unreachable, Overloaded)
_UNKNOWN = (ActorCrashed, DeadlineExceeded)
_PROBE_S = 1.0
RETRIES_MAX = 10
"""How often client-go repeats a request after a Retry-After, or a read whose connection broke."""
USER_AGENT = "kube-actors"
"""The user agent of a user's client that has no name of its own."""
_REQUESTS = "rest_client_requests_total"
REQUEST_MEANINGS = {_REQUESTS: "Requests to API servers, by status code, method and host."}


def status_of(response: ApiResponse | ApiRefused) -> StatusError:
    """Convert a failed API response to the ``StatusError`` that its body describes."""
    try:
        body = orjson.loads(response.body)
    except orjson.JSONDecodeError:
        body = bytes(response.body).decode(errors="replace")
    return from_status(body, response.status)


class FailoverTransport:
    """Sends an actor's API requests as one user, failing over between the API servers.

    ``attempt_s`` is the timeout of one read attempt, ``write_s`` that of a write. ``retry_s`` is
    how long to retry when no server accepts the request. Requests are counted in ``metrics``, which
    must have this module's HELP texts (``REQUEST_MEANINGS``). The servers' warnings go to
    ``warnings``.
    """

    def __init__(
        self,
        actor: Actor,
        apiservers: Sequence[Address],
        user: str,
        groups: Sequence[str],
        *,
        attempt_s: float = 10.0,
        write_s: float = 30.0,
        retry_s: float = 5.0,
        metrics: Metrics | None = None,
    ) -> None:
        self.actor = actor
        self.user = user
        self.groups = tuple(groups)
        self.attempt_s = attempt_s
        self.write_s = write_s
        self.retry_s = retry_s
        self._metrics = metrics
        self.warnings: WarningLog | None = None
        self.has_fixed_user = False
        """True if credentials decide the user, whatever the requests name."""
        self.user_agent = ""
        """Sent with each request, which API faults then apply to. The components have none."""
        self.acting_user_agent = ""
        """The user agent that ``acting_as`` gives to its copy, if this transport has none."""
        self.failures: FailureLog | None = None
        """Where informers, elections and event recorders report what they keep retrying."""
        self.grants: tuple[tuple[str, str], ...] = ()
        """Sent with each request; see ``ApiRequest``."""
        self._servers = ServerSelector(apiservers, actor.address if actor else "")

    @property
    def apiservers(self) -> tuple[Address, ...]:
        """All API servers in the order given; ``ServerSelector`` decides the order of
        preference.
        """
        return tuple(self._servers.addresses)

    @property
    def apiserver(self) -> Address:
        """The API server that the next request tries first."""
        return self._servers.preferred(self.actor.clock.monotonic())

    def avoid(self, apiserver: Address, error: Exception | None = None) -> None:
        """Make later requests prefer a different API server.

        If ``error`` shows that this one timed out or is unreachable, it is also skipped for a
        while.
        """
        doubt_s = 0.0
        if isinstance(error, DeadlineExceeded):
            doubt_s = SILENT_S
        elif isinstance(error, Unreachable | ActorCrashed):
            doubt_s = GONE_S
        self._servers.avoid(apiserver, self.actor.clock.monotonic(), doubt_s)

    def with_timeouts(self, *, attempt_s: float, retry_s: float) -> "FailoverTransport":
        """Return a transport to the same servers with other timeouts, to fail fast."""
        transport = FailoverTransport(
            self.actor,
            self._servers.addresses,
            self.user,
            self.groups,
            attempt_s=attempt_s,
            write_s=attempt_s,
            retry_s=retry_s,
            metrics=self._metrics,
        )
        transport.warnings, transport.has_fixed_user = self.warnings, self.has_fixed_user
        transport.user_agent, transport.acting_user_agent = self.user_agent, self.acting_user_agent
        transport.failures, transport.grants = self.failures, self.grants
        return transport

    def acting_as(self, user: str, groups: Sequence[str]) -> "FailoverTransport":
        """Return a copy for another user; both share what they learn about server health."""
        if self.has_fixed_user:
            raise ValueError(
                f"this client acts as the user of its kubeconfig or its controller, and cannot act "
                f"as {user!r}: connect with a kubeconfig for that user"
            )
        transport = copy.copy(self)
        transport.user_agent = self.user_agent or self.acting_user_agent
        transport.user, transport.groups, transport.grants = user, tuple(groups), ()
        return transport

    def signed(self, request: ApiRequest) -> ApiRequest:
        """Fill in this transport's user, groups and user agent, unless the request has its own."""
        has_user = request.user and not self.has_fixed_user
        return ApiRequest(
            request.method,
            request.path,
            request.query,
            request.content_type,
            request.body,
            request.user if has_user else self.user,
            request.groups if has_user else self.groups,
            request.accept,
            request.headers,
            request.user_agent or self.user_agent,
            self.grants,
        )

    async def request(self, request: ApiRequest) -> ApiResponse:
        """Send an API request and return the response, trying other servers if necessary.

        A 503, or a 429 caused by overload, is retried and returned only as a last resort. Raises
        ``NoResponse`` if no server is reachable within ``retry_s``, or if a write's outcome is
        unknown.
        """
        request = self.signed(request)
        clock = self.actor.clock
        backoff: Backoff | None = None
        give_up_s = clock.monotonic() + self.retry_s
        while True:
            refusal: ApiResponse | None = None
            failure: ActorError | None = None
            for apiserver in self._servers.order(clock.monotonic()):
                if refusal is not None and not await self._answers(apiserver, request):
                    continue
                try:
                    answer = await self._attempt(apiserver, request)
                except ApiRefused as injected:
                    # Another server would hide the fault, which an HTTP client does see.
                    self._count(apiserver, request, str(injected.status))
                    return ApiResponse(injected.status, injected.body)
                if isinstance(answer, ActorError):
                    failure = answer
                elif _asks_elsewhere(answer):
                    refusal = answer
                else:
                    return answer
            backoff = backoff or Backoff(self.actor.random)
            delay_s = backoff.next_s()
            hopeless = refusal is not None and not status_of(refusal).retry_after_s
            if hopeless or clock.monotonic() + delay_s >= give_up_s:
                break
            await anyio.sleep(delay_s)
        if refusal is not None:
            return refusal
        assert failure is not None
        raise api_error(failure) from None

    async def _attempt(self, apiserver: Address, request: ApiRequest) -> ActorError | ApiResponse:
        reads = request.method == "GET"
        try:
            response: ApiResponse = await self.actor.call(
                apiserver, request, timeout_s=self.attempt_s if reads else self.write_s
            )
        except ActorEnded:
            # Our own actor has ended, so no retry can help.
            raise
        except (*_NOT_RECEIVED, *_UNKNOWN) as error:
            self._count(apiserver, request, "<error>")
            self.avoid(apiserver, error)
            if isinstance(error, _UNKNOWN) and not reads:
                raise api_error(error) from None
            return error
        self._count(apiserver, request, str(response.status))
        if response.warnings and self.warnings:
            self.warnings.add(request, response.warnings)
        if response.status == 403 and self.grants:
            self._log_denial(status_of(response).message)
        if _asks_elsewhere(response):
            self.avoid(apiserver)
        return response

    def _log_denial(self, message: str) -> None:
        """Log what a controller's role denies, even if the controller catches the error."""
        if self.warnings and is_denial(message):
            self.warnings.say("a request was denied", with_missing_rule(message))

    def _count(self, apiserver: Address, request: ApiRequest, code: str) -> None:
        if self._metrics is not None:
            self._metrics.count(_REQUESTS, _labels(code, apiserver, request.method))

    async def _answers(self, apiserver: Address, request: ApiRequest) -> bool:
        """Check that a server is alive before sending it a write that another one rejected.

        A write to a silent server would turn a clear rejection into an unknown outcome.
        """
        if request.method == "GET":
            return True
        probe = self.signed(ApiRequest("GET", "/livez"))
        try:
            await self.actor.call(apiserver, probe, timeout_s=min(_PROBE_S, self.attempt_s))
        except (*_NOT_RECEIVED, *_UNKNOWN) as error:
            self.avoid(apiserver, error)
            return False
        return True


@lru_cache(maxsize=256)
def _labels(code: str, apiserver: Address, method: str) -> tuple[tuple[str, str], ...]:
    """Name a series; thousands of nodes count the same few."""
    return (("code", code), ("host", str(apiserver)), ("method", method))


def _asks_elsewhere(response: ApiResponse) -> bool:
    """Check whether to retry on another server. An eviction's 429 is not retried."""
    if response.status == 429:
        return status_of(response).retry_after_s > 0
    return response.status == 503
