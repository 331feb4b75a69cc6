"""Finds out, before the faults, how each Service answers, and sends it the load's visits."""

from collections.abc import Callable, Mapping
from functools import partial
from typing import Final

import anyio

from kube_actors.api import Object
from kube_actors.chaos.plan import REQUEST_S, Page, Visit, declared_scheme, pages_of
from kube_actors.chaos.record import TIMED_OUT
from kube_actors.chaos.run.dialer import REAL, Backend, Dialer
from kube_actors.chaos.run.http_get import get

_FIRST_RESPONSE_S: Final = 10.0
"""A program may load much of its code for its first request."""
_WARM_UP_S: Final = 60.0
"""A ready pod may still wait for its database. An error counts as usual only after this long."""
_PERIOD_S: Final = 2.0
_BAD_REQUEST, _NOT_IMPLEMENTED = 400, 501


class Visitor:
    """Gets pages from the pods of the Service ``name``."""

    def __init__(self, dialer: Dialer, name: str) -> None:
        self._dialer, self._host = dialer, name.rpartition("/")[2]

    async def visit(self, backend: Backend, visit: Visit, is_stopping: Callable[[], bool]) -> str:
        """Get each page in turn, and return why the first of them failed, or ""."""
        for page in visit.pages:
            reason, status = await self._get(backend, page, visit.uses_tls, page.accepts)
            # A pod that is being deleted may fail its probes on purpose while it still serves.
            if reason and (page is visit.pages[0] or not is_stopping()):
                return f"{reason} for {page.path}" if status and page.path != "/" else reason
        return ""

    async def explore(self, pods: Mapping[Backend, Object], host: str, patience_s: float) -> Visit:
        """Return the visit that the healthy pods answer. Only real pods get HTTP requests.

        ``host`` is the Service's public name, or "".
        """
        backends = [
            backend
            for backend in pods
            if backend.kind == REAL and backend.port
            if not await self._dialer.send(backend, None, "")
        ]
        if not backends:
            return Visit()
        pod, port = pods[backends[0]], backends[0].port
        scheme = declared_scheme(pod, port)
        if scheme is None:
            scheme = await self._find_scheme(backends[0])
        if not scheme:
            return Visit()
        uses_tls = scheme == "HTTPS"
        deadline = anyio.current_time() + min(_WARM_UP_S, patience_s)
        pages = [
            await self._calibrate(page, backends, uses_tls, deadline)
            for page in pages_of(pod, port, host)
        ]
        return Visit(tuple(filter(None, pages)), uses_tls)

    async def _find_scheme(self, backend: Backend) -> str:
        """Try plain HTTP and then TLS. Returns "HTTP", "HTTPS", or "" for another protocol."""
        reason, plain = await self._get(backend, Page("/"), False, timeout_s=_FIRST_RESPONSE_S)
        # An HTTPS server closes a plain connection at once, or explains itself with this status.
        may_use_tls = plain == _BAD_REQUEST or not (plain or reason == TIMED_OUT)
        if may_use_tls and (await self._get(backend, Page("/"), True))[1]:
            return "HTTPS"
        return "HTTP" if plain else ""

    async def _calibrate(
        self, page: Page, backends: list[Backend], uses_tls: bool, deadline: float
    ) -> Page | None:
        """Return the page with the statuses that persist; None if some pod never answers."""
        while True:
            responses = [await self._get(backend, page, uses_tls) for backend in backends]
            statuses = frozenset(status for _, status in responses)
            errors = {status for status in statuses if not page.accepts(status)}
            has_answered = not any(reason for reason, _ in responses)
            if (has_answered and errors <= {_NOT_IMPLEMENTED}) or anyio.current_time() >= deadline:
                return page._replace(usual_statuses=statuses) if has_answered else None
            await anyio.sleep(_PERIOD_S)

    async def _get(
        self,
        backend: Backend,
        page: Page,
        uses_tls: bool,
        accepts: Callable[[int], bool] = lambda status: True,
        timeout_s: float = REQUEST_S,
    ) -> tuple[str, int]:
        """Return why a request failed, or "", and the response's status, or 0."""
        statuses = [0]

        def note(status: int) -> bool:
            statuses.append(status)
            return accepts(status)

        talk = partial(get, host=self._host, page=page, accepts=note, uses_tls=uses_tls)
        return await self._dialer.send(backend, None, "", talk, timeout_s), statuses[-1]
