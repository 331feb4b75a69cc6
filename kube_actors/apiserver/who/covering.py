"""Whether some rules allow all that other rules allow. Pure.

A rule is broken into atoms: one verb, one group, one resource and at most one name, or one verb and
one URL. An atom is allowed by one rule as a whole or not at all, so rules need not be looked at
together. A wildcard is only covered by a wildcard: resources that nobody has named yet count too.
"""

from collections.abc import Iterable, Iterator

from kube_actors.api import Object, quote

ANY = "*"


def uncovered(held: Iterable[Object], wanted: Iterable[Object]) -> list[Object]:
    """Return the atoms of ``wanted`` PolicyRules that no ``held`` one allows, in their order."""
    owned = list(held)
    return [
        atom
        for rule in wanted
        for atom in atoms(rule)
        if not any(_covers(owner, atom) for owner in owned)
    ]


def atoms(rule: Object) -> Iterator[Object]:
    """Yield the atoms of a PolicyRule, each a PolicyRule of its own."""
    names = rule.get("resourceNames") or ()
    verbs = rule.get("verbs") or ()
    for group in rule.get("apiGroups") or ():
        for resource in rule.get("resources") or ():
            for verb in verbs:
                atom = {"apiGroups": [group], "resources": [resource], "verbs": [verb]}
                yield from ({**atom, "resourceNames": [name]} for name in names)
                if not names:
                    yield atom
    for url in rule.get("nonResourceURLs") or ():
        for verb in verbs:
            yield {"nonResourceURLs": [url], "verbs": [verb]}


def _covers(owner: Object, atom: Object) -> bool:
    if not _has(owner, "verbs", atom):
        return False
    if "nonResourceURLs" in atom:
        urls = owner.get("nonResourceURLs") or ()
        return any(url_matches(pattern, atom["nonResourceURLs"][0]) for pattern in urls)
    if not _has(owner, "apiGroups", atom):
        return False
    resources = owner.get("resources") or ()
    if not any(_resource_matches(pattern, atom["resources"][0]) for pattern in resources):
        return False
    names = owner.get("resourceNames") or ()
    return not names or ("resourceNames" in atom and atom["resourceNames"][0] in names)


def _has(owner: Object, field: str, atom: Object) -> bool:
    owned = owner.get(field) or ()
    return ANY in owned or atom[field][0] in owned


def _resource_matches(pattern: str, resource: str) -> bool:
    """Say whether ``pods/log`` is meant by itself, by ``*/log`` or by ``*``."""
    if pattern in (ANY, resource):
        return True
    _, slash, subresource = resource.partition("/")
    return bool(slash) and pattern == f"*/{subresource}"


def url_matches(pattern: str, url: str) -> bool:
    """Say whether a URL, or a pattern that ends in ``*``, lies within ``pattern``."""
    return url == pattern or (pattern.endswith(ANY) and url.startswith(pattern.rstrip(ANY)))


def described(missing: Iterable[Object]) -> str:
    """Return atoms as Kubernetes names those that are missing: a line each, in order.

    Atoms of one group, resource and name become one line with all their verbs.
    """
    verbs: dict[tuple[str, ...], list[str]] = {}
    lines = set()
    for atom in missing:
        if "nonResourceURLs" in atom:
            lines.add(_line(atom))
        else:
            about = (*atom["apiGroups"], *atom["resources"], *atom.get("resourceNames", ()))
            verbs.setdefault(about, []).extend(atom["verbs"])
    for (group, resource, *names), found in verbs.items():
        rule = {"apiGroups": [group], "resources": [resource], "resourceNames": names}
        lines.add(_line({**rule, "verbs": found}))
    return "\n".join(sorted(lines))


_SHOWN = (
    ("APIGroups", "apiGroups"),
    ("Resources", "resources"),
    ("NonResourceURLs", "nonResourceURLs"),
    ("ResourceNames", "resourceNames"),
    ("Verbs", "verbs"),
)


def _line(rule: Object) -> str:
    parts = (f"{label}:{listed(rule[field])}" for label, field in _SHOWN if rule.get(field))
    return "{" + ", ".join(parts) + "}"


def listed(texts: Iterable[str]) -> str:
    """Return texts as Go prints a slice of them with ``%q``."""
    return "[" + " ".join(quote(text) for text in texts) + "]"
