"""Fetches HTTP pages for the load generator, after learning each Service's usual responses."""

import math
import re
from collections.abc import Awaitable, Callable, Mapping, Sequence
from functools import partial
from typing import Final, NamedTuple

import anyio

from kube_actors.api import Object, with_port
from kube_actors.chaos.plan import (
    REQUEST_S,
    Page,
    Probe,
    Visit,
    declared_scheme,
    grpc_check,
    pages_of,
    probe_pages,
    redirected_path,
    request_headers,
    why_unusable,
)
from kube_actors.chaos.plan.visits import path_with_server_errors
from kube_actors.chaos.record import TIMED_OUT
from kube_actors.chaos.run.dialer import PROGRAM, REAL, Backend, Dialer
from kube_actors.chaos.run.exchange import INCOMPLETE, Exchange

WARM_UP_S: Final = 60.0
"""How long a page must return an error, before any fault, for that to count as its usual answer.

A pod that is ready may still be waiting for its database.
"""
_FIRST_RESPONSE_S: Final = 10.0
"""The timeout of the first request, for which a program may have to load much of its code."""
_PERIOD_S: Final = 2.0
_SLOWDOWN: Final = 2
"""A page times out once it takes this many times as long as before the faults."""
_SAMPLES: Final = 3
_HOST_NAME: Final = re.compile(r"([\w-]{1,63}(?:\.[\w-]{1,63})*)\.?(?::\d*)?", re.ASCII)
_REDIRECTS: Final = (301, 302, 303, 307, 308)
_REDIRECTS_MAX: Final = 5
_LOOP: Final = "were redirected in a loop"
_NOT_SERVING: Final = "failed the gRPC health check"
_OK, _BAD_REQUEST, _NOT_IMPLEMENTED, _UNAVAILABLE = 200, 400, 501, 503


class Answer(NamedTuple):
    """The result of fetching a page: the failure reason or "", and the final status and path.

    ``status`` is 0 if no response came.
    """

    reason: str
    status: int
    path: str
    is_empty: bool = False
    wants_other_request: bool = False


class Visitor:
    """Fetches HTTP pages from the pods of the Service ``name``, for the load generator.

    A request that names no pod (``backend``) goes to ``address``, the Service's IP address and
    port.
    """

    def __init__(self, dialer: Dialer, name: str, address: tuple[str, int] = ("", 0)) -> None:
        self._dialer, self._name, self._address = dialer, name, address

    async def visit(
        self,
        backend: Backend | None,
        visit: Visit,
        is_harmless: Callable[[Page, Answer], Awaitable[bool]],
        succeeded: Callable[[Page, Answer], None],
    ) -> str:
        """Fetch the pages of ``visit`` in order; return the error of the first that fails, or "".

        ``is_harmless`` may excuse the failure of any HTTP page but the first. ``succeeded`` is
        called with each successful response.
        """
        for page in visit.pages:
            answer = await self.get(backend, page, visit.uses_tls)
            is_declined = page.grpc_service is not None and answer.status
            if not answer.reason:
                succeeded(page, answer)
            elif (page is visit.pages[0] and not is_declined) or not await is_harmless(
                page, answer
            ):
                named = page.path if page.must_succeed or is_declined else "/"
                is_elsewhere = answer.status and answer.path != named
                return f"{answer.reason} for {answer.path}" if is_elsewhere else answer.reason
        return ""

    async def explore(
        self, pods: Mapping[Backend, Object], host: str, paths: Sequence[str], patience_s: float
    ) -> Visit:
        """Find the HTTP pages that healthy pods serve; the load fetches them only from real pods.

        A program on virtual time is visited only here, and only if its probes speak HTTP, since
        steady requests would make each run many times slower.

        ``host`` is the Service's public name, or "", and ``paths`` are its public paths.
        """
        backends = [
            backend
            for backend in pods
            if backend.port
            if backend.kind == REAL or declared_scheme(pods[backend], backend.port)
            if not await self._dialer.send(backend)
        ]
        if not backends:
            return Visit()
        pod, port = pods[backends[0]], backends[0].port
        scheme = declared_scheme(pod, port)
        wanted = pages_of(pod, port, host, paths)
        if scheme is None and (check := grpc_check(pod, port)):
            scheme, wanted = "HTTP", [check]
        if scheme is None:
            scheme = await self._find_scheme(backends[0], wanted[0])
        if not scheme:
            return Visit()
        uses_tls = scheme == "HTTPS"
        deadline = anyio.current_time() + min(WARM_UP_S, patience_s)
        pages, failures = list[Page](), dict[str, str]()
        for first in wanted:
            page, failure = await self._calibrate(first, backends, uses_tls, deadline)
            is_rejected = page is None or _BAD_REQUEST in page.usual_statuses
            if is_rejected and not (first.headers or first.is_probe):
                # The site's public name is unknown, and the site may reject the Service's name.
                other = first._replace(is_probe=True)
                found, problem = await self._calibrate(other, backends, uses_tls, deadline)
                if found and not problem and _BAD_REQUEST not in found.usual_statuses:
                    page, failure = found, ""
            pages += [page] if page else []
            failures |= {first.path: failure} if failure else {}
        answered = {page.path for page in pages}
        unanswered = tuple(page.path for page in wanted if page.path not in answered)
        failure = why_unusable(pages, failures, paths)
        error_path = path_with_server_errors(pages, paths)
        if backends[0].kind == PROGRAM:
            return Visit(failure=failure, error_path=error_path)
        return Visit(tuple(pages), uses_tls, unanswered, failure, error_path)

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
            usual, answers = await self._measure(page, list(pods), uses_tls)
            reasons = [answer.reason for answer in answers]
            attempts.append((Visit((usual,), uses_tls), reasons))
            if not any(reasons):
                return attempts[-1]
        return attempts[0]

    async def _find_scheme(self, backend: Backend | None, page: Page) -> str:
        """Try plain HTTP and then TLS. Returns "HTTP", "HTTPS", or "" for another protocol."""
        page = page._replace(is_shallow=True, timeout_s=_FIRST_RESPONSE_S)
        reason, plain, *_ = await self.get(backend, page, False)
        # An HTTPS server closes a plain connection at once, or explains itself with this status.
        may_use_tls = plain == _BAD_REQUEST or not (plain or reason == TIMED_OUT)
        if may_use_tls and (await self.get(backend, page, True)).status:
            return "HTTPS"
        return "HTTP" if plain else ""

    async def _calibrate(
        self, page: Page, backends: Sequence[Backend], uses_tls: bool, deadline: float
    ) -> tuple[Page | None, str]:
        """Learn how a page is answered before the faults; None if some pod never answers.

        Also returns the error, if no pod gave a response that a visitor could use.
        """
        failure = ""
        while True:
            tolerant = page._replace(usual_statuses=frozenset(range(1000)))
            usual, answers = await self._measure(tolerant, backends, uses_tls)
            errors = {answer.status for answer in answers if not page.accepts(answer.status)}
            reasons = [answer.reason for answer in answers]
            is_late = anyio.current_time() >= deadline
            if not any(reasons) and (is_late or errors <= {_NOT_IMPLEMENTED}):
                return usual, failure
            if not is_late:
                await anyio.sleep(_PERIOD_S)
            elif page.is_shallow:
                return None, reasons[0] if all(reasons) else ""
            else:
                # A body that times out may be a stream, so that is no proof of a broken page.
                failure = reasons[0] if set(reasons) <= {_LOOP, INCOMPLETE} else ""
                page = page._replace(is_shallow=True)

    async def _measure(
        self, page: Page, backends: Sequence[Backend | None], uses_tls: bool
    ) -> tuple[Page, list[Answer]]:
        """Get a page from each pod. Returns the answers, and the page with what they show."""
        patient = page._replace(timeout_s=max(page.timeout_s, _FIRST_RESPONSE_S))

        async def timed(backend: Backend | None) -> tuple[Answer, float]:
            began_s = anyio.current_time()
            answer = await self.get(backend, patient, uses_tls)
            return answer, 0 if answer.reason else anyio.current_time() - began_s

        answers, timeout_s = [], 0
        for backend in backends:
            answer, latency_s = await timed(backend)
            answers.append(answer)
            # Only the first response may be slow, so it does not set the timeout.
            for _ in range(_SAMPLES if _SLOWDOWN * latency_s > REQUEST_S else 0):
                timeout_s = max(timeout_s, math.ceil(_SLOWDOWN * (await timed(backend))[1]))
        good = [answer for answer in answers if not answer.reason]
        usual = page._replace(
            usual_statuses=frozenset(answer.status for answer in good),
            usual_path=good[0].path.partition("?")[0] if good else "",
            has_body=not (page.is_shallow or any(answer.is_empty for answer in good)),
            wants_other_request=any(answer.wants_other_request for answer in good),
            timeout_s=max(timeout_s, page.timeout_s),
            is_slow=timeout_s > REQUEST_S,
        )
        return usual, answers

    async def get(self, backend: Backend | None, page: Page, uses_tls: bool) -> Answer:
        """Get a page, and follow its redirects within the site, all on the same backend."""
        if backend and page.grpc_service is not None:
            return await self._check_health(backend, page)
        ip, port = (backend.ip, backend.port) if backend else self._address
        service, paths, has_cookie = self._name.rpartition("/")[2], [page.path], False
        knows_host = any(name.lower() == "host" for name, _ in page.headers)
        page = page._replace(headers=request_headers(page, service, with_port(ip, port)))
        host = _HOST_NAME.fullmatch(page.headers[0][1])
        while True:
            request = Exchange("GET", page.path, page.headers)
            talk = partial(
                request.check,
                accepts=page.accepts,
                is_shallow=page.is_shallow,
                tls_host=(host[1] if host else service) if uses_tls else None,
            )
            reason = await self._dialer.send(backend or self._address, talk, page.timeout_s)
            path, has_cookie = None, has_cookie or request.sets_cookie
            if request.status in _REDIRECTS and not (reason or page.is_shallow):
                path = redirected_path(page, request.location, self._name, port)
            # A site behind a TLS-terminating proxy redirects each plain request to its HTTPS
            # address.
            wants_tls = not uses_tls and request.location.lower().startswith("https:")
            if path in paths and not wants_tls:
                # A browser would return the cookie, which may end the loop.
                reason = f"{_LOOP} that sets a cookie" if has_cookie else _LOOP
                return Answer(reason, request.status, paths[0])
            if path is None or path in paths or len(paths) > _REDIRECTS_MAX:
                is_page = knows_host and "html" in request.media_type
                wants_other = bool(request.media_type) and not is_page
                return Answer(reason, request.status, page.path, request.is_empty, wants_other)
            paths.append(path)
            page = page._replace(path=path, must_succeed=False)

    async def _check_health(self, backend: Backend, page: Page) -> Answer:
        """Send a gRPC health check. A response other than SERVING counts as status 503."""
        from kube_actors.net.grpc import Endpoint, health

        async def check(_: object) -> str:
            # The dialer's connection shows that the pod is reachable, and its timeout comes first.
            endpoint = Endpoint(backend.ip, backend.port)
            failure = await health.check(endpoint, page.grpc_service or "", page.timeout_s + 1)
            return failure and _NOT_SERVING

        reason = await self._dialer.send(backend, check, page.timeout_s)
        return Answer(reason, {"": _OK, _NOT_SERVING: _UNAVAILABLE}.get(reason, 0), page.path)
