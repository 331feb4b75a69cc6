"""Validation of the rules and match conditions of webhooks and admission policies."""

from collections.abc import Iterable, Sequence

from kube_actors.api import names
from kube_actors.api.causes import Cause, Causes, Tree
from kube_actors.api.cel import BOOL, Environment
from kube_actors.api.cel.admission import Expression
from kube_actors.api.validation.numbers import named, unseen, wildcard_list

_ANY = "*"
_OPERATIONS = ("*", "CONNECT", "CREATE", "DELETE", "UPDATE")
_SCOPES = ("*", "Cluster", "Namespaced")
_CONDITIONS_MAX = 64


def conditions(found: Sequence[Tree], environment: Environment, path: str) -> Causes:
    """Validate ``matchConditions``, compiling each expression in the CEL ``environment``."""
    if len(found) > _CONDITIONS_MAX:
        yield Cause.too_many(path, len(found), _CONDITIONS_MAX)
    seen: set[str] = set()
    for index, condition in enumerate(found[:_CONDITIONS_MAX]):
        here, name = f"{path}[{index}]", condition.get("name") or ""
        text = condition.get("expression") or ""
        if not text.strip():
            yield Cause.required(f"{here}.expression")
        elif error := Expression.of(text, environment, (BOOL,)).error:
            yield Cause.invalid(f"{here}.expression", text, error)
        if not name:
            yield Cause.required(f"{here}.name")
            continue
        yield from named(name, f"{here}.name", names.qualified_name)
        yield from unseen(name, f"{here}.name", seen)


def request_rule(rule: Tree, here: str) -> Causes:
    """Validate a ``RuleWithOperations`` of a webhook or policy; ``here`` is its field path."""
    operations = rule.get("operations") or []
    yield from wildcard_list(operations, f"{here}.operations", "operations")
    for index, operation in enumerate(operations):
        if operation not in _OPERATIONS:
            yield Cause.not_supported(f"{here}.operations[{index}]", operation, _OPERATIONS)
    yield from wildcard_list(rule.get("apiGroups") or [], f"{here}.apiGroups", "API groups")
    versions = rule.get("apiVersions") or []
    yield from wildcard_list(versions, f"{here}.apiVersions", "API versions")
    for index, version in enumerate(versions):
        if not version:
            yield Cause.required(f"{here}.apiVersions[{index}]")
    yield from _resources(rule.get("resources") or [], f"{here}.resources")
    if "scope" in rule and rule["scope"] not in _SCOPES:
        yield Cause.not_supported(f"{here}.scope", rule["scope"], _SCOPES)


def _resources(resources: Sequence[str], path: str) -> Causes:
    if not resources:
        yield Cause.required(path)
    whole: set[str] = set()
    everywhere: set[str] = set()
    for index, each in enumerate(resources):
        if not each:
            yield Cause.required(f"{path}[{index}]")
        resource, slash, subresource = each.partition("/")
        if not slash:
            continue
        for covered, shown in (
            (resource in whole, f"{resource}/*"),
            (subresource in everywhere, f"*/{subresource}"),
        ):
            if covered:
                detail = f"if '{shown}' is present, must not specify {each}"
                yield Cause.invalid(f"{path}[{index}]", each, detail)
        if subresource == _ANY:
            whole.add(resource)
        if resource == _ANY:
            everywhere.add(subresource)
    if len(resources) > 1 and "*/*" in resources:
        detail = "if '*/*' is present, must not specify other resources"
        yield Cause.invalid(path, list(resources), detail)
    if _ANY in resources and _has_plain(resources):
        detail = "if '*' is present, must not specify other resources without subresources"
        yield Cause.invalid(path, list(resources), detail)


def _has_plain(resources: Iterable[str]) -> bool:
    return any(each and each != _ANY and "/" not in each for each in resources)
