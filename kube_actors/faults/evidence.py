"""The evidence behind a verdict: what was injected, what that hit, and what was checked."""

from collections import Counter
from collections.abc import Iterable
from typing import Any, Final

from attrs import Factory, define

_LISTED_MAX: Final = 12
_HIT_AGAIN: Final = ("clocks", "containers", "disks", "pods", "targets", "workloads")
"""The units that are counted once for each fault that hits them, so one object may count often."""


@define
class Evidence:
    """The totals of one run, or of a campaign.

    Attributes:
        injected: The number of injections of each kind of fault.
        targets: The number of faults that hit each target.
        affected: What the faults affected, by unit, such as ``{"messages": 12}``.
        withheld: The number of scheduled faults that were not injected.
        checked: The names of the invariants that were checked.
    """

    injected: Counter[str] = Factory(Counter)
    targets: Counter[str] = Factory(Counter)
    affected: Counter[str] = Factory(Counter)
    withheld: int = 0
    checked: set[str] = Factory(set)

    def count(self, fault: str, targets: Iterable[str]) -> None:
        """Record one injection of the fault with this name."""
        self.injected[fault] += 1
        self.targets.update(targets)

    def add(self, other: "Evidence") -> None:
        """Add the totals of another run."""
        self.injected += other.injected
        self.targets += other.targets
        self.affected += other.affected
        self.withheld += other.withheld
        self.checked |= other.checked

    def lines(self) -> list[str]:
        """Return the three lines with which a campaign ends."""
        total = self.injected.total()
        noun = "fault" if total == 1 else "faults"
        faults = f"{total:,} {noun} ({_format_counts(self.injected)})"
        withheld = f"; {self.withheld:,} withheld" if self.withheld else ""
        affected = [
            f"{unit[:-1]} hits: {count:,}" if unit in _HIT_AGAIN else f"{unit}: {count:,}"
            for unit, count in sorted((+self.affected).items())
        ]
        hits = "; ".join(filter(None, [_format_counts(self.targets), *affected]))
        return [
            f"injected: {faults if total else 'no fault'}{withheld}",
            f"hit: {hits or 'nothing'}",
            f"checked: {', '.join(sorted(self.checked)) or 'nothing'}",
        ]

    def to_data(self) -> dict[str, Any]:
        """Return the totals as JSON data, with no list cut short."""
        return {
            "injected": dict(sorted(self.injected.items())),
            "withheld": self.withheld,
            "hit": dict(sorted(self.targets.items())),
            "affected": dict(sorted((+self.affected).items())),
            "checked": sorted(self.checked),
        }


def _format_counts(counts: Counter[str]) -> str:
    ranked = sorted(counts.items(), key=lambda item: (-item[1], item[0]))
    listed = ", ".join(f"{name} ×{count:,}" for name, count in ranked[:_LISTED_MAX])
    omitted_count = len(ranked) - _LISTED_MAX
    return f"{listed} and {omitted_count} more" if omitted_count > 0 else listed
