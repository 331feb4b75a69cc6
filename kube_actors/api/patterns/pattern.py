"""Compiled regular expressions: match, find and find all."""

from functools import cached_property, lru_cache
from itertools import islice

from attrs import define, field

from kube_actors.api.patterns.automaton import Automaton, RegexTooExpensive
from kube_actors.api.patterns.syntax import MalformedPattern, Node, parse

_CHARS_MAX = 10_000
_SCANNED_MAX = 1_000_000


@define(eq=False, slots=False)
class Pattern:
    """A compiled regular expression; its methods may raise ``RegexTooExpensive``."""

    text: str
    _tree: Node = field(repr=False)

    @cached_property
    def _forward(self) -> Automaton:
        return Automaton(self._tree, searches=True)

    @cached_property
    def _backward(self) -> Automaton:
        return Automaton(self._tree, reverse=True)

    def is_in(self, text: str) -> bool:
        """Check whether the pattern matches anywhere in ``text``."""
        return self._forward.is_in(text)

    def find(self, text: str, start: int = 0) -> tuple[int, int] | None:
        """Return where the first match at or after ``start`` begins and ends."""
        length = self._forward.run(islice(text, start, None), text[start - 1 : start], "")
        if length < 0:
            return None
        end = start + length
        # The match ends here; the longest backward match from here gives its start.
        back = self._backward.run(
            reversed(text[start:end]), text[end : end + 1], text[start - 1 : start]
        )
        return end - back, end

    def find_all(self, text: str, most: int = -1) -> list[str]:
        """Return successive matches, skipping an empty match directly after another match."""
        found: list[str] = []
        at, last_end, scanned = 0, -1, 0
        while at <= len(text) and len(found) != most:
            match = self.find(text, at)
            if match is None:
                break
            start, end = match
            scanned += len(text) - at
            if scanned > _SCANNED_MAX + len(text):
                raise RegexTooExpensive("regular expression takes too much work")
            if start < end or start != last_end:
                found.append(text[start:end])
                last_end = end
            at = end if end > start else end + 1
        return found


@lru_cache(maxsize=1024)
def compile_pattern(text: str) -> Pattern:
    """Compile a pattern, with caching; raises ``MalformedPattern``."""
    if len(text) > _CHARS_MAX:
        raise MalformedPattern("expression too large", text[:20] + "…")
    pattern = Pattern(text, parse(text))
    try:
        pattern._forward  # noqa: B018
    except RegexTooExpensive as error:
        raise MalformedPattern(str(error), text[:100]) from None
    return pattern
