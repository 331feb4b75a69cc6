"""serviceaccounts/token: issues a service account token with an expiry and audiences.

It may be bound to a pod that runs as the account, a secret or a node. The request is rejected if
that object's uid differs, and the token is invalid once the object is gone. Source: the API
reference, TokenRequest.
"""

from datetime import UTC, datetime
from functools import partial
from typing import Any

import orjson

from kube_actors.api import Cause, Object, errors, subresource_kind
from kube_actors.apiserver.admission import restrict_token
from kube_actors.apiserver.auth import Attributes, audiences, service_account_claims
from kube_actors.apiserver.call import Call
from kube_actors.apiserver.decoding import decode_part
from kube_actors.apiserver.request import ApiServerResponse
from kube_actors.apiserver.verbs.admission import mutate_body, validate_body

_KIND = subresource_kind("authentication.k8s.io", "TokenRequest")
_SHORTEST_S, _LONGEST_S, _DEFAULT_S = 600, 1 << 32, 3600
_MOUNTED_S, _EXTENDED_S = 3607, 365 * 24 * 3600
"""The lifetime that marks an auto-mounted token, and its real lifetime.

Such a token is renewed on schedule, but stays valid for a year for clients that never reload it.
"""
_BINDABLE = {"Pod": "pods", "Secret": "secrets", "Node": "nodes"}


async def request_token(call: Call) -> ApiServerResponse:
    """Handle a TokenRequest and respond 201; raises ``StatusError`` 400, 403, 404, 409 or 422."""
    server = call.server
    signer = server.tokens.signer
    if signer is None:
        raise errors.service_unavailable("this cluster has no service-account signing key")
    body = decode_part(call.request, _KIND, call.warnings)
    metadata = {"name": call.name, "namespace": call.namespace, **(body.get("metadata") or {})}
    requested_spec = {"expirationSeconds": _DEFAULT_S, **(body.get("spec") or {})}
    body = await mutate_body(call, _KIND, {**body, "metadata": metadata, "spec": requested_spec})
    spec = dict(body.get("spec") or {})
    expires_s = spec.get("expirationSeconds")
    expires_s = _DEFAULT_S if expires_s is None else expires_s
    await validate_body(call, body)
    check_request(call.namespace, call.name, body.get("metadata") or {}, expires_s)
    await server.read_index.wait()
    uid = call.entry(call.name).decode()["metadata"]["uid"]
    if (given := (body.get("metadata") or {}).get("uid")) and given != uid:
        detail = (
            f"the UID in the token request ({given}) does not match the UID of the service "
            f"account ({uid})"
        )
        raise errors.conflict(errors.Resource(_KIND.group, _KIND.kind), call.name, detail)
    account = (call.namespace, call.name)
    restrict_token(call.user, server.cache, account, spec, partial(_may_ask, call))
    wanted = tuple(spec.get("audiences") or audiences(server.config))
    claims = service_account_claims(
        issuer=server.config.issuer,
        audiences=wanted,
        namespace=call.namespace,
        name=call.name,
        uid=uid,
        now_s=server.clock.now(),
        expires_s=expires_s,
        token_id=server.uid(),
        bound_to=_bound_to(call, spec.get("boundObjectRef")),
    )
    expires = datetime.fromtimestamp(claims["exp"], UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
    bound, for_api = claims["kubernetes.io"], not set(wanted) - set(audiences(server.config))
    if expires_s == _MOUNTED_S and "pod" in bound and for_api:
        bound["warnafter"], claims["exp"] = claims["exp"], claims["iat"] + _EXTENDED_S
    answer = {
        "kind": "TokenRequest",
        "apiVersion": "authentication.k8s.io/v1",
        "metadata": {"name": call.name, "namespace": call.namespace},
        "spec": {**spec, "audiences": list(wanted), "expirationSeconds": expires_s},
        "status": {"token": signer.sign(claims), "expirationTimestamp": expires},
    }
    return call.answer_body(orjson.dumps(answer), 201)


def check_request(namespace: str, name: str, metadata: Object, expires_s: int) -> None:
    """Raise ``StatusError`` 422 if the metadata contradicts the URL or the lifetime is invalid."""
    causes = []
    if metadata.get("name", name) not in ("", name):
        text = "must match the service account name if specified"
        causes.append(Cause.invalid("metadata.name", metadata["name"], text))
    if metadata.get("namespace", namespace) not in ("", namespace):
        text = "must match the service account namespace if specified"
        causes.append(Cause.invalid("metadata.namespace", metadata["namespace"], text))
    if expires_s < _SHORTEST_S:
        text = "may not specify a duration less than 10 minutes"
        causes.append(Cause.invalid("spec.expirationSeconds", expires_s, text))
    elif expires_s > _LONGEST_S:
        text = "may not specify a duration larger than 2^32 seconds"
        causes.append(Cause.invalid("spec.expirationSeconds", expires_s, text))
    if causes:
        raise errors.invalid(_KIND, name, causes)


def _may_ask(call: Call, audience: str) -> bool:
    """Check whether RBAC lets a node request a token audience that none of its pods uses."""
    verb = "request-serviceaccounts-token-audience"
    attributes = Attributes(verb, "", audience, namespace=call.namespace, name=call.name)
    return call.server.authorizer.allows(call.user, attributes)


def _bound_to(call: Call, reference: Object | None) -> dict[str, dict[str, str]]:
    """Resolve a ``boundObjectRef`` into the token's ``pod``, ``secret`` or ``node`` claims."""
    if reference is None:
        return {}
    kind, name = reference.get("kind", ""), reference.get("name", "")
    group, _, version = (reference.get("apiVersion") or "").rpartition("/")
    plural = None if group else _BINDABLE.get(kind)
    if plural is None:
        detail = f"{group}/{version}, Kind={kind}"
        raise errors.bad_request(f"cannot bind token to object of type {detail}")
    cache = call.server.cache
    entry = cache.resource("", plural).get("" if kind == "Node" else call.namespace, name)
    if entry is None:
        raise errors.not_found(errors.Resource("", plural, kind), name)
    found = entry.decode()
    account = (found.get("spec") or {}).get("serviceAccountName", "")
    if kind == "Pod" and account != call.name:
        raise errors.bad_request(
            f'cannot bind token for serviceaccount "{call.name}" to pod running with '
            f'serviceaccount name "{account}"'
        )
    uid, given = found["metadata"]["uid"], reference.get("uid") or ""
    if given not in ("", uid):
        detail = (
            f"the UID in the bound object reference ({given}) does not match the UID in record. "
            "The object might have been deleted and then recreated"
        )
        raise errors.conflict(errors.Resource("", kind, kind), name, detail)
    bound: dict[str, dict[str, Any]] = {kind.lower(): {"name": name, "uid": uid}}
    node = (found.get("spec") or {}).get("nodeName") if kind == "Pod" else ""
    if node:
        known = cache.resource("", "nodes").get("", node)
        bound["node"] = {"name": node}
        if known is not None:
            bound["node"]["uid"] = known.decode()["metadata"]["uid"]
    return bound
