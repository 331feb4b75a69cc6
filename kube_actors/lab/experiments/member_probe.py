"""Polls the members of the cluster's built-in store for their roles, which they never announce."""

from collections.abc import Callable, Iterable
from contextlib import suppress
from typing import Final

import anyio

from kube_actors.actor import Actor, ActorError, ActorSystem
from kube_actors.consensus import Status
from kube_actors.store import GetStatus, MemberStatus

PROBE: Final = "client/member-probe"
"""The probe's address. The network must deliver its messages at once, whatever the faults."""
_PATIENCE_S: Final = 3600.0
"""The timeout of a status call. It is long, since a paused member answers when it resumes.

A call to a dead member fails without this timeout.
"""


class MemberProbe:
    """Polls each store member's status after each message to a peer, and at least once a tick.

    Polling takes no virtual time, so a change of role is seen at the time of the message that
    accompanies the change.

    Attributes:
        statuses: The status of each running member, by the number of its master.
        on_status: Called after each change of ``statuses``.
    """

    def __init__(self, masters: Iterable[int], tick_s: float) -> None:
        self.statuses: dict[int, Status] = {}
        self.on_status: Callable[[], None] = lambda: None
        self.stop: Callable[[], None] = lambda: None
        self._masters, self._tick_s = tuple(masters), tick_s
        self._answers: dict[int, MemberStatus] = {}
        self._stirred: dict[str, anyio.Event] = {}

    def stir(self, address: str) -> None:
        """Schedule a poll of the member at an address, whose status may have changed."""
        if event := self._stirred.get(address):
            event.set()

    async def run(self, system: ActorSystem) -> None:
        """Keep polling the status of every store member until ``stop`` is called."""
        async with system.client(PROBE) as actor, anyio.create_task_group() as tasks:
            self.stop = tasks.cancel_scope.cancel
            for master in self._masters:
                tasks.start_soon(self._follow, actor, master)

    async def _follow(self, actor: Actor, master: int) -> None:
        address = f"store/{master}"
        while True:
            stirred = self._stirred[address] = anyio.Event()
            answer = None
            with suppress(ActorError):
                answer = await actor.call(address, GetStatus(), timeout_s=_PATIENCE_S)
            self._record(master, answer)
            with anyio.move_on_after(self._tick_s):
                await stirred.wait()

    def _record(self, master: int, answer: MemberStatus | None) -> None:
        if answer is None:
            self._answers.pop(master, None)
        else:
            self._answers[master] = answer
        # A member that was rebuilt has another ID than its master's number.
        places = {each.member: place for place, each in self._answers.items()}
        statuses = {
            place: Status(
                "leader" if each.leader and each.leader == each.member else "follower",
                each.term,
                leader=places.get(each.leader, each.leader),
            )
            for place, each in sorted(self._answers.items())
        }
        if statuses != self.statuses:
            self.statuses = statuses
            self.on_status()
