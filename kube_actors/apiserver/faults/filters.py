"""Finds the filters of a fault rule that no request can match, and suggests what was meant. Pure.

A custom resource may be defined after its rule. So an unknown resource is reported only if no
definition could have that name, or if it is another name of a known kind.
"""

import re
from collections.abc import Callable, Iterable, Sequence
from difflib import get_close_matches
from fnmatch import fnmatchcase
from functools import partial
from typing import Final, NamedTuple

from kube_actors.api import BUILTIN, Object
from kube_actors.faults import KINDS, WRITES, FaultRule

_VERBS: Final = ("get", "list", "watch", "create", "update", "patch", "delete", "deletecollection")
_METHODS: Final = {"post": "create", "put": "update", "apply": "patch", "replace": "update"}
_NAME: Final = r"[a-z0-9*?\[\]!-]*"


class Resource(NamedTuple):
    """A resource that the API serves, with its singular, kind and short names as ``aliases``."""

    group: str
    plural: str
    aliases: tuple[str, ...]


def check_filters(rule: FaultRule, definitions: Iterable[Object]) -> None:
    """Raise ValueError for an entry of a filter that can match nothing."""
    known = _known(definitions)
    checks: dict[str, Callable[[str], str]] = {
        "verbs": partial(_verb_problem, rule),
        "groups": partial(_group_problem, known),
        "resources": partial(_resource_problem, rule, known),
        "namespaces": _namespace_problem,
    }
    for name, check in checks.items():
        for entry in getattr(rule, name):
            if problem := check(entry):
                raise ValueError(f"{name}: {entry!r} can match nothing: {problem}")


def unknown_resources(rule: FaultRule, definitions: Iterable[Object]) -> list[str]:
    """Return a warning for each of a rule's resources that the API does not serve now."""
    plurals = [known.plural for known in _known(definitions) if _in_groups(rule, known)]
    return [
        f"resources: {entry!r} matches no resource of this cluster{_suggestion(entry, plurals)}"
        for entry in rule.resources
        if not _matches(entry.partition("/")[0], plurals)
    ]


def _known(definitions: Iterable[Object]) -> list[Resource]:
    custom = []
    for definition in definitions:
        names = definition["spec"]["names"]
        aliases = (names["kind"].lower(), names.get("singular", ""), *names.get("shortNames", ()))
        custom.append(Resource(definition["spec"]["group"], names["plural"], aliases))
    builtin = (Resource(k.group, k.plural, (k.singular, *k.short_names)) for k in BUILTIN.all())
    return [*builtin, *custom]


def _matches(pattern: str, words: Iterable[str]) -> bool:
    return any(fnmatchcase(word, pattern) for word in words)


def _in_groups(rule: FaultRule, resource: Resource) -> bool:
    return any(fnmatchcase(resource.group, group) for group in rule.groups or ("*",))


def _suggestion(word: str, words: Iterable[str]) -> str:
    close = get_close_matches(word.lower(), sorted(words), 1)
    return f"; did you mean {close[0]!r}?" if close else ""


def _possible_verbs(rule: FaultRule) -> Sequence[str]:
    if KINDS[rule.fault].of_events:
        return ("watch",)
    match rule.fault, 0 if rule.beyond else rule.code:
        case "cut-head" | "cut-answer" | "slow-answer", _:
            return [verb for verb in _VERBS if verb != "watch"]
        case "expire-page", _:
            return ("list",)
        case "stale-read", _:
            return ("get", "list", "watch")
        case "status", 409:
            return sorted(WRITES)
        case "status", 410:
            return ("list", "watch")
        case _:
            return _VERBS


def _verb_problem(rule: FaultRule, verb: str) -> str:
    if _matches(verb, possible := _possible_verbs(rule)):
        return ""
    hint = "" if verb in _VERBS else _suggestion(_METHODS.get(verb.lower(), verb), possible)
    return f"this fault applies to {', '.join(possible)}{hint}"


def _group_problem(known: Sequence[Resource], group: str) -> str:
    groups = {resource.group for resource in known}
    if _matches(group, groups) or re.fullmatch(rf"{_NAME}[.*][a-z0-9.*?\[\]!-]*", group):
        return ""
    if group in ("core", "v1"):
        return "the core group is ''"
    name = group.partition("/")[0]
    longer = [full for full in groups if full.startswith(f"{name}.")]
    return f"it is not an API group{_suggestion(min(longer, default=name), groups)}"


def _resource_problem(rule: FaultRule, known: Sequence[Resource], entry: str) -> str:
    plural, slash, subresource = entry.partition("/")
    chosen = [resource for resource in known if _in_groups(rule, resource)]
    if _matches(plural, plurals := [resource.plural for resource in chosen]):
        kinds = [kind for kind in BUILTIN.all() if kind.plural == plural]
        served = {"status", "scale", *(name for kind in kinds for name in kind.subresources)}
        if slash and kinds and not _matches(subresource, served):
            return f"{plural} has no such subresource{_suggestion(subresource, served)}"
        return ""
    word = plural.lower().partition(".")[0]
    for resource in chosen:
        if word in (resource.plural, *resource.aliases):
            return f"use the plural name; did you mean {resource.plural + slash + subresource!r}?"
    if not (plural and re.fullmatch(_NAME, plural)):
        return f"use the plural name in lower case, without its group{_suggestion(word, plurals)}"
    # The group of a custom resource has a dot.
    if rule.groups and not any(set(group) & set(".*?") for group in rule.groups):
        for resource in (resource for resource in known if resource.plural == plural):
            return f"it is in the group {resource.group!r}"
        return f"these groups have no such resource{_suggestion(word, plurals)}"
    return ""


def _namespace_problem(namespace: str) -> str:
    is_valid = re.fullmatch(_NAME, namespace)
    return "" if is_valid else "a namespace has only lower-case letters, digits and hyphens"
