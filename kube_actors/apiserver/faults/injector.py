"""Inject faults into requests, whether they come over HTTP or from the user's actors.

The injector wraps the reading of the body: after authentication and authorization, and before any
effect. Faults for the response are remembered until it is ready.
"""

from collections.abc import Awaitable, Callable, Mapping
from functools import partial
from typing import Any

import attrs
import orjson

from kube_actors.api import StatusError, decimal_of, errors
from kube_actors.api.selectors import parse_label_selector
from kube_actors.apiserver import protobuf
from kube_actors.apiserver.decoding import decode_body, is_heavy_body
from kube_actors.apiserver.faults.applicability import is_possible, stale_revision
from kube_actors.apiserver.faults.responses import INJECTED, ResponseFaults
from kube_actors.apiserver.faults.rule_set import ActiveRule, FaultRuleSet, Intercepted, Subject
from kube_actors.apiserver.faults.skew import skewed
from kube_actors.apiserver.objects import decode_token, encode_token
from kube_actors.apiserver.request import AnyAnswer, ApiServerResponse, Request, User
from kube_actors.apiserver.server import Server
from kube_actors.apiserver.target import Target, parse_target
from kube_actors.faults import FaultRule

BodyReader = Callable[[Request, User, Target], Awaitable[Request]]

# Factories, not instances: a raised error keeps its traceback's frames, and so their clusters,
# alive.
_STATUSES: Mapping[int, Callable[[str], StatusError]] = {
    403: partial(errors.forbidden, None, ""),
    410: lambda why: errors.expired(f"too old resource version ({why})"),
    500: errors.internal,
    503: errors.service_unavailable,
}


class Injector:
    """Injects faults into one request and its response, and reports it to trace listeners.

    Give ``read_body`` to the pipeline, then call ``trace``, and send the result under ``response``.
    ``rejection`` is the error that a ``status`` rule put in place of the result.
    """

    def __init__(
        self, book: FaultRuleSet, server: Server, read_body: BodyReader | None = None
    ) -> None:
        self._book = book
        self._server = server
        self._read_body = read_body
        self.response = ResponseFaults()
        self.rejection: StatusError | None = None
        self.subresource = ""
        self._request_subject: Subject | None = None
        self._request: Request | None = None
        self._as_of = 0

    async def read_body(self, request: Request, user: User, target: Target) -> Request:
        """Read a request's body, then inject the faults of the rules that match the request.

        Raises ``StatusError`` if the injected fault is an error response.
        """
        if self._read_body is not None:
            request = await self._read_body(request, user, target)
        self._request, self.subresource = request, target.subresource
        if not target.is_resource:
            self._request_subject = subject_of(
                request, user.name, target, name=target.path, labels=None
            )
            return request
        server = self._server
        subject = await self._subject(request, user, target)
        self._request_subject = subject = attrs.evolve(subject, revision=server.cache.revision)
        if self._book.interceptor and target.kind is not None:
            intercepted = Intercepted(
                subject, request, user, server.cached(target.kind), self.response.delay
            )
            if rule := await self._book.interceptor(intercepted):
                await self._apply_rule(
                    ActiveRule(rule, 0, parse_label_selector("")), request, target
                )
        possible = partial(is_possible, target=target, query=request.query, server=server)
        for standing in self._book.triggered(subject, possible):
            if standing.rule.fault == "stale-read":
                self._as_of = stale_revision(standing.rule, target, request.query, server) or 0
                request = attrs.evolve(request, as_of=self._as_of)
            elif standing.rule.fault == "skew-clock":
                request = await skewed(server, request, target, standing.rule.skew_s)
            else:
                await self._apply_rule(standing, request, target)
        return request

    async def _subject(self, request: Request, user: User, target: Target) -> Subject:
        name, labels = target.name, None
        if target.verb == "create" and not target.subresource:
            name, labels = await self._brought(request)
        elif name and target.kind is not None:
            namespace = target.namespace if target.kind.namespaced else ""
            entry = self._server.cached(target.kind).get(namespace, name)
            labels = entry.labels if entry is not None else None
        return subject_of(request, user.name, target, name=name, labels=labels)

    async def _brought(self, request: Request) -> tuple[str, Mapping[str, str] | None]:
        """Return the name and labels of the object in a request body, if it has them."""
        work = partial(decode_body, request)
        try:
            heavy = is_heavy_body(request)
            found = (await self._server.side_thread.run(work) if heavy else work()).value
        except StatusError:
            # The verb handler reports the decoding error.
            return "", None
        return named(found)

    async def _apply_rule(self, standing: ActiveRule, request: Request, target: Target) -> None:
        rule = standing.rule
        match rule.fault:
            case "delay":
                await standing.hold()
            case "status":
                self.rejection = _status(rule, target)
                # A copy: a raised error keeps its traceback, and with it this injector.
                raise attrs.evolve(self.rejection)
            case "expire-page":
                _, after = decode_token(request.query.get("continue"))
                raise errors.expired(
                    f"The provided continue parameter is too old ({INJECTED})",
                    encode_token(0, after),
                )
            case "lose-request":
                self.response.cut = "before"
                raise errors.service_unavailable(INJECTED)
            case "lose-answer":
                self.response.cut = "before"
            case "cut-answer":
                self.response.cut = self.response.cut or "body"
            case "cut-head":
                self.response.cut = "before" if self.response.cut == "before" else "head"
            case "slow-answer":
                self.response.slow = standing

    def trace(self, request: Request, answer: AnyAnswer) -> None:
        """Report the request and its response to the listeners that trace API traffic."""
        if not self._book.listeners:
            return
        subject = self._request_subject or _refused(self._server, request)
        code, revision = getattr(answer, "status", 200), self._server.cache.revision
        name, version = subject.name, 0
        if code < 300 and subject.verb == "list":
            version = self._as_of or revision
        elif code < 300 and subject.resource and isinstance(answer, ApiServerResponse):
            metadata = metadata_in(answer.body)
            name, version_text = metadata.get("name") or name, str(metadata.get("resourceVersion"))
            version = decimal_of(version_text) or 0
        newest = revision if self._as_of else 0
        self._book.trace(
            subject, self._request, code=code, name=name, version=version, newest=newest
        )


def _refused(server: Server, request: Request) -> Subject:
    """Return the attributes to trace for a request that was rejected before fault injection."""
    watching = bool(request.query.flag("watch"))
    target = parse_target(server.kinds, request.method, request.path, watching=watching)
    name = target.name if target.is_resource else target.path
    return subject_of(request, "", target, name=name, labels=None)


def metadata_in(body: bytes) -> Mapping[str, Any]:
    """Return the metadata of the single object in a JSON or protobuf response or event."""
    try:
        obj: Any = protobuf.decode(body) if body.startswith(b"k8s\0") else orjson.loads(body)
        if obj.get("kind") == "Table" and obj.get("rows"):
            obj = obj["rows"][0].get("object") or {}
        return dict(obj.get("metadata") or {})
    except ValueError, TypeError, AttributeError, StatusError:
        return {}


def subject_of(
    request: Request, user: str, target: Target, *, name: str, labels: Mapping[str, str] | None
) -> Subject:
    """Return the attributes of a request that fault rules are matched against.

    The address is that of the direct peer, since forwarded addresses cannot be trusted.
    """
    resource, shown = target.resource, request.credentials.user
    if target.subresource:
        resource = f"{resource}/{target.subresource}"
    return Subject(
        user=user,
        user_agent=request.user_agent,
        address=request.source_ips[-1] if request.source_ips else "",
        verb=target.verb,
        group=target.group,
        resource=resource,
        namespace=target.namespace,
        name=name,
        labels=labels,
        certificate=",O=".join((f"CN={shown.name}", *shown.groups)) if shown else "",
    )


def named(obj: Any) -> tuple[str, Mapping[str, str] | None]:
    """Return the name and labels of a decoded body, tolerating malformed input."""
    metadata = obj.get("metadata") if isinstance(obj, dict) else None
    if not isinstance(metadata, dict):
        return "", None
    name, labels = metadata.get("name"), metadata.get("labels")
    return (name if isinstance(name, str) else ""), (labels if isinstance(labels, dict) else {})


def _status(rule: FaultRule, target: Target) -> StatusError:
    kind = errors.Resource(target.group, target.resource)
    if rule.code == 404:
        error = errors.not_found(kind, target.name)
    elif rule.code == 409:
        error = errors.conflict(kind, target.name)
    elif rule.code == 429:
        error = errors.too_many_requests(INJECTED, retry_after_s=rule.retry_after_s)
    else:
        error = _STATUSES[rule.code](INJECTED)
    if not rule.retry_after_s:
        return error
    details = {**(error.details or {}), "retryAfterSeconds": rule.retry_after_s}
    return attrs.evolve(error, details=details)
