"""Groups files into kinds by the patterns of their names."""

import posixpath
import re
from collections import Counter
from collections.abc import Mapping
from typing import Final

_UUID: Final = r"[0-9a-fA-F]{8}(?:-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}"
# The temporary names of Python and of Rust.
_TEMPORARY: Final = r"(?<=\btmp)(?:[a-z0-9_]{8}|[A-Za-z0-9]{6})\b"
# A directory that is named after the first byte of a hash, as in Git.
_FAN_OUT: Final = r"(?<=/)(?!db/)[0-9a-f]{2}(?=/)"
_HEXADECIMAL: Final = re.compile(r"[0-9a-f]{8,}|[a-f]*\d[0-9a-f]*", re.IGNORECASE)
# Such as "sqlite3", "0001log", "MANIFEST" and "WiredTigerHS".
_ORDINARY: Final = re.compile(r"\d*(?:[A-Z]+|[A-Z]?[a-z]{2,}(?:[A-Z][a-z]{2,})*[A-Z]{,3})\d*")
_RANDOM_LENGTH_MIN: Final = 6
_KINDS_PER_DIRECTORY_MAX: Final = 16


def name_pattern(path: str) -> str:
    """Return a glob for the files of the same kind as ``path``, such as ``wal/*.log``.

    Numbers, hexadecimal ids, UUIDs and random words become ``*``. A random word that happens to
    look like an ordinary one stays.
    """
    pattern = re.sub(f"{_UUID}|{_TEMPORARY}|{_FAN_OUT}", "*", re.sub(r"[*[]", "?", path))
    pattern = re.sub(r"[A-Za-z0-9]+", lambda word: _word_pattern(word[0]), pattern)
    return re.sub(r"\*(?:[-_]?\*)+", "*", pattern)


def kinds_of(sizes: Mapping[str, int]) -> tuple[str, ...]:
    """Return the patterns of the files that have these sizes, those with the most bytes first.

    In a directory with very many patterns, the names are probably keys, and count as one kind.
    """
    patterns = {path: name_pattern(path) for path in sorted(sizes)}
    in_directory = Counter(map(posixpath.dirname, set(patterns.values())))
    totals = Counter[str]()
    for path, pattern in patterns.items():
        directory = posixpath.dirname(pattern)
        is_crowded = in_directory[directory] > _KINDS_PER_DIRECTORY_MAX
        totals[posixpath.join(directory, "*") if is_crowded else pattern] += sizes[path]
    return tuple(pattern for pattern, _ in totals.most_common())


def _word_pattern(word: str) -> str:
    is_random = len(word) >= _RANDOM_LENGTH_MIN and not _ORDINARY.fullmatch(word)
    return "*" if is_random or _HEXADECIMAL.fullmatch(word) else re.sub(r"\d+", "*", word)
