"""The hint that an error gives for a misspelt name."""

from collections.abc import Iterable


def closest(word: str, known: Iterable[str]) -> str:
    """Return the other name of ``known`` that is most like ``word`` in any case; "" if none is."""
    from difflib import get_close_matches  # Slow to import, and only errors need it.

    by_lower = {each.lower(): each for each in known if each != word}
    return next(map(by_lower.__getitem__, get_close_matches(word.lower(), by_lower, 1)), "")


def did_you_mean(word: str, known: Iterable[str]) -> str:
    """Return "; did you mean …?" with the ``closest`` name, or else ""."""
    return f"; did you mean {name!r}?" if (name := closest(word, known)) else ""
