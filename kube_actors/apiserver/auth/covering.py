"""Check whether one set of RBAC rules covers another. Pure.

A rule is split into atoms: one verb, group and resource with at most one name, or one verb and URL.
A single rule allows an atom entirely or not at all, so rules never need combining. Only a wildcard
covers a wildcard, since it includes future resources.
"""

from collections.abc import Iterable, Iterator
from functools import reduce
from itertools import product
from operator import or_

from kube_actors.api import Object, quote

ANY = "*"
_DESCRIBED_CHARS_MAX = 128 * 1024


class _Held:
    """Index of RBAC rules: maps each value of each field to a bitmask of the rules allowing it."""

    def __init__(self, rules: Iterable[Object]) -> None:
        self._bits: dict[str, dict[str, int]] = {field: {} for _, field in _SHOWN}
        self._nameless = 0
        for number, rule in enumerate(rules):
            bit = 1 << number
            for field, bits in self._bits.items():
                for word in rule.get(field) or ():
                    bits[word] = bits.get(word, 0) | bit
            if not rule.get("resourceNames"):
                self._nameless |= bit
        self._known: dict[tuple[str, str], int] = {}

    def _allowing(self, field: str, word: str) -> int:
        """Return the bitmask of rules that allow a value, directly or by wildcard (``*/log``)."""
        bits = self._bits[field]
        if field == "resourceNames":
            return self._nameless | bits.get(word, 0)
        if field == "nonResourceURLs":
            return reduce(or_, (bits[url] for url in bits if url_matches(url, word)), 0)
        found = bits.get(word, 0) | bits.get(ANY, 0)
        _, slash, subresource = word.partition("/")
        return found | bits.get(f"*/{subresource}", 0) if slash and field == "resources" else found

    def covers(self, atom: Object) -> bool:
        """Check whether some rule allows ``atom``, a PolicyRule that grants a single permission."""
        found = -1
        for field, (word,) in atom.items():
            if (bits := self._known.get((field, word))) is None:
                bits = self._known[field, word] = self._allowing(field, word)
            found &= bits
        if "resources" in atom and "resourceNames" not in atom:
            found &= self._nameless
        return bool(found)


def uncovered(held: Iterable[Object], wanted: Iterable[Object]) -> list[Object]:
    """Return the permissions that the rules ``wanted`` grant and the rules ``held`` lack, in order.

    Each is a PolicyRule with a single permission. The cost is linear in the number of permissions,
    so check untrusted rules with ``count_atoms`` first.
    """
    owned = _Held(held)
    return [atom for rule in wanted for atom in atoms(rule) if not owned.covers(atom)]


def count_atoms(rules: Iterable[Object]) -> int:
    """Count the single permissions that RBAC rules grant, without listing them.

    A kilobyte of rules can expand to millions.
    """
    count = 0
    for rule in rules:
        groups, resources, urls, names, verbs = (len(rule.get(field) or ()) for _, field in _SHOWN)
        count += verbs * (groups * resources * max(names, 1) + urls)
    return count


def atoms(rule: Object) -> Iterator[Object]:
    """Split a PolicyRule into atoms: PolicyRules that each grant a single permission."""
    names = rule.get("resourceNames") or ()
    verbs = rule.get("verbs") or ()
    for group, resource, verb in product(
        rule.get("apiGroups") or (), rule.get("resources") or (), verbs
    ):
        atom = {"apiGroups": [group], "resources": [resource], "verbs": [verb]}
        if names:
            yield from ({**atom, "resourceNames": [name]} for name in names)
        else:
            yield atom
    for url in rule.get("nonResourceURLs") or ():
        for verb in verbs:
            yield {"nonResourceURLs": [url], "verbs": [verb]}


def url_matches(pattern: str, url: str) -> bool:
    """Check whether ``pattern`` covers ``url``, which may itself be a pattern ending in ``*``."""
    return url == pattern or (pattern.endswith(ANY) and url.startswith(pattern.rstrip(ANY)))


def described(missing: Iterable[Object]) -> str:
    """Format missing permissions as in Kubernetes' escalation error: sorted, one per line.

    Permissions with the same group, resource and name share a line that lists all their verbs. A
    very long list is truncated.
    """
    verbs: dict[tuple[str, ...], list[str]] = {}
    lines = set()
    chars = 0
    for atom in missing:
        if chars > _DESCRIBED_CHARS_MAX:
            break
        chars += sum(len(field) + len(word) for field, (word,) in atom.items())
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
    """Format strings as Go's ``%q`` prints a string slice."""
    return "[" + " ".join(quote(text) for text in texts) + "]"
