"""Regex matching with a lazy DFA over a Thompson NFA.

A DFA state is a list of NFA states in priority order. States are built when first reached and each
transition is computed once, so any pattern is matched in one pass over the input.
"""

from collections.abc import Iterable, Iterator, Sequence
from itertools import chain
from typing import NamedTuple

from kube_actors.api.patterns.characters import Characters, is_word
from kube_actors.api.patterns.syntax import Assert, Choice, Node, Repeat, Take
from kube_actors.api.patterns.syntax import Sequence as Parts

PLACES_MAX = 20_000
# Limits per input: distinct DFA states visited, and the total of their NFA states. Building that
# many takes up to 50 ms; revisiting a state is free.
_STATES_MAX = 1_500
_WORK_MAX = 60_000
_STEPS_MAX = 20_000


class RegexTooExpensive(Exception):
    """Matching this pattern against this input exceeds the work limit."""


class _NfaState(NamedTuple):
    """An NFA state: consumes a character, checks an assertion, or branches."""

    next: tuple[int, ...]
    takes: Characters | None = None
    asserts: str = ""


class _State(dict[str, "_State"]):
    """A state of a regular expression's DFA; its transitions are computed on first use.

    ``places`` are NFA states by priority. ``before`` is the class of the previous character, for
    assertions. ``complete`` means that a match ended before that character. ``met_in`` is the
    number of the last run that visited this state.
    """

    __slots__ = ("automaton", "before", "complete", "met_in", "places")

    def __init__(
        self, automaton: "Automaton", places: tuple[int, ...], before: str, *, complete: bool
    ) -> None:
        super().__init__()
        self.automaton = automaton
        self.places, self.before, self.complete = places, before, complete
        self.met_in = 0

    def __missing__(self, char: str) -> "_State":
        if len(self) >= _STEPS_MAX:
            self.clear()
        following = self[char] = self.automaton.step(self, char)
        return following


_MATCH = 0


class Automaton:
    """The automaton that matches one regular expression.

    If ``searches`` is true, a match may start anywhere and the leftmost one is preferred. If
    ``reverse`` is true, the input is scanned backwards for the longest match.
    """

    def __init__(self, tree: Node, *, searches: bool = False, reverse: bool = False) -> None:
        self._places: list[_NfaState] = [_NfaState(())]
        self._reverse = reverse
        first = self._build(tree, _MATCH)
        if searches:
            loop = self._add(_NfaState(()))
            any_char = self._add(_NfaState((loop,), takes=Characters(negated=True)))
            self._places[loop] = _NfaState((first, any_char))
            first = loop
        self._first = first
        self._states: dict[tuple[tuple[int, ...], str, bool], _State] = {}
        self._runs = 0

    def _add(self, place: _NfaState) -> int:
        if len(self._places) >= PLACES_MAX:
            raise RegexTooExpensive("expression too large")
        self._places.append(place)
        return len(self._places) - 1

    def _build(self, node: Node, after: int) -> int:
        """Add the NFA states of ``node``, continuing at ``after``; return the first."""
        if isinstance(node, Take):
            return self._add(_NfaState((after,), takes=node.characters))
        if isinstance(node, Assert):
            return self._add(_NfaState((after,), asserts=node.kind))
        if isinstance(node, Choice):
            return self._add(_NfaState(tuple(self._build(part, after) for part in node.parts)))
        if isinstance(node, Parts):
            parts: Iterable[Node] = node.parts if self._reverse else reversed(node.parts)
            for part in parts:
                after = self._build(part, after)
            return after
        assert isinstance(node, Repeat)
        return self._repeat(node, after)

    def _repeat(self, node: Repeat, after: int) -> int:
        if node.most is None:
            loop = self._add(_NfaState(()))
            inner = self._build(node.part, loop)
            ways = _NfaState((inner, after) if node.greedy else (after, inner))
            self._places[loop] = ways
            # Zero repetitions get their own branch, so that a part that matches empty can repeat.
            start = self._add(ways) if node.least == 0 else inner
            times = node.least - 1
        else:
            start, times = after, node.least
            for _ in range(node.most - node.least):
                inner = self._build(node.part, start)
                start = self._add(_NfaState((inner, after) if node.greedy else (after, inner)))
        for _ in range(times):
            start = self._build(node.part, start)
        return start

    def _holds(self, kind: str, before: str, after: str) -> bool:
        if self._reverse:
            before, after = after, before
        if kind in "bB":
            between = (before != "" and is_word(before)) != (after != "" and is_word(after))
            return between is (kind == "b")
        beside = before if kind in "A^" else after
        return beside == "" or (kind in "^$" and beside == "\n")

    def _reached(self, places: Sequence[int], before: str, after: str) -> list[int]:
        """Compute the epsilon closure; stop at a match, which outranks the rest."""
        found: list[int] = []
        seen: set[int] = set()
        stack = list(reversed(places))
        while stack:
            index = stack.pop()
            if index in seen:
                continue
            seen.add(index)
            place = self._places[index]
            if index == _MATCH or place.takes is not None:
                found.append(index)
                if index == _MATCH and not self._reverse:
                    break
            elif not place.asserts or self._holds(place.asserts, before, after):
                stack.extend(reversed(place.next))
        return found

    def _state(self, places: tuple[int, ...], before: str, *, complete: bool = False) -> _State:
        # Assertions only distinguish start of input, newline, word and non-word characters.
        kind = before if before in ("", "\n") else "a" if is_word(before) else " "
        key = places, kind, complete
        state = self._states.get(key)
        if state is None:
            state = self._states[key] = _State(self, places, kind, complete=complete)
        return state

    def step(self, state: _State, char: str) -> _State:
        """Compute the DFA state after ``char``; an empty ``char`` means end of input."""
        reached = self._reached(state.places, state.before, char)
        places = [
            place.next[0]
            for place in map(self._places.__getitem__, reached)
            if char and place.takes is not None and char in place.takes
        ]
        return self._state(tuple(dict.fromkeys(places)), char, complete=_MATCH in reached)

    def _begin(self, before: str) -> _State:
        self._runs += 1
        if len(self._states) > _STATES_MAX:
            self._states.clear()
        return self._state((self._first,), before)

    def _over(self, text: Iterable[str], before: str) -> Iterator[_State]:
        """Yield the state after each character; raises ``RegexTooExpensive``.

        The work limit depends only on this input, not on states cached by earlier runs.
        """
        state, run = self._begin(before), self._runs
        states = work = 0
        for char in text:
            state = state[char]
            if state.met_in != run:
                state.met_in = run
                states += 1
                work += len(state.places)
                if states > _STATES_MAX or work > _WORK_MAX:
                    raise RegexTooExpensive("regular expression takes too much work")
            yield state

    def is_in(self, text: str) -> bool:
        """Check whether the pattern matches; raises ``RegexTooExpensive``."""
        if len(text) * len(self._places) > _WORK_MAX:
            return any(state.complete for state in self._over(chain(text, ("",)), ""))
        # Input this short cannot exceed the work limit.
        state = self._begin("")
        for char in text:
            state = state[char]
            if state.complete:
                return True
        return state[""].complete

    def run(self, text: Iterable[str], before: str, after: str) -> int:
        """Scan ``text``, and return the offset at which the last match ends, or -1 if none.

        ``before`` and ``after`` are the characters around ``text``, if any. Raises
        ``RegexTooExpensive``.
        """
        end = -1
        for count, state in enumerate(self._over(chain(text, (after,)), before)):
            if state.complete:
                end = count
            if not state.places:
                break
        return end
