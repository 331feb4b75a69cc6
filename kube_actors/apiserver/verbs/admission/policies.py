"""Run mutating and validating admission policies on a write.

This module reads their inputs at the required versions; ``admission/policies`` evaluates them.
Without policies it does nothing.
"""

import contextlib
from collections.abc import Mapping
from functools import partial
from typing import TYPE_CHECKING, Any

import attrs

from kube_actors.api import Kind, Object, errors
from kube_actors.api.selectors import parse_field_selector
from kube_actors.apiserver.admission import CONNECT, AdmissionRequest, admission_values
from kube_actors.apiserver.admission.policies import (
    Invocation,
    Misconfigured,
    check,
    evaluate_policies,
    invocations,
    misconfigured,
    mutate,
)
from kube_actors.apiserver.auth import Attributes
from kube_actors.apiserver.cache import Entry
from kube_actors.apiserver.call import Call
from kube_actors.apiserver.objects import decode_value, to_served, to_stored
from kube_actors.apiserver.request import User

if TYPE_CHECKING:
    from kube_actors.api.cel import Decision, PathCheck, ResourceCheck
    from kube_actors.apiserver.admission.policies import MutationDenial, PolicyDecision

_OPTIONS = ("fieldManager", "fieldValidation")


def admission_request(
    call: Call, operation: str, obj: Object | None, old: Object | None
) -> AdmissionRequest:
    """Build the admission request for a call; objects are in the requested API version."""
    if call.shown is not None:
        obj, old = (each and call.shown(each) for each in (obj, old))
    name = call.name
    if not name and operation == "CREATE" and obj is not None:
        name = obj["metadata"].get("name", "")
    namespace = call.namespace
    if call.kind.plural == "namespaces" and not call.kind.group:
        namespace = name
    # Admission sees a patch as an update or a create.
    options: Object = {"kind": f"{operation.title()}Options", "apiVersion": "meta.k8s.io/v1"}
    if call.options is None:
        options |= {each: given for each in _OPTIONS if (given := call.request.query.get(each))}
    else:
        options |= call.options
    if call.dry_run:
        options["dryRun"] = ["All"]
    return AdmissionRequest(
        operation=operation,
        kind=call.kind,
        subresource=call.target.subresource,
        namespace=namespace,
        name=name,
        obj=obj,
        old=old,
        user=call.user,
        dry_run=call.dry_run,
        options=None if operation == CONNECT else options,
    )


Invoked = set[tuple[str, str, bytes]]
"""The mutating policies to reinvoke after later changes, as (policy, binding, param key)."""


async def mutated(
    call: Call, request: AdmissionRequest, invoked: Invoked, *, again: bool = False
) -> AdmissionRequest:
    """Run the MutatingAdmissionPolicies; return the admission request with the mutated object.

    The same request is returned if nothing changed. The first pass adds to the set ``invoked`` the
    policies that ask for reinvocation. A second pass, with ``again=True``, runs only those. Raises
    ``StatusError``.
    """
    checked_at = call.server.cache.revision
    made, refusals = await _mutation(call, request, invoked, again)
    if refusals and await call.caught_up(checked_at):
        made, refusals = await _mutation(call, request, invoked, again)
    check(made, refusals)
    return made


async def _mutation(
    call: Call, request: AdmissionRequest, invoked: Invoked, again: bool
) -> "tuple[AdmissionRequest, list[MutationDenial]]":
    server = call.server
    bound = server.policies.mutating.current(server.cache)
    if not bound or request.is_exempt_from_policies or request.obj is None:
        return request, []
    refusals: list[MutationDenial] = []
    for each in list(invocations(bound, request, server.kinds, server.cache)):
        if isinstance(each, Misconfigured):
            refusals += misconfigured(each)
            continue
        key = each.policy.name, each.binding.name, each.param.key if each.param else b""
        if again and key not in invoked:
            continue
        seen = await _Seen.at_all(call, request, [each])
        obj = await at_version(call, each.kind, request.obj)
        assert obj is not None
        making = attrs.evolve(each, kind=call.taken or each.kind)
        work = partial(mutate, making, obj, seen.values(each))
        made = await call.aside(work)
        refusals += made.refusals
        if made.met and each.policy.again:
            invoked.add(key)
        if made.obj != obj:
            back = await at_version(call, call.kind, made.obj, each.kind)
            request = attrs.evolve(request, obj=back)
    return request, refusals


async def validate(
    call: Call, operation: str, obj: Object | None, old: Object | None = None
) -> None:
    """Run validating admission policies on an object about to be stored or deleted.

    Raises the ``StatusError`` of the first policy that denies the request.
    """
    cache = call.server.cache
    request, checked_at = admission_request(call, operation, obj, old), cache.revision
    if request.is_exempt_from_policies:
        return
    verdict = await _verdict(call, request)
    if verdict.denies and await call.caught_up(checked_at):
        verdict = await _verdict(call, request)
    call.warnings.extend(verdict.warnings)
    for key, value in verdict.annotations.items():
        call.annotate(key, value)
    verdict.check()


async def _verdict(call: Call, request: AdmissionRequest) -> "PolicyDecision":
    from kube_actors.apiserver.admission.policies import PolicyDecision

    server = call.server
    bound = server.policies.validating.current(server.cache)
    met = list(invocations(bound, request, server.kinds, server.cache))
    if not met:
        return PolicyDecision(request)
    seen = await _Seen.at_all(call, request, met)
    return await call.aside(partial(evaluate_policies, request, met, seen.values))


class _Seen:
    """The objects, params and namespace that admission policies get as CEL variables."""

    def __init__(self, call: Call, request: AdmissionRequest) -> None:
        self._call = call
        self._request = request
        self._objects: dict[Kind, tuple[Object | None, Object | None]] = {}
        self._params: dict[Entry, Object] = {}
        self._more = {**authorizer_of(call, request), "namespaceObject": self._namespace()}

    @classmethod
    async def at_all(
        cls, call: Call, request: AdmissionRequest, met: list[Invocation[Any] | Misconfigured[Any]]
    ) -> "_Seen":
        """Convert the request's objects and load the params that the matching policies need.

        ``met`` holds those policies. Each conversion is done once per API version.
        """
        seen = cls(call, request)
        for each in met:
            if isinstance(each, Misconfigured):
                continue
            if each.kind not in seen._objects:
                seen._objects[each.kind] = (
                    await at_version(call, each.kind, request.obj),
                    await at_version(call, each.kind, request.old),
                )
            if each.param is not None and each.param not in seen._params:
                assert each.param_kind is not None
                seen._params[each.param] = await _param(call, each.param_kind, each.param)
        return seen

    def values(self, invocation: Invocation[Any]) -> Mapping[str, Any]:
        """Return the CEL variables for one policy invocation."""
        values = admission_values(self._request, invocation.kind, *self._objects[invocation.kind])
        param = None if invocation.param is None else self._params[invocation.param]
        return {**values, **self._more, "params": param}

    def _namespace(self) -> Object | None:
        if not self._call.namespace:
            return None
        entry = self._call.server.cache.resource("", "namespaces").get("", self._call.namespace)
        return None if entry is None else decode_value(entry.value, entry.revision)


async def at_version(
    call: Call, kind: Kind, obj: Object | None, source: Kind | None = None
) -> Object | None:
    """Convert an object to the API version of ``kind``, for a policy or webhook that expects it.

    ``source`` is the version that the object has, by default that of the request.
    """
    source = source or call.kind
    if obj is None or kind == source or call.shown is not None:
        return obj
    if call.conversion is None:
        return to_served(kind, call.storage, to_stored(source, call.storage, obj))
    value = await call.server.conversion(source).to_stored(obj)
    conversion = call.server.conversion(kind)
    await conversion.prepare((value,))
    return conversion.tree(value, 0)


async def _param(call: Call, kind: Kind, entry: Entry) -> Object:
    if kind.custom is None:
        stored = decode_value(entry.value, entry.revision)
        return to_served(kind, call.server.storage_kind(kind), stored)
    conversion = call.server.conversion(kind)
    await conversion.prepare((entry.value,))
    return conversion.tree(entry.value, entry.revision)


def authorizer_of(call: Call, request: AdmissionRequest) -> dict[str, Any]:
    """Return the CEL variables ``authorizer`` and ``authorizer.requestResource`` for a request.

    Their checks always run on the event loop, because only it may read the RBAC state.
    """
    from kube_actors.api.cel import Authorizer, ResourceCheck

    ask = call.server.side_thread.ask
    authorizer = Authorizer(lambda check, verb: ask(partial(_decide, call, check, verb)))
    kind = request.kind
    own = (kind.group, kind.plural, request.subresource, request.namespace, request.name)
    return {
        "authorizer": authorizer,
        "authorizer.requestResource": ResourceCheck(authorizer, *own),
    }


def _decide(call: Call, check: "PathCheck | ResourceCheck", verb: str) -> "Decision":
    """Evaluate an authorization check that a policy makes through the CEL ``authorizer``."""
    from kube_actors.api.cel import Decision, PathCheck

    user = call.user
    if check.authorizer.account is not None:
        namespace, name = check.authorizer.account
        groups = ("system:serviceaccounts", f"system:serviceaccounts:{namespace}")
        user = User(f"system:serviceaccount:{namespace}:{name}", groups)
    if isinstance(check, PathCheck):
        attributes = Attributes(verb, path=check.path)
    else:
        attributes = Attributes(
            verb, check.group, check.resource, check.subresource, check.namespace, check.name
        )
        # An invalid selector is ignored.
        with contextlib.suppress(errors.StatusError):
            attributes = _narrowed(attributes, check.field_selector)
    allowed = call.server.authorizer.allows(user, attributes)
    return Decision(allowed, call.server.authorizer.reason(user, attributes) if allowed else "")


def _narrowed(attributes: Attributes, selector: str) -> Attributes:
    if not selector:
        return attributes
    return attrs.evolve(attributes, fields=parse_field_selector(selector))
