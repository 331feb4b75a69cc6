"""The user's patterns of fields and files to ignore, and what they match. Pure."""

from collections.abc import Collection, Iterator
from difflib import get_close_matches
from fnmatch import fnmatchcase
from glob import escape

from kube_actors.operators.plan import OperatorTest
from kube_actors.operators.record.events import Key
from kube_actors.operators.record.fields import COUNT, fields_of
from kube_actors.operators.record.record import VOLUME_FILES, OperatorRecord

_SIMILARITY_MIN = 0.85


def is_ignored(key: Key, path: str, patterns: Collection[str]) -> bool:
    """Check whether an ignore pattern matches a field, and no ``!`` pattern matches that field."""
    is_matched = any(fnmatchcase(key.resource + path, pattern) for pattern in patterns)
    return is_matched and not is_insisted_on(key, path, patterns)


def is_count_ignored(key: Key, patterns: Collection[str]) -> bool:
    """Check whether a pattern such as ``jobs(count)`` ignores how many objects exist."""
    return is_ignored(key, COUNT, [pattern for pattern in patterns if pattern.endswith(COUNT)])


def is_insisted_on(key: Key, path: str, patterns: Collection[str]) -> bool:
    """Check whether a pattern that begins with ``!`` asks to compare a field, even if it varies."""
    negated = (pattern[1:] for pattern in patterns if pattern.startswith("!"))
    return any(fnmatchcase(key.resource + path, pattern) for pattern in negated)


def matched_patterns(
    test: OperatorTest, record: OperatorRecord, known: Collection[str] = ()
) -> set[str]:
    """Return the ``ignore`` patterns that match a field or file in a run, except ``known`` ones."""
    return {
        pattern
        for pattern in _patterns(test)
        if pattern not in known
        and any(fnmatchcase(each, pattern.lstrip("!")) for each in _subjects(record, pattern))
    }


def unmatched_patterns(
    test: OperatorTest, fault_free: OperatorRecord, matched: Collection[str]
) -> dict[str, str]:
    """Map each ``ignore`` pattern that matched nothing to a similar one that would match, or ""."""
    matched = {*matched, *matched_patterns(test, fault_free, matched)}
    return {
        pattern: _near_miss(pattern, sorted(set(_subjects(fault_free, pattern))))
        for pattern in _patterns(test)
        if pattern not in matched
    }


def _patterns(test: OperatorTest) -> list[str]:
    return [*test.ignore, *(VOLUME_FILES + pattern for pattern in test.ignored_files)]


def _subjects(record: OperatorRecord, pattern: str) -> Iterator[str]:
    """Yield the names in a run that an ignore ``pattern`` could match.

    These are file paths, or all fields that the pattern's resource ever had.
    """
    if pattern.startswith(f"{VOLUME_FILES}/"):
        yield from (VOLUME_FILES + path for path in record.files)
        return
    resource = pattern.lstrip("!").removesuffix(COUNT).partition(".")[0]
    is_literal = escape(resource) == resource
    versions = ((change.key, change.before) for change in record.changes)
    for key, obj in (*record.end.items(), *versions):
        if key.resource == resource or not is_literal:
            yield key.resource + COUNT
            yield from (key.resource + path for path, _ in fields_of(obj))


def _near_miss(pattern: str, subjects: list[str]) -> str:
    """Suggest a correction for an ignore pattern that matches nothing.

    The mistakes tried are a missing wildcard, brackets and a typo.
    """
    if pattern.startswith("!"):
        return (similar := _near_miss(pattern[1:], subjects)) and f"!{similar}"
    for stem in (pattern, pattern.replace("[", "[[]")):
        for candidate in (stem, f"{stem}.*", f"{stem.rstrip('/')}/*", f"{stem}[[]*"):
            if any(fnmatchcase(subject, candidate) for subject in subjects):
                return candidate
    matches = get_close_matches(pattern, subjects, 1, _SIMILARITY_MIN)
    return escape(matches[0]) if matches else ""
