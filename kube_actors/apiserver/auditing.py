"""Audit filter: records a request's user, authorization decision and response.

Each request gets one ``Audit`` if auditing is on; otherwise nothing is allocated. A request that
ends without a response, because its client left or its master died, is logged too.
"""

import re
from collections.abc import AsyncIterator, Callable
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from functools import partial
from typing import Any, TypeVar
from urllib.parse import quote

import attrs
import orjson

from kube_actors.api import errors
from kube_actors.api.manifest import decode_json_body, decode_yaml
from kube_actors.apiserver import protobuf
from kube_actors.apiserver.audit import (
    AuditAttributes,
    AuditEventBuilder,
    AuditWriter,
    Decision,
    Stage,
    decide,
    holds_secrets,
)
from kube_actors.apiserver.auth import Attributes
from kube_actors.apiserver.decoding import decode_body, is_heavy_body
from kube_actors.apiserver.request import (
    AnyAnswer,
    ApiServerResponse,
    ChunkedResponse,
    ProxyResponse,
    Request,
    SessionResponse,
    StreamResponse,
    User,
    WatchResponse,
)
from kube_actors.apiserver.server import Server
from kube_actors.apiserver.target import Target
from kube_actors.apiserver.worker_thread import LIGHT_BYTES

T = TypeVar("T")
_DECISION = "authorization.k8s.io/decision"
_REASON = "authorization.k8s.io/reason"
_TRUNCATED = "audit.k8s.io/truncated"
_LIST_BYTES_MAX = 64 * 1024
"""Longer lists are omitted, as with ``--audit-log-truncate-enabled`` (100 kB)."""
_PATCH = "patch.webhook.admission.k8s.io/"
_STATUS = re.compile(rb'"Status"|\x12\x06Status|kind: Status\n')
"""Matches the start of a Status in JSON, protobuf or YAML."""
_AGENT_CHARS_MAX = 1024
_ASTRAY = ("Secret", "SecretList", "ConfigMap", "ConfigMapList", "TokenReview", "List")
_URI_SAFE = "/:@!$&'()*+,;=~"
_CLOSED_EARLY = {"kind": "Status", "status": "Success", "message": "Connection closed early"}


def is_secret(target: Target) -> bool:
    """Check whether the request or response body may contain secrets."""
    return holds_secrets(target.group, target.resource, target.subresource)


class Audit:
    """Writes the audit log entries of one request.

    Use it as a context manager, so that an aborted request is logged too. Pass the response to
    ``answered``, which adds the ``Audit-ID`` header and makes the response log its own completion.
    """

    def __init__(
        self, server: Server, writer: AuditWriter, request: Request, target: Target
    ) -> None:
        self._server = server
        self._writer = writer
        self._request = request
        self._target = target
        self._id = request.audit_id or server.uid()
        self._received_at = server.clock.micro_timestamp()
        self._trail: AuditEventBuilder | None = None
        self._user: User | None = None
        self._panicked = False
        self._finished = False

    def __enter__(self) -> "Audit":
        return self

    def __exit__(self, kind: object, error: object, traceback: object) -> None:
        if kind is not None:
            self._finish()

    async def received(self, user: User) -> None:
        """Record the authenticated user and log the RequestReceived stage."""
        self._user = user
        self._trail = self._begin(user)
        await self._log("RequestReceived", self._received_at)

    def acts_as(self, user: User) -> None:
        """Record the impersonated user."""
        if self._trail is not None:
            self._trail.impersonates(_info(user))

    def authorized(self, user: User, attributes: Attributes, *, allowed: bool) -> None:
        """Record the authorization decision and the binding that allowed it."""
        if self._trail is not None:
            reason = self._server.authorizer.reason(user, attributes) if allowed else ""
            self._trail.annotate(_DECISION, "allow" if allowed else "forbid")
            self._trail.annotate(_REASON, reason)

    def body_received(self, request: Request) -> None:
        """Keep the request now that its body has been read, so that the body can be logged."""
        self._request = request

    def annotate(self, name: str, value: str) -> None:
        """Add an admission annotation; a webhook's patch is logged only if bodies are."""
        if self._trail is None or (name.startswith(_PATCH) and not self._trail.wants_request):
            return
        self._trail.annotate(name, value)

    def panicked(self) -> None:
        """Record that the request failed through a server bug (the audit stage ``Panic``)."""
        self._panicked = True

    async def answered(self, answer: AnyAnswer) -> AnyAnswer:
        """Log the response, or wrap a streamed response so that it logs its own end."""
        header = (("audit-id", self._id),)
        answer = attrs.evolve(answer, headers=(*answer.headers, *header))
        if self._user is None:
            await self._unauthenticated(answer)
            return answer
        if self._trail is None:
            return answer
        if self._trail.wants_request or self._target.verb == "create":
            await self._note_request(self._trail)
        await self._note_answer(self._trail, answer)
        if isinstance(answer, ApiServerResponse | ChunkedResponse):
            if self._target.is_long_running:
                await self._log("ResponseStarted")
            await self._complete()
            return answer
        return await self._streamed(answer)

    async def _streamed(
        self, answer: WatchResponse | StreamResponse | SessionResponse | ProxyResponse
    ) -> AnyAnswer:
        if isinstance(answer, StreamResponse):
            await self._log("ResponseStarted")
            return attrs.evolve(answer, chunks=self._followed(answer.chunks))
        if isinstance(answer, SessionResponse):
            await self._log("ResponseStarted")
            return attrs.evolve(answer, talk=self._followed(answer.talk))
        if isinstance(answer, ProxyResponse):
            await self._log("ResponseStarted")
            return attrs.evolve(answer, relayed=self._followed(answer.relayed))
        answer = attrs.evolve(answer, ended=self._finish)
        try:
            await self._log("ResponseStarted")
        except BaseException:
            # No transport will receive this watch, so it must be ended here.
            answer.end()
            raise
        return answer

    @asynccontextmanager
    async def _followed(self, streamed: AbstractAsyncContextManager[T]) -> AsyncIterator[T]:
        try:
            async with streamed as inside:
                yield inside
        except errors.StatusError as error:
            assert self._trail is not None
            self._trail.answered(error.code, error.status())
            raise
        finally:
            self._finish()

    async def _unauthenticated(self, answer: AnyAnswer) -> None:
        """Log a rejected credential in a single stage, as kube-apiserver does."""
        self._trail = self._begin(None)
        if self._trail is None or not isinstance(answer, ApiServerResponse):
            return
        self._finished = True
        await self._note_answer(self._trail, answer)
        await self._log("ResponseStarted")

    def _begin(self, user: User | None) -> AuditEventBuilder | None:
        target = self._target
        attributes = AuditAttributes(
            verb=target.verb,
            path=target.path,
            user=user.name if user else "",
            groups=user.groups if user else (),
            group=target.group,
            resource=target.resource,
            subresource=target.subresource,
            namespace=target.namespace,
            name=target.name,
        )
        decision: Decision = decide(self._writer.policy, attributes)
        if decision.level == "None":
            return None
        return AuditEventBuilder(decision, self._event(user), secretive=is_secret(target))

    def _event(self, user: User | None) -> dict[str, Any]:
        request, target = self._request, self._target
        query = request.query.text()
        event: dict[str, Any] = {
            "auditID": self._id,
            "requestURI": quote(request.path, safe=_URI_SAFE) + (f"?{query}" if query else ""),
            "verb": target.verb,
            "user": _info(user) if user else {},
        }
        if request.source_ips:
            event["sourceIPs"] = list(request.source_ips)
        if request.user_agent:
            cut = "...TRUNCATED" if len(request.user_agent) > _AGENT_CHARS_MAX else ""
            event["userAgent"] = request.user_agent[:_AGENT_CHARS_MAX] + cut
        if target.is_resource:
            reference = {
                "resource": target.resource,
                "namespace": target.namespace,
                "name": target.name,
                "apiGroup": target.group,
                "apiVersion": target.version,
                "subresource": target.subresource,
            }
            event["objectRef"] = {name: value for name, value in reference.items() if value}
        event["requestReceivedTimestamp"] = self._received_at
        return event

    async def _read(self, decode: Callable[[], Any], *, heavy: bool) -> Any:
        """Decode a body again, off the event loop if ``heavy``; None if it is malformed."""
        try:
            return await self._server.side_thread.run(decode) if heavy else decode()
        except ValueError, MemoryError, errors.StatusError:
            return None

    async def _note_request(self, trail: AuditEventBuilder) -> None:
        if not self._request.body or not self._target.is_resource:
            return
        body = await self._read(
            partial(_request_body, self._request), heavy=is_heavy_body(self._request)
        )
        if body is None:
            # The body cannot be decoded; the response shows why it was rejected.
            return
        if isinstance(body, dict) and self._target.verb == "create":
            found = body.get("metadata")
            name = found.get("name") if isinstance(found, dict) else None
            if isinstance(name, str) and name:
                trail.named(name)
        if trail.wants_request and not _is_astray(body):
            trail.record_request_body(body)

    async def _note_answer(self, trail: AuditEventBuilder, answer: AnyAnswer) -> None:
        if trail.wants_response and _is_long_list(self._target, answer):
            trail.annotate(_TRUNCATED, "true")
            trail.answered(200)
            return
        if not isinstance(answer, ApiServerResponse):
            trail.answered(101 if isinstance(answer, SessionResponse) else 200)
            return
        body: Any = None
        if self._target.is_resource or answer.status >= 400:
            # A Status is small; other bodies are read only where they are logged.
            needs_body = (
                trail.wants_response or answer.status >= 400 or _STATUS.search(answer.body[:40])
            )
            heavy = len(answer.body) > LIGHT_BYTES
            body = await self._read(partial(_tree, answer), heavy=heavy) if needs_body else None
        trail.answered(answer.status, body)

    async def _complete(self) -> None:
        self._finished = True
        await self._log("Panic" if self._panicked else "ResponseComplete")

    def _finish(self) -> None:
        """Log completion without waiting, for an ended stream or a cancelled request."""
        if self._trail is None or self._finished:
            return
        self._finished = True
        if not self._trail.has_answer:
            self._trail.answered(200, dict(_CLOSED_EARLY))
        line = self._trail.line("ResponseComplete", self._server.clock.micro_timestamp())
        if line is not None:
            self._writer.add_now(line)

    async def _log(self, stage: Stage, at: str = "") -> None:
        if self._trail is None:
            return
        line = self._trail.line(stage, at or self._server.clock.micro_timestamp())
        if line is not None:
            await self._writer.add(line)


def begin_audit(server: Server, request: Request, target: Target) -> Audit | None:
    """Return the request's audit context, or None if auditing is off."""
    return None if server.audit is None else Audit(server, server.audit, request, target)


def _info(user: User) -> dict[str, Any]:
    info: dict[str, Any] = {"username": user.name}
    if user.uid:
        info["uid"] = user.uid
    return {**info, "groups": list(user.groups)}


def _is_long_list(target: Target, answer: AnyAnswer) -> bool:
    """Check whether a list is too long to log. Single objects are logged at any size."""
    if isinstance(answer, ApiServerResponse) and target.verb in ("list", "deletecollection"):
        return answer.status == 200 and len(answer.body) > _LIST_BYTES_MAX
    return isinstance(answer, ChunkedResponse)


def _is_astray(body: Any) -> bool:
    """Check whether a body may hold secrets by its own ``kind``, whatever path it was sent to."""
    return isinstance(body, dict) and body.get("kind") in _ASTRAY


def _request_body(request: Request) -> Any:
    """Decode a request body; patches have their own media types."""
    if request.method != "PATCH":
        return decode_body(request).value
    if "yaml" in request.content_type:
        return decode_yaml(request.body).value
    return decode_json_body(request.body, find_duplicates=False).value


def _tree(answer: ApiServerResponse) -> Any:
    if answer.content_type == protobuf.MEDIA_TYPE:
        return protobuf.decode(answer.body)
    if "yaml" in answer.content_type:
        return decode_yaml(answer.body).value
    return orjson.loads(answer.body)
