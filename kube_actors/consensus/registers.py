"""The key-value state machine that log-based protocols replicate."""

from typing import Any

from attrs import define, field

from kube_actors.consensus.node import Effects, Request


@define(slots=False, eq=False, repr=False)
class Registers:
    """Executes each request once, however often a duplicated message put it into the log.

    Attributes:
        values: The value of each register that has been written.
        waiting: The IDs of the requests whose clients wait at this node; add to it in
            ``on_request``.
    """

    values: dict[int, Any] = field(init=False, factory=dict)
    waiting: set[int] = field(init=False, factory=set)
    _executed: set[int] = field(init=False, factory=set)

    def execute(self, out: Effects, request: Request) -> None:
        """Execute a committed request, and reply if its client waits at this node."""
        if request.id in self._executed:
            return
        self._executed.add(request.id)
        result = request.apply(self.values)
        if request.id in self.waiting:
            self.waiting.remove(request.id)
            out.reply(request.id, result)
