"""Validation of FlowSchemas and priority levels."""

import math
from collections.abc import Iterator

from kube_actors.api import names
from kube_actors.api.builtin_kinds import ALL_VERBS
from kube_actors.api.causes import Cause, Causes, Tree
from kube_actors.api.defaults import EXEMPT, MANDATORY, flow_control_objects
from kube_actors.api.validation.numbers import named, one_of, wildcard_list

_VERBS = tuple(sorted((*ALL_VERBS, "proxy")))
_PRECEDENCE_MAX = 10_000
_QUEUES_MAX = 10_000_000
_ENTROPY_BITS_MAX = 60
_SUBJECTS = {"Group": "group", "ServiceAccount": "serviceAccount", "User": "user"}


def _fixed(obj: Tree) -> Causes:
    name, spec = obj["metadata"].get("name"), obj.get("spec") or {}
    for each in flow_control_objects() if name in MANDATORY else ():
        same = (each["kind"], each["metadata"]["name"]) == (obj.get("kind"), name)
        if same and {**spec, "exempt": None} != {**each["spec"], "exempt": None}:
            but = " except the 'spec.exempt' field" if "exempt" in each["spec"] else ""
            yield Cause.invalid("spec", spec, f"spec of '{name}'{but} must equal the fixed value")


def flow_schema(obj: Tree) -> Causes:
    """Validate a FlowSchema (``ValidateFlowSchema``)."""
    yield from _fixed(obj)
    spec = obj.get("spec") or {}
    precedence, path = spec.get("matchingPrecedence") or 0, "spec.matchingPrecedence"
    if precedence <= 0:
        yield Cause.invalid(path, precedence, "must be a positive value")
    if precedence > _PRECEDENCE_MAX:
        yield Cause.invalid(path, precedence, f"must not be greater than {_PRECEDENCE_MAX}")
    if precedence == 1 and obj["metadata"].get("name") != EXEMPT:
        detail = "only the schema named 'exempt' may have matchingPrecedence 1"
        yield Cause.invalid(path, precedence, detail)
    method = spec.get("distinguisherMethod")
    if method is not None and method.get("type") not in ("ByNamespace", "ByUser"):
        path = "spec.distinguisherMethod.type"
        yield Cause.not_supported(path, method, ("ByNamespace", "ByUser"))
    level, path = spec.get("priorityLevelConfiguration") or {}, "spec.priorityLevelConfiguration"
    if not level.get("name"):
        yield Cause.required(f"{path}.name", "must reference a priority level")
    else:
        yield from named(level["name"], f"{path}.name", names.dns1123_subdomain)
    for index, rule in enumerate(spec.get("rules") or ()):
        yield from _rule(rule, f"spec.rules[{index}]")


def _rule(rule: Tree, path: str) -> Causes:
    if not rule.get("subjects"):
        yield Cause.required(f"{path}.subjects", "subjects must contain at least one value")
    for index, subject in enumerate(rule.get("subjects") or ()):
        yield from _subject(subject, f"{path}.subjects[{index}]")
    resources, urls = rule.get("resourceRules") or [], rule.get("nonResourceRules") or []
    if not resources and not urls:
        detail = "at least one of resourceRules and nonResourceRules has to be non-empty"
        yield Cause.required(path, detail)
    for index, one in enumerate(resources):
        yield from _resource_rule(one, f"{path}.resourceRules[{index}]")
    for index, one in enumerate(urls):
        yield from _url_rule(one, f"{path}.nonResourceRules[{index}]")


def _subject(subject: Tree, path: str) -> Causes:
    kind = subject.get("kind") or ""
    if kind not in _SUBJECTS:
        yield Cause.not_supported(f"{path}.kind", kind, tuple(_SUBJECTS))
        return
    key = _SUBJECTS[kind]
    found = subject.get(key)
    if found is None:
        detail = f"{key} is required when subject kind is '{kind}'"
        yield Cause.required(f"{path}.{key}", detail)
    else:
        if not found.get("name"):
            yield Cause.required(f"{path}.{key}.name")
        elif kind == "ServiceAccount" and found["name"] != "*":
            yield from named(found["name"], f"{path}.{key}.name", names.dns1123_subdomain)
        if kind == "ServiceAccount" and not found.get("namespace"):
            detail = "must specify namespace for service account"
            yield Cause.required(f"{path}.{key}.namespace", detail)
        elif kind == "ServiceAccount":
            yield from named(found["namespace"], f"{path}.{key}.namespace", names.dns1123_label)
    for other, name in _SUBJECTS.items():
        if other != kind and subject.get(name) is not None:
            detail = f"{name} is forbidden when subject kind is not '{other}'"
            yield Cause.forbidden(f"{path}.{name}", detail)


def _verbs(rule: Tree, path: str) -> Causes:
    verbs, path = rule.get("verbs") or [], f"{path}.verbs"
    yield from wildcard_list(verbs, path, "verbs", "verbs must contain at least one value")
    if "*" not in verbs and not set(verbs) <= set(_VERBS):
        yield Cause.not_supported(path, verbs, _VERBS)


def _resource_rule(rule: Tree, path: str) -> Causes:
    yield from _verbs(rule, path)
    for key, noun in (("apiGroups", "api group"), ("resources", "resource")):
        detail = f"resource rules must supply at least one {noun}"
        yield from wildcard_list(rule.get(key) or [], f"{path}.{key}", f"{noun}s", detail)
    namespaces = rule.get("namespaces") or []
    if namespaces or not rule.get("clusterScope"):
        detail = "resource rules that are not cluster scoped must supply at least one namespace"
        yield from wildcard_list(namespaces, f"{path}.namespaces", "namespaces", detail)
    if "*" not in namespaces:
        intro = "each member of this list must be '*' or a DNS-1123 label; "
        for index, namespace in enumerate(namespaces):
            for fault in names.dns1123_label(namespace):
                yield Cause.invalid(f"{path}.namespaces[{index}]", namespace, intro + fault)


def _url_rule(rule: Tree, path: str) -> Causes:
    yield from _verbs(rule, path)
    urls, path = rule.get("nonResourceURLs") or [], f"{path}.nonResourceURLs"
    detail = "nonResourceURLs must contain at least one value"
    yield from wildcard_list(urls, path, "non-resource URLs", detail)
    if "*" not in urls:
        for index, url in enumerate(urls):
            yield from (Cause.invalid(f"{path}[{index}]", url, fault) for fault in _url_faults(url))


def _url_faults(url: str) -> Iterator[str]:
    """Yield the first error in a non-resource URL, which may end in a wildcard."""
    if url == "/":
        return
    stars = url.count("*")
    if not url:
        yield "must not be empty"
    elif not url.startswith("/"):
        yield "must start with slash"
    elif " " in url:
        yield "must not contain white-space"
    elif "//" in url:
        yield "must not contain double slash"
    elif stars > 1 or (stars and not url.endswith("/*")):
        yield "wildcard can only do suffix matching"


def priority_level(obj: Tree) -> Causes:
    """Validate a PriorityLevelConfiguration (``ValidatePriorityLevelConfiguration``)."""
    yield from _fixed(obj)
    spec = obj.get("spec") or {}
    kind, limited = spec.get("type") or "", spec.get("limited")
    if (obj["metadata"].get("name") == EXEMPT) != (kind == "Exempt"):
        detail = "type must be 'Exempt' if and only if name is 'exempt'"
        yield Cause.invalid("spec.type", kind, detail)
    if kind not in ("Exempt", "Limited"):
        yield from one_of(spec, "type", "spec", ("Exempt", "Limited"), required=True)
    elif kind == "Exempt":
        if limited is not None:
            yield Cause.forbidden("spec.limited", "must be nil if the type is not Limited")
        yield from _shares(spec.get("exempt") or {}, "spec.exempt")
    else:
        if spec.get("exempt") is not None:
            yield Cause.forbidden("spec.exempt", "must be nil if the type is Limited")
        if limited is None:
            yield Cause.required("spec.limited", "must not be empty when type is Limited")
        else:
            yield from _shares(limited, "spec.limited")
            yield from _response(limited.get("limitResponse") or {}, "spec.limited.limitResponse")


def _shares(spec: Tree, path: str) -> Causes:
    if (shares := spec.get("nominalConcurrencyShares") or 0) < 0:
        detail = "must be a non-negative integer"
        yield Cause.invalid(f"{path}.nominalConcurrencyShares", shares, detail)
    if not 0 <= (lent := spec.get("lendablePercent") or 0) <= 100:
        detail = "must be between 0 and 100, inclusive"
        yield Cause.invalid(f"{path}.lendablePercent", lent, detail)
    if (limit := spec.get("borrowingLimitPercent") or 0) < 0:
        detail = "if specified, must be a non-negative integer"
        yield Cause.invalid(f"{path}.borrowingLimitPercent", limit, detail)


def _response(response: Tree, path: str) -> Causes:
    kind, queuing = response.get("type") or "", response.get("queuing")
    if kind not in ("Queue", "Reject"):
        yield from one_of(response, "type", path, ("Queue", "Reject"), required=True)
    elif kind == "Reject" and queuing is not None:
        detail = "must be nil if limited.limitResponse.type is not Limited"
        yield Cause.forbidden(f"{path}.queuing", detail)
    elif kind == "Queue" and queuing is None:
        detail = "must not be empty if limited.limitResponse.type is Limited"
        yield Cause.required(f"{path}.queuing", detail)
    elif queuing is not None:
        yield from _queuing(queuing, f"{path}.queuing")


def _queuing(queuing: Tree, path: str) -> Causes:
    queues, hand = queuing.get("queues") or 0, queuing.get("handSize") or 0
    length = queuing.get("queueLengthLimit") or 0
    if length <= 0:
        yield Cause.invalid(f"{path}.queueLengthLimit", length, "must be positive")
    if queues <= 0:
        yield Cause.invalid(f"{path}.queues", queues, "must be positive")
    elif queues > _QUEUES_MAX:
        yield Cause.invalid(f"{path}.queues", queues, f"must not be greater than {_QUEUES_MAX}")
    if hand <= 0:
        yield Cause.invalid(f"{path}.handSize", hand, "must be positive")
    elif hand > queues:
        detail = f"should not be greater than queues ({queues})"
        yield Cause.invalid(f"{path}.handSize", hand, detail)
    elif math.ceil(math.log2(queues) * hand) > _ENTROPY_BITS_MAX:
        detail = (
            f"required entropy bits of deckSize {queues} and handSize {hand} should not be "
            f"greater than {_ENTROPY_BITS_MAX}"
        )
        yield Cause.invalid(f"{path}.handSize", hand, detail)
