"""The check of agreement after each step of a run."""

from collections.abc import Hashable

from kube_actors.consensus import Status
from kube_actors.lab.untimed import check_compacted, show_entry


class Agreement:
    """Checks that all nodes commit the same entry at each index, also across restarts."""

    def __init__(self) -> None:
        self._log: dict[int, tuple[Hashable, int]] = {}
        self._checked: dict[int, int] = {}

    def forget(self, node: int) -> None:
        """Forget how far a node's log was checked, so the next check starts at its first entry."""
        self._checked[node] = 0

    def check(self, node: int, status: Status) -> str | None:
        """Describe the first newly committed entry that differs from an earlier commit."""
        if status.compacted != 0:
            check_compacted(node, status)
        first = self._checked[node]
        if first == status.committed:
            return None
        self._checked[node] = min(status.committed, status.last_index)
        for index, entry in status.entries(first, status.committed).items():
            earlier_entry, earlier_node = self._log.setdefault(index, (entry, node))
            if entry is not earlier_entry and entry != earlier_entry:
                return (
                    f"node/{node} committed {show_entry(entry)} at index {index + 1}, "
                    f"where node/{earlier_node} committed {show_entry(earlier_entry)} before"
                )
        return None
