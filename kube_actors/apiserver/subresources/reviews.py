"""Token, access and rules reviews, which are evaluated at once and never stored."""

import contextlib
import re
from collections.abc import Awaitable, Callable, Iterator
from functools import partial
from typing import Any

import orjson

from kube_actors.api import Cause, Kind, Object, errors
from kube_actors.api.selectors import FieldSelector, parse_field_selector, parse_label_selector
from kube_actors.api.validation import SET_OPERATORS, access_review
from kube_actors.apiserver.auth import Attributes
from kube_actors.apiserver.call import Call, Handler
from kube_actors.apiserver.decoding import decode_object
from kube_actors.apiserver.request import AnyAnswer, User, user_info
from kube_actors.apiserver.verbs.admission import mutate_body, validate_body

_SPECIAL, _ESCAPED = r"([\\,=])", r"\\\1"
_PARSERS = {"fieldSelector": parse_field_selector, "labelSelector": parse_label_selector}


def find_review(kind: Kind) -> Handler | None:
    """Return the handler for a review kind, or None for any other kind."""
    if kind.group not in ("authorization.k8s.io", "authentication.k8s.io"):
        return None
    evaluate = _EVALUATORS.get(kind.plural)
    if evaluate is None:
        return None

    async def handler(call: Call) -> AnyAnswer:
        obj = await call.aside(partial(decode_object, call.request, call.kind, call.warnings))
        obj = await mutate_body(call, call.kind, obj)
        await validate_body(call, obj)
        status = evaluate(call, obj)
        if not isinstance(status, dict):
            status = await status
        return call.answer_body(orjson.dumps({**obj, "status": status}), 201)

    return handler


def _access(call: Call, user: User, obj: Object) -> dict[str, Any]:
    spec = obj.get("spec") or {}
    resource, path = spec.get("resourceAttributes"), spec.get("nonResourceAttributes")
    if (resource is None) == (path is None):
        cause = Cause.invalid(
            "spec.resourceAttributes",
            None,
            "exactly one of nonResourceAttributes or resourceAttributes must be specified",
        )
        raise errors.invalid(call.kind, "", [cause])
    if causes := list(access_review(obj, local=call.kind.namespaced)):
        raise errors.invalid(call.kind, "", causes)
    if resource is not None:
        attributes = Attributes(
            resource.get("verb", ""),
            resource.get("group", ""),
            resource.get("resource", ""),
            resource.get("subresource", ""),
            resource.get("namespace", ""),
            resource.get("name", ""),
            fields=_fields(resource.get("fieldSelector") or {}),
        )
    else:
        assert path is not None
        attributes = Attributes(path.get("verb", ""), path=path.get("path", ""))
    authorizer = call.server.authorizer
    allowed = authorizer.allows(user, attributes)
    reason = (
        authorizer.reason(user, attributes) if allowed else authorizer.refusal(user, attributes)
    )
    explanations = {"reason": reason, "evaluationError": "; ".join(_unread(resource or {}))}
    return {"allowed": allowed, **{key: text for key, text in explanations.items() if text}}


def _unread(attributes: Object) -> Iterator[str]:
    """Yield an error message for each selector that cannot be parsed."""
    for key, parse in _PARSERS.items():
        selector = attributes.get(key) or {}
        operators = {each.get("operator") for each in selector.get("requirements", ())}
        understood = operators <= set(SET_OPERATORS)
        try:
            parse(selector.get("rawSelector", ""))
        except errors.StatusError:
            understood = False
        if not understood:
            yield f"spec.resourceAttributes.{key} ignored due to parse error"


def _fields(selector: Object) -> FieldSelector:
    """Parse a review's field selector; ignoring invalid parts only makes the check stricter."""
    if selector.get("rawSelector"):
        with contextlib.suppress(errors.StatusError):
            return parse_field_selector(selector["rawSelector"])
    texts = [
        f"{each['key']}={re.sub(_SPECIAL, _ESCAPED, each['values'][0])}"
        for each in selector.get("requirements") or ()
        if each.get("operator") == "In" and len(each.get("values") or ()) == 1
    ]
    return parse_field_selector(",".join(texts))


def _self_access(call: Call, obj: Object) -> dict[str, Any]:
    return _access(call, call.user, obj)


def _subject_access(call: Call, obj: Object) -> dict[str, Any]:
    spec = obj.get("spec") or {}
    if not spec.get("user") and not spec.get("groups"):
        cause = Cause.invalid("spec.user", "", "at least one of user or group must be specified")
        raise errors.invalid(call.kind, "", [cause])
    user = User(spec.get("user", ""), tuple(spec.get("groups") or ()), spec.get("uid", ""))
    return _access(call, user, obj)


def _local_access(call: Call, obj: Object) -> dict[str, Any]:
    spec = obj.get("spec") or {}
    resource_attributes = spec.get("resourceAttributes")
    if resource_attributes is not None and resource_attributes.get("namespace") != call.namespace:
        path = "spec.resourceAttributes.namespace"
        cause = Cause.invalid(
            path,
            resource_attributes.get("namespace", ""),
            f"must match metadata.namespace: {call.namespace}",
        )
        raise errors.invalid(call.kind, "", [cause])
    if spec.get("nonResourceAttributes") is not None:
        cause = Cause.invalid(
            "spec.nonResourceAttributes",
            spec["nonResourceAttributes"],
            "disallowed on this kind of request",
        )
        raise errors.invalid(call.kind, "", [cause])
    return _subject_access(call, obj)


def _self_rules(call: Call, obj: Object) -> dict[str, Any]:
    namespace = (obj.get("spec") or {}).get("namespace", "")
    if not namespace:
        raise errors.bad_request("no namespace on request")
    everything = {"verbs": ["*"], "apiGroups": ["*"], "resources": ["*"]}
    paths = {"verbs": ["*"], "nonResourceURLs": ["*"]}
    if "system:masters" in call.user.groups:
        return {"resourceRules": [everything], "nonResourceRules": [paths], "incomplete": False}
    resource_rules: list[Object] = []
    path_rules: list[Object] = []
    for rule in call.server.authorizer.rules_of(call.user):
        if rule.namespace not in ("", namespace):
            continue
        (path_rules if "nonResourceURLs" in rule.source else resource_rules).append(rule.source)
    status = {"resourceRules": resource_rules, "nonResourceRules": path_rules, "incomplete": False}
    absent = call.server.authorizer.unresolved(call.user, namespace)
    return {**status, "evaluationError": absent} if absent else status


def _self_subject(call: Call, obj: Object) -> dict[str, Any]:
    return {"userInfo": user_info(call.user)}


async def _token(call: Call, obj: Object) -> dict[str, Any]:
    spec = obj.get("spec") or {}
    token = spec.get("token", "")
    if not token:
        raise errors.bad_request("token is required for TokenReview in authentication")
    server = call.server
    wanted = tuple(spec.get("audiences") or ())
    now_s = server.clock.now()
    verified = await server.tokens.verify(token, now_s, server.read_index.wait, wanted)
    if verified is None:
        return {"user": {}, "error": server.tokens.fault(token, now_s, wanted)}
    return {
        "authenticated": True,
        "user": user_info(verified.user),
        "audiences": list(verified.audiences),
    }


_Status = dict[str, Any]
_EVALUATORS: dict[str, Callable[[Call, Object], _Status | Awaitable[_Status]]] = {
    "localsubjectaccessreviews": _local_access,
    "selfsubjectaccessreviews": _self_access,
    "selfsubjectreviews": _self_subject,
    "selfsubjectrulesreviews": _self_rules,
    "subjectaccessreviews": _subject_access,
    "tokenreviews": _token,
}
