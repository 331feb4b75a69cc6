"""What can go wrong, and where: every place in a faultless run, less those that are alike. Pure.

A place is named by counting, as "the second patch of widgets in step 1", and not by a time or a
name: so it is found again in real time, and though names are drawn.
"""

from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence
from functools import partial
from random import Random

from attrs import frozen

from kube_actors.debug import EVENTS, Traced
from kube_actors.operators.record import NOISE, Change, Record, is_write

MISHAPS: Mapping[str, str] = {
    "crash-before": "the operator dies just before",
    "crash-after": "the operator dies just after",
    "lost-answer": "it is done, but no answer comes to",
    "error": "500 is the answer to",
    "busy": "429 is the answer to",
    "conflict": "somebody touches the object just before",
    "overtaken": "all others, and the user's next step, come before",
    "late": "the operator's view stays behind from",
    "blind": "the watch is silent, and then ends with 410, from",
    "cut": "the watch breaks in the middle of",
    "away": "the operator is down during",
    "time-travel": "the operator starts again, at an API server that is behind, after",
    "master": "the leading master starts again at",
}
_AT_ONCE_MAX = 4
_ECHO_S = 2.0


@frozen(order=True)
class Mishap:
    """It strikes the ``nth`` such request or event from ``step`` on, or the step itself.

    ``span`` is for how many further steps it lasts; for ``time-travel``, how many are forgotten.
    """

    kind: str
    step: int
    verb: str = ""
    resource: str = ""
    nth: int = 0
    span: int = 0

    def told(self, hit: str) -> str:
        """Say in one line what happened to ``hit``."""
        steps = f"step {self.step}"
        if self.span:
            back = self.kind == "time-travel"
            steps += f" back to {self.step - self.span}" if back else f" to {self.step + self.span}"
        return f"{self.kind} ({steps}): {MISHAPS[self.kind]} `{hit}`"


def places(faultless: Record, steps: int, kinds: Collection[str]) -> tuple[list[Mishap], int]:
    """Return the mishaps that are worth a run, the kinds in turn, and how many others there are."""
    found = [*_of_lines(faultless, steps), *((each, True) for each in _of_steps(steps))]
    found = [(each, new) for each, new in found if each.kind in kinds]
    turns: Counter[str] = Counter()

    def turn(mishap: Mishap) -> int:
        turns[mishap.kind] += 1
        return turns[mishap.kind]

    # Little goes wrong before the user has done anything: that comes last. The order of concurrent
    # requests must not matter, or a number would mean another place next time.
    kept = sorted((each for each, new in found if new), key=lambda each: (not each.step, each))
    return sorted(kept, key=turn), len(found) - len(kept)


def draw(seed: int, possible: Sequence[Mishap]) -> tuple[Mishap, ...]:
    """Choose some for one run; a kind is not likelier for having more places."""
    dice, counts = Random(f"{seed}/mishaps"), Counter(each.kind for each in possible)
    weights = [1 / counts[each.kind] for each in possible]
    drawn = dice.choices(possible, weights, k=dice.randint(1, _AT_ONCE_MAX)) if possible else ()
    return tuple(sorted(dict.fromkeys(drawn), key=lambda each: each.step))


def _of_steps(steps: int) -> Iterator[Mishap]:
    for step in range(1, steps + 1):
        yield Mishap("master", step)
        yield from (Mishap("away", step, span=span) for span in (0, 1) if step + span <= steps)
        yield from (Mishap("time-travel", step, span=span) for span in (1, 2) if span <= step)


def _of_lines(record: Record, steps: int) -> Iterator[tuple[Mishap, bool]]:
    """Give each with whether it can lead anywhere new.

    An operator that dies keeps nothing but what is stored: so two crashes are one if nothing was
    stored between them. And a write commutes with a step that changes nothing it could have read.
    """
    changed = {(at, c.key.resource) for _, at, c in record.moments if isinstance(c, Change)}
    unclaimed = {change.revision for change in record.changes}
    counts: Counter[tuple[int, str, str]] = Counter()
    known: set[str] = set()
    written = (-1, -1)
    # What a timer asks long after the last change comes when other runs have ended.
    last_s = max(
        m.at_s for m in record.moments if m.step <= steps and not isinstance(m.what, Traced)
    )
    for _, step, line in (each for each in record.moments if each.at_s <= last_s + _ECHO_S):
        if not isinstance(line, Traced) or line.resource in ("", *NOISE) or step > steps:
            continue
        place = (step, "event" if line.event else line.verb, line.resource)
        counts[place] += not line.event or line.event in EVENTS
        known.add(line.resource.partition("/")[0])
        here = partial(Mishap, step=step, verb=line.verb, resource=line.resource, nth=counts[place])
        first = counts[place] == 1
        if line.event in EVENTS:
            for span in (0, 1) if step < steps else (0,):
                yield here("late", span=span), True
                yield here("blind", span=span), first
            yield here("cut"), first
        elif is_write(line):
            stored = line.code < 300 and (line.version in unclaimed or "delete" in line.verb)
            unclaimed.discard(line.version)
            yield here("crash-before"), stored and written != (step, line.version - 1)
            yield from ((here(kind), stored) for kind in ("crash-after", "lost-answer"))
            yield from ((here("error"), True), (here("busy"), first))
            if line.verb in ("update", "patch"):
                yield here("conflict"), True
            meets = any((step + 1, resource) in changed for resource in known)
            yield here("overtaken", span=int(step < steps)), meets
            written = (step, line.version) if stored else written
        elif not line.event:
            yield here("error"), True
