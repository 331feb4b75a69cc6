"""Generated object names, and the aliases under which runs are compared. Pure.

An alias has ``*`` for the generated part of a name, as in ``worker-*``. It follows from
``generateName``, from the owner's alias, or from a pattern that was learned from fault-free runs.
"""

import re
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from fnmatch import fnmatchcase
from functools import lru_cache
from itertools import takewhile

from attrs import evolve, frozen

from kube_actors.operators.record.events import Key, State
from kube_actors.operators.record.record import mask_volatile

_HASH_LABELS = ("pod-template-hash", "controller-revision-hash", "controller.kubernetes.io/hash")
_OWNER_DEPTH_MAX = 5
_SEPARATOR = re.compile(r"([-.:])")
_mask_name = lru_cache(4096)(mask_volatile)


@frozen
class Names:
    """Recognizes generated object names, so that objects can be matched between runs.

    ``patterns`` holds learned (resource, glob) pairs. ``fixed`` holds the objects whose names are
    stable across runs, and so are kept even if a glob matches them.
    """

    patterns: frozenset[tuple[str, str]] = frozenset()
    fixed: frozenset[Key] = frozenset()

    def aliases(self, objects: State, keys: Iterable[Key] | None = None) -> dict[Key, Key]:
        """Return each object's key (or only ``keys``), with ``*`` for a name's generated part."""
        by_uid = {obj["metadata"].get("uid"): key for key, obj in objects.items()}
        namespaces: dict[str, str] = {}

        def alias(key: Key, depth: int = 0) -> Key:
            """Replace the generated parts of a key with ``*``, including those of its owners."""
            metadata = objects[key]["metadata"]
            prefix = metadata.get("generateName")
            name = f"{prefix}*" if prefix else key.name
            for label in _HASH_LABELS:
                name = name.replace((metadata.get("labels") or {}).get(label) or "*", "*")
            for reference in metadata.get("ownerReferences") or ():
                if depth < _OWNER_DEPTH_MAX and (owner := by_uid.get(reference.get("uid", ""))):
                    for spelling in (owner.name, _without_hash(owner.name, metadata)):
                        name = name.replace(spelling, alias(owner, depth + 1).name)
            namespace = namespaces.get(key.namespace, key.namespace)
            return self._generalize(Key(key.group, key.resource, namespace, _mask_name(name)))

        for key in objects:
            if key[:3] == ("", "namespaces", ""):
                namespaces[key.name] = alias(key, _OWNER_DEPTH_MAX).name
        return {key: alias(key) for key in (objects if keys is None else keys)}

    def learn(self, runs: Sequence[State]) -> "Names":
        """Return a copy with glob patterns for the object names that occur in only one run."""
        names = self
        # Owners come first, because their aliases may already explain their dependents' names.
        for _ in range(_OWNER_DEPTH_MAX):
            owners = [names._owners(objects) for objects in runs]
            counts: Counter[Key | None] = Counter(
                key for run_owners in owners for key in run_owners
            )
            unique = [
                {
                    key: owner
                    for key, owner in run_owners.items()
                    if counts[key] == 1 and counts[owner] != 1
                }
                for run_owners in owners
            ]
            patterns = names.patterns.union(_patterns(unique))
            if patterns == names.patterns:
                break
            resources = {resource for resource, _ in patterns}
            common = (key for key, count in counts.items() if key and 2 * count > len(runs))
            fixed = (key for key in common if key.resource in resources)
            names = evolve(names, patterns=patterns, fixed=names.fixed.union(fixed))
        return names

    def _generalize(self, key: Key) -> Key:
        """Replace a name with the longest learned glob that matches, unless the name is stable."""
        matching = [
            pattern
            for resource, pattern in self.patterns
            if resource == key.resource and fnmatchcase(key.name, pattern)
        ]
        if not matching or key in self.fixed:
            return key
        return key._replace(name=max(sorted(matching), key=len))

    def _owners(self, objects: State) -> dict[Key, Key | None]:
        """Map each object to its first owner, with ``*`` for the generated parts of both names."""
        aliases = self.aliases(objects)
        by_uid = {obj["metadata"].get("uid"): aliases[key] for key, obj in objects.items()}
        owners = {}
        for key, obj in objects.items():
            references = obj["metadata"].get("ownerReferences") or [{}]
            owners[aliases[key]] = by_uid.get(references[0].get("uid", ""))
        return owners


def _without_hash(name: str, metadata: dict[str, dict[str, str]]) -> str:
    return name.replace((metadata.get("labels") or {}).get(_HASH_LABELS[0]) or "*", "*")


def _patterns(unique: Sequence[dict[Key, Key | None]]) -> Iterator[tuple[str, str]]:
    """Derive patterns of generated names, by pairing each name with the closest in another run.

    Only objects with the same resource, namespace and owner are paired.
    """
    for run in unique:
        for key, owner in run.items():
            candidates = [
                _common_glob(key.name, other.name)
                for other_run in unique
                if other_run is not run
                for other, other_owner in other_run.items()
                if (other[:3], other_owner) == (key[:3], owner)
            ]
            if candidates:
                # The median, because two generated parts may be equal by chance.
                candidates.sort(key=lambda pattern: (-len(pattern), pattern))
                best = candidates[: len(unique) - 1]
                yield key.resource, best[(len(best) - 1) // 2]


def _common_start(words: list[str], other_words: list[str]) -> list[str]:
    pairs = zip(words, other_words, strict=False)
    return [word for word, _ in takewhile(lambda pair: pair[0] == pair[1], pairs)]


def _common_glob(name: str, other_name: str) -> str:
    """Return the words with which both names begin and end, with ``*`` between them."""
    words, other_words = _SEPARATOR.split(name), _SEPARATOR.split(other_name)
    head = _common_start(words, other_words)
    tail = _common_start(words[len(head) :][::-1], other_words[len(head) :][::-1])
    return f"{''.join(head)}*{''.join(reversed(tail))}"
