"""Checks after each step of a run that the nodes agree on their committed entries."""

from collections.abc import Hashable
from itertools import islice
from typing import Final

from attrs import Factory, define

from kube_actors.consensus import Status
from kube_actors.lab.untimed import check_compacted, show_entry

_ENTRIES_PER_STEP: Final = 32
"""Committed entries are read again at this rate, so that a long log costs no more per step."""


@define
class _Progress:
    """How far a node's log has been checked for agreement, and a copy of its committed entries.

    The copy dates from the last time that the whole log was read.
    """

    checked: int = 0
    compacted: int = 0
    entries: list[Hashable] = Factory(list)
    credit: int = 0


class Agreement:
    """Checks that all nodes commit the same entry at each index, and keep it, even in a restart."""

    def __init__(self) -> None:
        self._log: dict[int, tuple[Hashable, int]] = {}
        self._progress: dict[int, _Progress] = {}

    def forget(self, node: int) -> None:
        """Make the next agreement check of a node's log start again at the first entry."""
        self._progress[node] = _Progress()

    def check(self, node: int, status: Status, *, is_last: bool = False) -> str | None:
        """Describe a node's first committed entry that conflicts with an earlier commit, if any."""
        if status.compacted != 0:
            check_compacted(node, status)
        progress = self._progress[node]
        progress.credit += _ENTRIES_PER_STEP
        if status.committed and (is_last or progress.credit > len(progress.entries)):
            _read_again(progress, status)
        first = progress.checked
        if first == status.committed:
            return None
        progress.checked = min(status.committed, status.last_index)
        for index, entry in status.entries(first, status.committed).items():
            earlier_entry, earlier_node = self._log.setdefault(index, (entry, node))
            if entry is not earlier_entry and entry != earlier_entry:
                return (
                    f"node/{node} committed {show_entry(entry)} at index {index + 1}, "
                    f"where node/{earlier_node} committed {show_entry(earlier_entry)} before"
                )
        return None


def _read_again(progress: _Progress, status: Status) -> None:
    """Reread a node's committed entries; restart the agreement check where they may differ.

    The entries are compared with the copy from the previous reading.
    """
    entries = [*islice(status.log, max(status.committed - status.compacted, 0))]
    known = progress.entries
    progress.credit = 0
    if progress.compacted != status.compacted:
        progress.checked = 0
    elif entries != known:
        is_kept = entries[: len(known)] == known
        progress.checked = min(progress.checked, status.compacted + len(known)) if is_kept else 0
    progress.compacted, progress.entries = status.compacted, entries
