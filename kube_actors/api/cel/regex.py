"""CEL regular expression functions: RE2 syntax, with a bound on the matching work."""

from kube_actors.api.cel.errors import CostExceeded, EvaluationError
from kube_actors.api.patterns import MalformedPattern, Pattern, RegexTooExpensive, compile_pattern


def _compiled(pattern: str, words: str = "") -> Pattern:
    try:
        return compile_pattern(pattern)
    except MalformedPattern as error:
        raise EvaluationError(f"{words}{error}") from None


def matches(text: str, pattern: str) -> bool:
    """Check whether the pattern matches anywhere in the string."""
    try:
        return _compiled(pattern).is_in(text)
    except RegexTooExpensive:
        raise CostExceeded from None


def find(text: str, pattern: str) -> str:
    """Return the first match of a regular expression in ``text``, or "" if there is none."""
    found = find_all(text, pattern, 1)
    return found[0] if found else ""


def find_all(text: str, pattern: str, most: int = -1) -> list[str]:
    """Return the matches of a regular expression in ``text``; at most ``most``, if not negative."""
    compiled = _compiled(pattern, "Illegal regex: ")
    try:
        return compiled.find_all(text, most)
    except RegexTooExpensive:
        raise CostExceeded from None
