"""What a search has found, and what it has covered."""

from collections import Counter

from attrs import Factory, define, frozen

from kube_actors.operators.comparison import Mask
from kube_actors.operators.mishaps import MISHAPS, Mishap
from kube_actors.operators.record import ORACLES, Record, Remark
from kube_actors.serialization import printable


@frozen
class Finding:
    """None of ``mishaps`` can be left out; ``record`` is of a run with these alone.

    ``run`` counts the runs with faults up to the one that found it, ``again`` is what has that one
    made again; ``repeats``: a second run broke the same oracle.
    """

    oracle: str
    mishaps: tuple[Mishap, ...]
    record: Record
    run: int = 0
    again: str = ""
    repeats: bool = True

    def __str__(self) -> str:
        lines = [
            f"{self.oracle}: {self.record.breaches[self.oracle]}",
            f"it must hold that {ORACLES[self.oracle]}",
            *(self.record.struck or ["it takes no fault at all"]),
            "" if self.repeats else "a second run did not show it: it depends on timing",
            self.again and f"again: {self.again}",
        ]
        return "\n    ".join(map(printable, filter(None, lines)))


@define
class Verdict:
    """Of ``possible`` places, beside ``pruned`` ones that are like them, ``covered`` were struck.

    ``digests`` are by seed; ``lasted_s`` is the clusters' own time in all ``runs`` with faults, of
    which so many were ``broken``, and in so many all faults ``missed`` their places.
    ``lines`` says what of the operator's file never ran.
    """

    faultless: Record
    mask: Mask
    findings: list[Finding] = Factory(list)
    possible: list[Mishap] = Factory(list)
    pruned: int = 0
    covered: set[Mishap] = Factory(set)
    digests: dict[int, str] = Factory(dict)
    runs: int = 0
    broken: int = 0
    missed: int = 0
    lasted_s: float = 0.0
    lines: str = ""

    @property
    def headline(self) -> str:
        """All of it in one line."""
        if self.faultless.breaches:
            return "the operator fails without any fault"
        if not self.findings:
            return f"the operator has survived {self.runs - self.missed} runs with faults"
        return f"the operator fails in {self.broken} of {self.runs} runs with faults"

    @property
    def coverage(self) -> list[str]:
        """What was tried, and what was not looked at."""
        there = Counter(each.kind for each in self.possible)
        struck = Counter(each.kind for each in self.covered)
        kinds = ", ".join(f"{k} {struck[k]}/{there[k]}" for k in MISHAPS if there[k])
        masked = sorted((*self.mask.learned, *(f"names of {each}" for each in self.mask.nameless)))
        remarks = (m.what for m in self.faultless.moments if isinstance(m.what, Remark))
        lines = [
            kinds and f"places struck: {kinds}; {self.pruned} more are like these",
            f"differs without faults, so not compared: {', '.join(masked)}" if masked else "",
            f"in {self.missed} runs no fault found its place" if self.missed else "",
            self.lines,
            *dict.fromkeys(each.text for each in remarks if each.who == "note"),
        ]
        return list(filter(None, lines))

    def __str__(self) -> str:
        found = (f"{number:>2}. {each}" for number, each in enumerate(self.findings, 1))
        return "\n".join((self.headline, *found, *map(printable, self.coverage)))


class OperatorBroken(AssertionError):
    """A fixture's search has found something; ``verdict`` has all of it."""

    def __init__(self, verdict: Verdict) -> None:
        super().__init__(str(verdict))
        self.verdict = verdict
