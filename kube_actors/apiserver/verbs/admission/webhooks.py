"""Call admission webhooks: mutating ones in sequence, then validating ones concurrently.

Order, failures and annotations are those of kube-apiserver's ``admission/plugin/webhook``. No lock
is held during a call, so a webhook that hangs or calls back delays only its own request.
"""

import logging
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from typing import Any

import anyio
import attrs
import orjson

from kube_actors.api import Kind, Object, errors, names, quote
from kube_actors.api.defaults import apply_defaults
from kube_actors.api.manifest import MalformedManifest, decode_json_body, nested_deeper
from kube_actors.api.patches import check_operations, json_patch
from kube_actors.apiserver.admission import (
    AdmissionRequest,
    MatchConditionError,
    admission_values,
)
from kube_actors.apiserver.admission.webhooks.registered import Webhook
from kube_actors.apiserver.admission.webhooks.reinvocation import ReinvocationContext
from kube_actors.apiserver.admission.webhooks.reviews import (
    JSON_PATCH,
    AdmissionResponse,
    InvalidWebhookResponse,
    parse_review_response,
    review,
)
from kube_actors.apiserver.call import Call
from kube_actors.apiserver.decoding import structured
from kube_actors.apiserver.verbs.admission.policies import (
    admission_request,
    at_version,
    authorizer_of,
)
from kube_actors.apiserver.webhooks import Hook, SimulatedBackend, WebhookFailed, WebhookScript

REQUEST_S = 60.0
"""Time limit for all webhooks of one pass together; equal to upstream's request timeout."""
_MUTATION = "mutation.webhook.admission.k8s.io/"
_PATCH = "patch.webhook.admission.k8s.io/"
_OPEN = "failed-open."
_VALIDATION = "validating.webhook.admission.k8s.io/"
_log = logging.getLogger(__name__)
_DURATION = "apiserver_admission_webhook_admission_duration_seconds"


class _Failed(Exception):
    """A webhook call failed; its failure policy decides the outcome."""


async def mutated(
    call: Call, request: AdmissionRequest, rounds: ReinvocationContext
) -> AdmissionRequest:
    """Call the mutating webhooks in order; return the admission request with the mutated object.

    The same request is returned if nothing changed. Each webhook sees the previous one's result.
    Raises ``StatusError`` on denial.
    """
    hooks = call.server.admission_webhooks.mutating.current(call.server.cache)
    if not hooks or _is_exempt(call, request):
        return request
    with _in_time(call):
        for index, webhook in enumerate(hooks):
            if rounds.passes_over(webhook):
                continue
            kind = await _match(call, webhook, request)
            if kind is None:
                continue
            place = f"round_{int(rounds.is_second)}_index_{index}"
            obj = request.obj
            try:
                obj = await _change(call, webhook, request, kind, place)
            except _Failed as error:
                _count_failure(call, webhook, "admit", request, error)
                if webhook.ignores_failure:
                    call.annotate(f"{_OPEN}{_MUTATION}{place}", webhook.name)
                else:
                    raise errors.internal(str(error)) from None
            finally:
                changed = obj is not request.obj
                annotation = {"configuration": webhook.configuration, "webhook": webhook.name}
                text = orjson.dumps({**annotation, "mutated": changed}).decode()
                call.annotate(f"{_MUTATION}{place}", text)
            rounds.record_call(webhook, changed=changed)
            request = attrs.evolve(request, obj=obj)
    return request


async def _change(
    call: Call, webhook: Webhook, request: AdmissionRequest, kind: Kind, place: str
) -> Object | None:
    """Call one mutating webhook and apply its patch; return ``request.obj`` if unchanged."""
    seen = await _as_seen(call, request, kind)
    verdict = await _ask(call, webhook, seen, kind, mutating=True)
    operations = _operations(webhook, verdict)
    if not operations:
        return request.obj
    if seen.obj is None:
        raise errors.internal(
            f"admission webhook {quote(webhook.name)} attempted to modify the object, "
            "which is not supported for this operation"
        )
    made = await call.aside(partial(_patched, call.taken or kind, seen.obj, operations))
    patch = {"configuration": webhook.configuration, "webhook": webhook.name}
    patch |= {"patch": operations, "patchType": JSON_PATCH}
    call.annotate(f"{_PATCH}{place}", orjson.dumps(patch).decode())
    return request.obj if made == seen.obj else await at_version(call, call.kind, made, kind)


def _operations(webhook: Webhook, verdict: AdmissionResponse) -> Any:
    if not verdict.patch:
        return []
    try:
        operations = decode_json_body(verdict.patch, find_duplicates=False).value
        if operations is not None:
            check_operations(operations)
    except (MalformedManifest, errors.StatusError) as error:
        why = str(error).rpartition("json parse error: ")[2]
        text = f"received undecodable patch in webhook response: {why}"
        raise _failed(webhook, text) from None
    if operations and verdict.patch_type != JSON_PATCH:
        raise _failed(webhook, f"unsupported patch type {quote(verdict.patch_type)}")
    return operations


def _patched(kind: Kind, obj: Object, operations: Any) -> Object:
    """Apply a webhook's JSON patch, then defaults; errors are 500s whatever the failure policy."""
    try:
        made = json_patch(obj, operations)
        if not isinstance(made, dict) or nested_deeper(made):
            raise errors.bad_request("the patched object is not an object or is nested too deeply")
        made = {"apiVersion": obj["apiVersion"], "kind": obj["kind"], **made}
        if (made["apiVersion"], made["kind"]) != (obj["apiVersion"], obj["kind"]):
            raise errors.bad_request("a webhook may not change apiVersion or kind")
        return apply_defaults(kind, structured(made, kind, "Ignore", []))
    except errors.StatusError as error:
        message = error.causes[0].message if error.causes else error.message
        raise errors.internal(message.split(f"handled as a {kind.kind}: ", 1)[-1]) from None


async def validate(
    call: Call, operation: str, obj: Object | None, old: Object | None = None
) -> None:
    """Call all matching validating webhooks concurrently.

    Raises the ``StatusError`` of the first, in configuration order, that denies the request.
    """
    hooks = call.server.admission_webhooks.validating.current(call.server.cache)
    request = admission_request(call, operation, obj, old)
    if _is_exempt(call, request):
        return
    met = [(hook, kind) for hook in hooks if (kind := await _match(call, hook, request))]
    seen = {kind: await _as_seen(call, request, kind) for _, kind in met}
    refusals: dict[int, errors.StatusError] = {}

    async def call_one(index: int, webhook: Webhook, kind: Kind) -> None:
        try:
            await _ask(call, webhook, seen[kind], kind, mutating=False)
        except errors.StatusError as error:
            refusals[index] = error
        except _Failed as error:
            _count_failure(call, webhook, "validating", request, error)
            if webhook.ignores_failure:
                call.annotate(f"{_OPEN}{_VALIDATION}round_0_index_{index}", webhook.name)
            else:
                refusals[index] = errors.internal(str(error))

    with _in_time(call):
        if len(met) == 1:
            await call_one(0, *met[0])
        elif met:
            async with anyio.create_task_group() as tasks:
                for index, each in enumerate(met):
                    tasks.start_soon(call_one, index, *each)
    if refusals:
        raise refusals[min(refusals)]


# Helpers shared by mutating and validating webhooks.


@contextmanager
def _in_time(call: Call) -> Iterator[None]:
    with anyio.move_on_after(REQUEST_S) as scope, call.waited:
        yield
    if scope.cancelled_caught:
        raise errors.timeout("request did not complete within requested timeout")


async def _match(call: Call, webhook: Webhook, request: AdmissionRequest) -> Kind | None:
    """Return the kind (API version) to send to a webhook, or None if the request does not match."""
    kind = webhook.criteria.match(request, call.server.kinds, call.server.cache)
    if kind is None or not webhook.conditions.conditions:
        return kind
    seen = await _as_seen(call, request, kind)
    values = admission_values(request, kind, seen.obj, seen.old)
    values |= authorizer_of(call, request)
    try:
        work = partial(webhook.conditions.match, values)
        return kind if await call.aside(work) else None
    except MatchConditionError as error:
        raise errors.forbidden(request.kind, request.name, str(error)) from None


async def _as_seen(call: Call, request: AdmissionRequest, kind: Kind) -> AdmissionRequest:
    if kind == call.kind:
        return request
    obj = await at_version(call, kind, request.obj)
    return attrs.evolve(request, obj=obj, old=await at_version(call, kind, request.old))


async def _ask(
    call: Call, webhook: Webhook, request: AdmissionRequest, kind: Kind, *, mutating: bool
) -> AdmissionResponse:
    """Call a webhook and return its verdict if it allows the request.

    Raises ``StatusError`` on denial, and ``_Failed`` if the call fails.
    """
    if call.dry_run and not webhook.allows_dry_run:
        text = f"admission webhook {quote(webhook.name)} does not support dry run"
        raise errors.bad_request(text)
    server, timeout_s = call.server, webhook.timeout_s
    began_s = anyio.current_time()
    try:
        sent_review = await call.aside(partial(review, webhook, request, kind, server.uid()))
        hook, query = Hook.of(webhook.client), f"timeout={timeout_s}s"
        try:
            answer = await server.webhooks.post(
                hook, sent_review.text, timeout_s=timeout_s, query=query
            )
            verdict = parse_review_response(sent_review, answer, mutating=mutating)
        except SimulatedBackend as backend:
            verdict = await _simulate(webhook, backend)
        labels = (
            ("name", webhook.name),
            ("operation", request.operation),
            ("rejected", str(not verdict.allowed).lower()),
            ("type", "admit" if mutating else "validating"),
        )
        server.metrics.observe(_DURATION, anyio.current_time() - began_s, labels)
    except WebhookFailed as error:
        raise _failed(webhook, f"failed to call webhook: {error}") from None
    except InvalidWebhookResponse as error:
        raise _failed(webhook, str(error)) from None
    for key, value in verdict.annotations.items():
        if not names.qualified_name(f"{webhook.name}/{key}"):
            call.annotate(f"{webhook.name}/{key}", value)
    call.warnings.extend(verdict.warnings)
    if not verdict.allowed:
        raise verdict.refusal(webhook.name)
    return verdict


async def _simulate(webhook: Webhook, backend: SimulatedBackend) -> AdmissionResponse:
    """Return the scripted verdict of a webhook with simulated pods; raises ``WebhookFailed``."""
    script = WebhookScript.of({**backend.annotations, **webhook.annotations})
    if not await script.play(webhook.timeout_s):
        return AdmissionResponse(
            False, {"code": 403, "reason": "Forbidden", "message": script.message}
        )
    text = f"admission webhook {quote(webhook.name)} was not called and admits the request"
    return AdmissionResponse(
        True, warnings=(f"{text}: pod {backend.pod} is simulated{script.remark}",)
    )


def _failed(webhook: Webhook, text: str) -> _Failed:
    return _Failed(f"failed calling webhook {quote(webhook.name)}: {text}")


def _count_failure(
    call: Call, webhook: Webhook, sort: str, request: AdmissionRequest, error: _Failed
) -> None:
    how = "open" if webhook.ignores_failure else "closed"
    _log.warning("%s %s: %s", request.operation, f"failing {how}", error)
    labels = (("name", webhook.name), ("type", sort))
    if webhook.ignores_failure:
        call.server.metrics.count("apiserver_admission_webhook_fail_open_count", labels)
    else:
        more = (("operation", request.operation), ("error_type", "calling_webhook_error"))
        call.server.metrics.count("apiserver_admission_webhook_rejection_count", (*labels, *more))


def _is_exempt(call: Call, request: AdmissionRequest) -> bool:
    if "ExcludeAdmissionWebhookVirtualResources" in call.server.config.feature_gates:
        return request.is_exempt_from_policies
    return request.is_exempt
