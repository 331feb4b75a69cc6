"""The request pipeline (handler chain), which serves both HTTP requests and calls from actors.

It parses the target, authenticates, authorizes, and only then reads the body. The verb handler then
defaults, admits, validates, runs the store transaction and responds. Every failure becomes a
``Status``. A bug is logged and returns 500; it never crashes the apiserver.
"""

import contextlib
import logging
import math
import traceback
from collections.abc import Awaitable, Callable, Iterator
from functools import partial

import anyio
import attrs

from kube_actors.actor import ActorError, Histogram, Overloaded
from kube_actors.actor.loop import shortage
from kube_actors.api import errors, names
from kube_actors.api.selectors import FieldSelector, parse_field_selector
from kube_actors.apiserver.admission import restrict_subresource
from kube_actors.apiserver.auditing import Audit, begin_audit, is_secret
from kube_actors.apiserver.auth import Attributes, authenticate, impersonate
from kube_actors.apiserver.call import Call, Handler, discard_annotation
from kube_actors.apiserver.decoding import check_size, is_heavy_body, media_type
from kube_actors.apiserver.metrics.requests import WaitTimer
from kube_actors.apiserver.non_resource import routes
from kube_actors.apiserver.output.formats import encode, negotiate
from kube_actors.apiserver.output.negotiation import plain_type
from kube_actors.apiserver.output.warnings import recorded
from kube_actors.apiserver.request import (
    JSON,
    AnyAnswer,
    ApiServerResponse,
    ChunkedResponse,
    Query,
    Request,
    User,
    error_response,
)
from kube_actors.apiserver.server import Server
from kube_actors.apiserver.subresources.binding import bind
from kube_actors.apiserver.subresources.reviews import find_review
from kube_actors.apiserver.subresources.table import find_subresource
from kube_actors.apiserver.target import Target, check_served, parse_target
from kube_actors.apiserver.transaction import KindChanged, is_too_large, unchanged
from kube_actors.apiserver.verbs.components import get_component, list_components
from kube_actors.apiserver.verbs.creation import create
from kube_actors.apiserver.verbs.deletion import delete, delete_collection
from kube_actors.apiserver.verbs.options import APPLY, is_dry_run, timeout_s
from kube_actors.apiserver.verbs.reads import get, list_objects
from kube_actors.apiserver.verbs.server_side_apply import apply
from kube_actors.apiserver.verbs.updates import patch, update
from kube_actors.apiserver.verbs.usage import get_usage, list_usage
from kube_actors.apiserver.verbs.watches import watch
from kube_actors.apiserver.worker_thread import GROUPS_WITH_CEL, is_heavy
from kube_actors.store.messages import (
    Compacted,
    Corrupt,
    InvalidRequest,
    NoQuorum,
    NoSpace,
    OutcomeUnknown,
)

_KIND_ATTEMPTS = 8
_INCLUDE_CHARS_MAX = 256
_COLLECTION_VERBS = ("list", "watch", "deletecollection")
_NO_FIELDS = FieldSelector()
_log = logging.getLogger(__name__)
BodyReader = Callable[[Request, User, Target], Awaitable[Request]]
"""Reads the body of an authorized request and returns the request; raises ``StatusError``."""
_VERBS: dict[str, Handler] = {
    "get": get,
    "list": list_objects,
    "watch": watch,
    "create": create,
    "update": update,
    "patch": patch,
    "delete": delete,
    "deletecollection": delete_collection,
}
# Handlers of virtual resources, which are not stored.
_VIRTUAL_RESOURCES: dict[tuple[str, str, str], Handler] = {
    ("", "bindings", "create"): bind,
    ("", "componentstatuses", "get"): get_component,
    ("", "componentstatuses", "list"): list_components,
    ("metrics.k8s.io", "nodes", "get"): get_usage,
    ("metrics.k8s.io", "nodes", "list"): list_usage,
    ("metrics.k8s.io", "pods", "get"): get_usage,
    ("metrics.k8s.io", "pods", "list"): list_usage,
}
# Subresources that accept and return the whole object; the strategy limits which part may change.
_WHOLE_OBJECT_SUBRESOURCES = frozenset(("status", "approval", "ephemeralcontainers", "resize"))


async def handle(
    server: Server, request: Request, read_body: BodyReader | None = None
) -> AnyAnswer:
    """Serve one request; never raises, except on cancellation.

    If the request's body has not been read yet, pass ``read_body``: a function that reads it,
    called once the request is authorized.
    """
    target = _parse_target(server, request)
    audit = begin_audit(server, request, target)
    if audit is None:
        return await _serve_with_metrics(server, request, target, None, read_body)
    with audit:
        return await audit.answered(
            await _serve_with_metrics(server, request, target, audit, read_body)
        )


async def _serve_with_metrics(
    server: Server,
    request: Request,
    target: Target,
    audit: Audit | None,
    read_body: BodyReader | None,
) -> AnyAnswer:
    started_s, waited = server.clock.monotonic(), WaitTimer()
    server.requests.begin(target)
    try:
        answer = await _serve(server, request, target, audit, read_body, waited)
    except errors.StatusError as error:
        answer = _error_response(request, error)
    except ActorError as error:
        answer = _error_response(request, _store_error(error))
    except Exception as error:
        # One request's bug must not end every other request with this apiserver.
        fault = _internal_error(request, target, error)
        if audit is not None:
            audit.panicked()
        answer = error_response(fault)
    finally:
        server.requests.end(target)
    dry_run, code = request.query.has("dryRun"), getattr(answer, "status", 200)
    elapsed_s = server.clock.monotonic() - started_s
    sizes = server.requests.answered(target, code, elapsed_s, waited, dry_run=dry_run)
    if sizes is not None and isinstance(answer, ApiServerResponse):
        sizes.observe(len(answer.body))
    elif sizes is not None and isinstance(answer, ChunkedResponse):
        return attrs.evolve(answer, pieces=_observe_size(answer.pieces, sizes))
    return answer


def _observe_size(pieces: Iterator[bytes], sizes: Histogram) -> Iterator[bytes]:
    size = 0
    for piece in pieces:
        size += len(piece)
        yield piece
    sizes.observe(size)


def _internal_error(request: Request, target: Target, error: Exception) -> errors.StatusError:
    """Log an unexpected exception and return the error for the client."""
    missing = shortage(error)
    if missing:
        text = f"this apiserver has run out of {missing}"
        _log.error("%s %s failed: %s", request.method, request.path, text)
        return errors.service_unavailable(text, retry_after_s=1)
    _log_exception(request, target, error)
    return errors.internal(f"{type(error).__name__}: {error}")


def _log_exception(request: Request, target: Target, error: Exception) -> None:
    if not is_secret(target):
        _log.exception("%s %s failed", request.method, request.path)
        return
    # The error message may contain secrets, so log only the traceback.
    where = "".join(traceback.format_tb(error.__traceback__))
    name = type(error).__name__
    _log.error("%s %s failed: %s\n%s", request.method, request.path, name, where)


def _error_response(request: Request, error: errors.StatusError) -> ApiServerResponse:
    """Return an error response in a media type that the client accepts, by default JSON."""
    answer = error_response(error)
    body, written = encode(plain_type(request.accept), answer.body)
    return attrs.evolve(answer, body=body, content_type=written)


def _parse_target(server: Server, request: Request) -> Target:
    watching = request.method == "GET" and bool(request.query.flag("watch"))
    return parse_target(server.kinds, request.method, request.path, watching=watching)


async def _serve(
    server: Server,
    request: Request,
    target: Target,
    audit: Audit | None,
    read_body: BodyReader | None,
    waited: WaitTimer,
) -> AnyAnswer:
    user = await authenticate(
        request.credentials, server.tokens, server.clock.now(), server.read_index.wait
    )
    if audit is not None:
        await audit.received(user)
    access = attributes(target, request.query)
    wanted = request.credentials.impersonate
    if wanted is not None:
        constrained = "ConstrainedImpersonation" in server.config.feature_gates
        user = impersonate(server.authorizer, user, wanted, access, constrained=constrained)
        if audit is not None:
            audit.acts_as(user)
    await _authorize(server, user, access, audit)
    if read_body is not None:
        with waited:
            request = await read_body(request, user, target)
        if audit is not None and request.body:
            audit.body_received(request)
    check_size(request, server.config.body_bytes_max)
    if "protobuf" in request.accept or "protobuf" in request.content_type:
        await server.side_thread.load_protobuf()
    remote = server.api_services.find(target.path)
    if remote is not None:
        if not remote.available:
            # Fail at once: only the availability check waits for an unavailable API service.
            raise errors.service_unavailable("service unavailable")
        return await server.forwarder.forward(remote, request, target, user)
    if not target.is_resource:
        timeout_s(request)  # Rejects an invalid value.
        return await routes.answer(server, request, target, user)
    if target.kind is None:
        # The CRD may have just been created through another master.
        await server.read_index.wait()
        target = _parse_target(server, request)
    for _ in range(_KIND_ATTEMPTS):
        try:
            return await _dispatch(server, request, target, user, audit, waited)
        except KindChanged as error:
            await server.wait_for_cache(error.revision)
            target = _parse_target(server, request)
    raise errors.server_timeout(check_served(target, request.method), target.verb)


async def _dispatch(
    server: Server,
    request: Request,
    target: Target,
    user: User,
    audit: Audit | None,
    waited: WaitTimer,
) -> AnyAnswer:
    """Run an authorized request's handler; raises ``KindChanged`` if it must be retried."""
    kind = check_served(target, request.method)
    restrict_subresource(user, kind, target.name, target.subresource, target.verb)
    if lazy := server.config.lazy_leases:
        key = target.namespace, target.name
        await lazy.before_request(user.name, target.verb, kind.group, kind.plural, key)
    # A proxied request's Accept header and query are meant for the backend.
    proxied = target.subresource == "proxy"
    effective_request = attrs.evolve(request, accept=JSON, query=Query()) if proxied else request
    # Truncated because it becomes part of a cache key.
    include = effective_request.query.get("includeObject")[:_INCLUDE_CHARS_MAX]
    custom = kind.custom
    if (custom or kind.group in GROUPS_WITH_CEL) and request.method != "GET":
        await server.side_thread.load_cel()
    warnings = list(custom.warnings) if custom else []
    call = Call(
        server=server,
        request=request,
        target=target,
        kind=kind,
        storage=server.storage_kind(kind),
        user=user,
        output=negotiate(
            effective_request.accept,
            include,
            watching=target.verb == "watch",
            binary=custom is None,
            tabular="get" in kind.verbs,
            many=target.verb in ("list", "deletecollection"),
        ),
        dry_run=not proxied and is_dry_run(request, kind),
        warnings=warnings,
        heavy=is_heavy_body(request),
        conversion=server.conversion(kind, warnings) if custom else None,
        waited=waited,
        crd_guards=(unchanged(*server.served.pin(kind)),) if custom else (),
        annotate=discard_annotation if audit is None else audit.annotate,
    )
    try:
        answer = await _with_timeout(_handler(target, call), call, timeout_s(effective_request))
    except errors.StatusError as error:
        # A field that was dropped as unknown is often why another one is missing.
        return attrs.evolve(_error_response(request, error), warnings=recorded(call.warnings))
    return answer if call.output.media == JSON else await _encode_response(call, answer)


async def _with_timeout(handler: Handler, call: Call, limit_s: float) -> AnyAnswer:
    """Run a handler with a timeout; for a stream, the timeout covers only its start."""
    if limit_s == math.inf:
        return await handler(call)
    with anyio.move_on_after(limit_s):
        return await handler(call)
    raise errors.timeout("request did not complete within requested timeout")


async def _encode_response(call: Call, answer: AnyAnswer) -> AnyAnswer:
    """Convert a JSON response to YAML or protobuf, as the client requested."""
    if isinstance(answer, ChunkedResponse) and answer.content_type == JSON:
        answer = await answer.whole()
    if not isinstance(answer, ApiServerResponse) or answer.content_type != JSON:
        return answer
    work = partial(encode, call.output.media, answer.body)
    heavy = is_heavy(answer.body)
    body, written = await call.server.side_thread.run(work) if heavy else work()
    source = b"" if call.request.method == "GET" else answer.body
    return attrs.evolve(answer, body=body, content_type=written, json=source)


def _handler(target: Target, call: Call) -> Handler:
    if target.subresource and target.subresource not in _WHOLE_OBJECT_SUBRESOURCES:
        found = find_subresource(call.kind, target.subresource, target.verb)
        if found is None:
            raise errors.no_such_path()
        return found
    kind = call.kind
    special = _VIRTUAL_RESOURCES.get((kind.group, kind.plural, target.verb))
    # A CRD may take the name of a built-in kind that this server does not serve.
    if special and call.server.config.kinds.by_resource(kind.group, kind.version, kind.plural):
        return special
    if target.verb == "patch" and media_type(call.request.content_type) == APPLY:
        return apply
    return find_review(call.kind) or _VERBS[target.verb]


def attributes(target: Target, query: Query) -> Attributes:
    """Return the attributes by which a request is authorized.

    A list or watch whose field selector names a single object is authorized for that name.
    """
    if not target.is_resource:
        return Attributes(target.verb, path=target.path)
    fields = _NO_FIELDS
    if target.verb in _COLLECTION_VERBS and query.has("fieldSelector"):
        # An invalid selector is ignored here; the verb handler rejects it.
        with contextlib.suppress(errors.StatusError):
            fields = parse_field_selector(query.get("fieldSelector"))
    # Permission for a single name must not authorize deletecollection.
    named = "" if target.verb == "deletecollection" else fields.required("metadata.name")
    name = target.name or named or ""
    return Attributes(
        target.verb,
        target.group,
        target.resource,
        target.subresource,
        target.namespace,
        name if target.name or not names.path_segment(name) else "",
        fields=fields,
    )


async def _authorize(server: Server, user: User, access: Attributes, audit: Audit | None) -> None:
    try:
        await server.authorizer.authorize(user, access, server.read_index.wait)
    except errors.StatusError:
        if audit is not None:
            audit.authorized(user, access, allowed=False)
        raise
    if audit is not None:
        audit.authorized(user, access, allowed=True)


def _store_error(error: ActorError) -> errors.StatusError:
    if isinstance(error, NoQuorum) and error.cause:
        return errors.service_unavailable(
            f"the cluster is read-only: {error.cause}; nothing was written"
        )
    if isinstance(error, NoQuorum):
        return errors.service_unavailable(
            f"the cluster is read-only: {error.answering} of {error.members} store members "
            "respond and a majority is needed; nothing was written"
        )
    if isinstance(error, NoSpace):
        return errors.service_unavailable(
            "the store is over its quota: deletions and reads are served, nothing was written; "
            "free space, then run `kube-actors store disarm` (etcd: `etcdctl compact`, "
            "`etcdctl defrag`, then `etcdctl alarm disarm`)"
        )
    if isinstance(error, Corrupt):
        return errors.service_unavailable(
            f"the store is stopped, its members disagree: {error.text}; nothing was written"
        )
    if isinstance(error, OutcomeUnknown):
        return errors.timeout(f"the write may or may not have been applied: {error.text}")
    if isinstance(error, Compacted):
        return errors.expired(f"the revision was compacted at {error.compact_revision}")
    if isinstance(error, InvalidRequest):
        if is_too_large(error):
            return errors.too_large(error.text)
        # Such as a permission that the apiserver lacks in etcd: the client has done nothing wrong.
        return errors.internal(f"the store rejects the request: {error.text}")
    if isinstance(error, Overloaded):
        text = f"the store has too many requests, nothing was written: {error}"
        return errors.service_unavailable(text, retry_after_s=1)
    return errors.service_unavailable(f"the store does not answer: {error}", retry_after_s=1)
