"""Interface for filters that depend on more than one node, built per pod and snapshot."""

from collections.abc import Callable, Iterator, Sequence
from typing import Protocol

from kube_actors._base.frozen import frozen
from kube_actors.scheduler.cache.equivalence import FilterFailure
from kube_actors.scheduler.cache.node import NodeState


class Rule(Protocol):
    """A node filter for one pod, valid until the snapshot changes."""

    def feasible_slots(self, slots: list[int]) -> list[int]:
        """Return the nodes that pass this filter, in order. Nodes are given by their cache
        index.
        """
        ...

    def filter_node(self, slot: int) -> FilterFailure | None:
        """Return why the rule rejects a node, or None if it allows it."""
        ...

    def allowed(self, nodes: int) -> Iterator[int] | None:
        """Return the indexes of the nodes that pass, if the rule can list them without a scan.

        Returns None if every node has to be checked. ``nodes`` is the number of nodes.
        """
        ...


@frozen
class PerNodeFilter:
    """A node filter that calls the function ``check`` for one node at a time.

    ``nodes`` is the scheduler cache's list of nodes; a ``slot`` is an index into it.
    """

    nodes: Sequence[NodeState | None]
    check: Callable[[NodeState], FilterFailure | None]

    def feasible_slots(self, slots: list[int]) -> list[int]:
        """Return the nodes that pass this filter, in order. Nodes are given by their cache
        index.
        """
        return [slot for slot in slots if self.filter_node(slot) is None]

    def filter_node(self, slot: int) -> FilterFailure | None:
        """Return why the node at cache index ``slot`` fails this filter, or None if it passes."""
        node = self.nodes[slot]
        assert node is not None
        return self.check(node)

    def allowed(self, nodes: int) -> None:
        """Return None: every node must be checked."""
