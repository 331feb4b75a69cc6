"""Fetches HTTP pages for the load generator, after learning each Service's usual responses."""

from collections.abc import Awaitable, Callable, Mapping, Sequence
from functools import partial
from typing import Final, NamedTuple

import anyio

from kube_actors.api import Object
from kube_actors.chaos.plan import (
    REQUEST_S,
    Page,
    Probe,
    Visit,
    declared_scheme,
    pages_of,
    probe_pages,
    redirected_path,
)
from kube_actors.chaos.record import TIMED_OUT
from kube_actors.chaos.run.dialer import PROGRAM, REAL, Backend, Dialer
from kube_actors.chaos.run.exchange import Exchange

WARM_UP_S: Final = 60.0
"""How long a page must return an error, before any fault, for that to count as its usual answer.

A pod that is ready may still be waiting for its database.
"""
_FIRST_RESPONSE_S: Final = 10.0
"""The timeout of the first request, for which a program may have to load much of its code."""
_PERIOD_S: Final = 2.0
_REDIRECTS: Final = (301, 302, 303, 307, 308)
_REDIRECTS_MAX: Final = 5
_LOOP: Final = "were redirected in a loop"
_BAD_REQUEST, _NOT_IMPLEMENTED = 400, 501


class Answer(NamedTuple):
    """The result of fetching a page: the failure reason or "", and the final status and path.

    ``status`` is 0 if no response came.
    """

    reason: str
    status: int
    path: str


class Visitor:
    """Fetches HTTP pages from the pods of the Service ``name``, for the load generator.

    A request that names no pod (``backend``) goes to ``address``, the Service's IP address and
    port.
    """

    def __init__(self, dialer: Dialer, name: str, address: tuple[str, int] | None = None) -> None:
        self._dialer, self._name, self._address = dialer, name, address

    async def visit(
        self,
        backend: Backend | None,
        visit: Visit,
        is_harmless: Callable[[Page, Answer], Awaitable[bool]],
        succeeded: Callable[[Page, Answer], None],
    ) -> str:
        """Fetch the pages of ``visit`` in order; return the error of the first that fails, or "".

        ``is_harmless`` may excuse the failure of any page but the first. ``succeeded`` is called
        with each successful response.
        """
        for page in visit.pages:
            answer = await self.get(backend, page, visit.uses_tls)
            if not answer.reason:
                succeeded(page, answer)
            elif page is visit.pages[0] or not await is_harmless(page, answer):
                named = page.path if page.must_succeed else "/"
                is_elsewhere = answer.status and answer.path != named
                return f"{answer.reason} for {answer.path}" if is_elsewhere else answer.reason
        return ""

    async def explore(
        self, pods: Mapping[Backend, Object], host: str, paths: Sequence[str], patience_s: float
    ) -> Visit:
        """Find the pages that the healthy pods answer. Only real pods get HTTP requests.

        ``host`` is the Service's public name, or "", and ``paths`` are its public paths.
        """
        backends = [
            backend
            for backend in pods
            if backend.kind == REAL and backend.port
            if not await self._dialer.send(backend)
        ]
        if not backends:
            return Visit()
        pod, port = pods[backends[0]], backends[0].port
        scheme = declared_scheme(pod, port)
        if scheme is None:
            scheme = await self._find_scheme(backends[0], Page("/"))
        if not scheme:
            return Visit()
        uses_tls = scheme == "HTTPS"
        deadline = anyio.current_time() + min(WARM_UP_S, patience_s)
        pages = {
            page.path: await self._calibrate(page, backends, uses_tls, deadline)
            for page in pages_of(pod, port, host, paths)
        }
        unanswered = tuple(path for path, page in pages.items() if page is None)
        return Visit(tuple(filter(None, pages.values())), uses_tls, unanswered)

    async def try_probe(
        self,
        probe: Probe,
        pods: Mapping[Backend | None, Object | None],
        host: str,
        *,
        is_warm: bool,
    ) -> tuple[Visit, list[str]]:
        """Send a ``--probe`` request to each pod; return the request used, and each error or "".

        With ``is_warm``, a failing request is also tried in simpler forms, such as without
        following redirects.
        """
        backend, pod = next(iter(pods.items()))
        port = backend.port if backend else probe.port
        pages = probe_pages(probe.path, pod, port, host)
        scheme = declared_scheme(pod, port) if pod else None
        # On virtual time, a further request would change the run.
        if scheme is None and not (backend and backend.kind == PROGRAM):
            scheme = await self._find_scheme(backend, pages[0])
        uses_tls, attempts = scheme == "HTTPS", []
        for page in pages if is_warm else pages[:1]:
            answers = [await self.get(each, page, uses_tls) for each in pods]
            reasons = [answer.reason for answer in answers]
            usual = _with_usual(page, [answer for answer in answers if not answer.reason])
            attempts.append((Visit((usual,), uses_tls), reasons))
            if not any(reasons):
                return attempts[-1]
        return attempts[0]

    async def _find_scheme(self, backend: Backend | None, page: Page) -> str:
        """Try plain HTTP and then TLS. Returns "HTTP", "HTTPS", or "" for another protocol."""
        page = page._replace(is_shallow=True)
        reason, plain, _ = await self.get(backend, page, False, timeout_s=_FIRST_RESPONSE_S)
        # An HTTPS server closes a plain connection at once, or explains itself with this status.
        may_use_tls = plain == _BAD_REQUEST or not (plain or reason == TIMED_OUT)
        if may_use_tls and (await self.get(backend, page, True)).status:
            return "HTTPS"
        return "HTTP" if plain else ""

    async def _calibrate(
        self, page: Page, backends: Sequence[Backend], uses_tls: bool, deadline: float
    ) -> Page | None:
        """Learn which statuses a page returns before the faults; None if some pod never answers."""
        while True:
            tolerant = page._replace(usual_statuses=frozenset(range(1000)))
            answers = [await self.get(backend, tolerant, uses_tls) for backend in backends]
            errors = {answer.status for answer in answers if not page.accepts(answer.status)}
            has_answered = not any(answer.reason for answer in answers)
            is_late = anyio.current_time() >= deadline
            if has_answered and (is_late or errors <= {_NOT_IMPLEMENTED}):
                return _with_usual(page, answers)
            if not is_late:
                await anyio.sleep(_PERIOD_S)
            elif page.is_shallow:
                return None
            else:
                page = page._replace(is_shallow=True)

    async def get(
        self, backend: Backend | None, page: Page, uses_tls: bool, timeout_s: float = REQUEST_S
    ) -> Answer:
        """Get a page, and follow its redirects within the site, all on the same backend."""
        destination = backend or self._address
        assert destination is not None
        port = destination.port if isinstance(destination, Backend) else destination[1]
        host, paths = self._name.rpartition("/")[2], [page.path]
        while True:
            request = Exchange("GET", page.path, _headers(page, host))
            talk = partial(
                request.check,
                accepts=page.accepts,
                is_shallow=page.is_shallow,
                tls_host=host if uses_tls else None,
            )
            reason = await self._dialer.send(destination, talk, timeout_s)
            path = None
            if request.status in _REDIRECTS and not (reason or page.is_shallow):
                path = redirected_path(page, request.location, self._name, port)
            # A site behind a TLS-terminating proxy redirects each plain request to its HTTPS
            # address.
            wants_tls = not uses_tls and request.location.lower().startswith("https:")
            if path in paths and not wants_tls:
                return Answer(_LOOP, request.status, paths[0])
            if path is None or path in paths or len(paths) > _REDIRECTS_MAX:
                return Answer(reason, request.status, page.path)
            paths.append(path)
            page = page._replace(path=path, must_succeed=False)


def _headers(page: Page, host: str) -> list[tuple[str, str]]:
    """Return the request headers for ``page``, whose own ``Host`` header overrides ``host``."""
    headers = {"host": ("Host", host)} | {pair[0].lower(): pair for pair in page.headers}
    headers["connection"] = ("Connection", "close")
    return list(headers.values())


def _with_usual(page: Page, answers: Sequence[Answer]) -> Page:
    statuses = frozenset(answer.status for answer in answers)
    path = answers[0].path.partition("?")[0] if answers else ""
    return page._replace(usual_statuses=statuses, usual_path=path)
