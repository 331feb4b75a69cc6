"""The order of admission: built-in plugins, then policies, then webhooks.

As in kube-apiserver, an object that policies or webhooks changed goes through a second pass, which
reinvokes only those that ask for it.
"""

from collections.abc import Callable
from functools import partial

import attrs

from kube_actors.api import Kind, Object
from kube_actors.api.apply import rechecked
from kube_actors.apiserver.admission import (
    CONNECT,
    Admission,
    AdmissionRequest,
    changeable,
    resize,
    run_plugins,
    validate_limits,
)
from kube_actors.apiserver.admission.webhooks.reinvocation import ReinvocationContext
from kube_actors.apiserver.call import Call
from kube_actors.apiserver.metrics.admission import AdmissionTimer
from kube_actors.apiserver.verbs.admission import (
    functions,
    owner_references,
    pod_security,
    policies,
    webhooks,
)

_UNMANAGED = (
    ".metadata.managedFields was in an invalid state after admission; this could be caused by an "
    "outdated mutating admission controller; please fix your requests: "
)


async def changed(call: Call, operation: str, obj: Object, old: Object | None = None) -> Object:
    """Run mutating admission on an object, and return the mutated copy.

    The built-in plugins run first, and policies and webhooks follow. Raises
    ``StatusError`` if the request is denied.
    """
    server = call.server
    admission = Admission(
        server.cache,
        server.config,
        call.user,
        call.kind,
        call.namespace,
        server.random,
        call.target.subresource,
        old,
        server.clock.timestamp,
    )
    admit = partial(run_plugins, admission)
    with AdmissionTimer(server.metrics, "admit", operation):
        obj = await call.confirmed(partial(_admitted, admit, obj))
        # A subresource's body has already been mutated, by ``mutate_body``.
        made = obj if call.shown is not None else await _mutated(call, operation, admit, obj, old)
    if made is obj:
        return obj
    made, fault = await call.aside(partial(rechecked, made, obj))
    if fault:
        call.warnings.append(_UNMANAGED + fault)
    return made


def _admitted(admit: Callable[[Object], object], obj: Object) -> Object:
    obj = changeable(obj)
    admit(obj)
    return obj


async def mutate_body(call: Call, kind: Kind, body: Object, old: Object | None = None) -> Object:
    """Run mutating policies and webhooks on a subresource's body, and return the result.

    ``kind`` is the body's own kind. Admission sees a CREATE, as for an Eviction; if the previous
    state ``old`` is given, it sees an UPDATE, as for a Scale. Raises ``StatusError`` on denial.
    """
    sent = {"apiVersion": kind.api_version, "kind": kind.kind, "metadata": {}, **body}
    call = attrs.evolve(call, shown=_as_it_is, taken=kind)
    return await _mutated(call, "UPDATE" if old else "CREATE", _as_it_is, sent, old)


async def connected(call: Call, kind: Kind, options: Object) -> Object:
    """Run admission on a CONNECT request (exec, attach, proxy), and return its mutated options.

    ``kind`` is the kind of the options, such as PodExecOptions. Raises ``StatusError`` on denial.
    """
    call = attrs.evolve(call, shown=_as_it_is, taken=kind)
    sent = {"apiVersion": kind.api_version, "kind": kind.kind, **options}
    made = await _mutated(call, CONNECT, _as_it_is, sent, None)
    await validate(call, CONNECT, made)
    return made


def _as_it_is(obj: Object) -> Object:
    return obj


async def _mutated(
    call: Call, operation: str, admit: Callable[[Object], object], obj: Object, old: Object | None
) -> Object:
    server = call.server
    if not (
        server.policies.mutating.current(server.cache)
        or server.admission_webhooks.mutating.current(server.cache)
        or functions.any_for(call, operation)
    ):
        return obj
    request = policies.admission_request(call, operation, obj, old)
    invoked: policies.Invoked = set()
    rounds = ReinvocationContext()
    timed = partial(AdmissionTimer, server.metrics, "admit", operation)

    async def go_round(request: AdmissionRequest, *, again: bool) -> AdmissionRequest:
        with timed("MutatingAdmissionPolicy"):
            request = await policies.mutated(call, request, invoked, again=again)
        request = await functions.mutate(call, request)
        if again:
            rounds.begin_second(request.obj)
        with timed("MutatingAdmissionWebhook"):
            return await webhooks.mutated(call, request, rounds)

    made = await go_round(request, again=False)
    if made.obj is not None and made.obj is not obj:
        rounds.end(made.obj)
        again = await call.confirmed(partial(_admitted, admit, made.obj))
        made = await go_round(attrs.evolve(made, obj=again), again=True)
    assert made.obj is not None
    return made.obj


async def validate(
    call: Call, operation: str, obj: Object | None, old: Object | None = None
) -> None:
    """Run validating admission on a write: built-in plugins, policies, then webhooks.

    Raises ``StatusError`` on denial.
    """
    if obj is None:
        # Mutating webhooks are also called for a deletion.
        request = policies.admission_request(call, operation, None, old)
        with AdmissionTimer(call.server.metrics, "admit", operation):
            await functions.mutate(call, request)
            await webhooks.mutated(call, request, ReinvocationContext())
    with AdmissionTimer(call.server.metrics, "validate", operation):
        await _validate(call, operation, obj, old)


async def _validate(call: Call, operation: str, obj: Object | None, old: Object | None) -> None:
    server = call.server
    if obj is not None and call.shown is None:
        where = server.cache, call.namespace, call.kind, call.target.subresource
        await call.confirmed(partial(validate_limits, *where, obj, old))
        await pod_security.validate(call, obj, old)
        if owner_references.NAME in server.config.admission_plugins:
            await call.confirmed(partial(owner_references.validate, call, obj, old))
        if call.target.subresource == "resize" and old is not None:
            await call.confirmed(partial(resize.validate, server.cache, obj, old))
        if old is not None and "resourceVersion" not in obj["metadata"]:
            # By this point, an unconditional update has the old object's resourceVersion.
            version = old["metadata"]["resourceVersion"]
            obj = {**obj, "metadata": {**obj["metadata"], "resourceVersion": version}}
    if server.policies.validating.current(server.cache):
        with AdmissionTimer(server.metrics, "validate", operation, "ValidatingAdmissionPolicy"):
            await policies.validate(call, operation, obj, old)
    if functions.any_for(call, operation):
        await functions.validate(call, policies.admission_request(call, operation, obj, old))
    if server.admission_webhooks.validating.current(server.cache):
        with AdmissionTimer(server.metrics, "validate", operation, "ValidatingAdmissionWebhook"):
            await webhooks.validate(call, operation, obj, old)


async def validate_body(call: Call, sent: Object) -> None:
    """Run validating admission on a subresource's body, such as an Eviction, after its mutation.

    Raises ``StatusError`` on denial.
    """
    await validate(attrs.evolve(call, shown=_as_it_is), "CREATE", sent)
