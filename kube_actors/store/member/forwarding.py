"""Forwarding of proposals and lease requests from followers to the leader."""

from collections.abc import Callable, Sequence

from kube_actors.actor import (
    Actor,
    ActorCrashed,
    ActorError,
    Address,
    DeadlineExceeded,
    Delivery,
    Unreachable,
    message,
)
from kube_actors.store.member.proposals import size_of
from kube_actors.store.messages import Command, LeaseKeepAlive, LeaseTimeToLive, OutcomeUnknown

FORWARD_TIMEOUT_S = 5.0
_SWEEP_MIN = 64
"""Minimum number of tracked command IDs before applied ones are swept."""


@message("store.forward")
class Forward:
    """Commands for the leader to propose. Each applies at most once, even if resent or delayed."""

    commands: tuple[Command, ...]


class Forwarded:
    """The leader's queue of commands that followers forwarded and that it has yet to propose.

    Resent commands are deduplicated: on a slow disk they would pile up in the log and slow it
    further. The callback ``has_applied`` tells whether a command is already applied.
    """

    def __init__(self, commands_max: int, has_applied: Callable[[int, int, int], bool]) -> None:
        self.commands: list[Command] = []
        self._commands_max = commands_max
        self._has_applied = has_applied
        self._accepted_ids: dict[tuple[int, int, int], None] = {}
        self._sweep_at = _SWEEP_MIN

    def accept(self, commands: Sequence[Command]) -> None:
        """Queue the commands not seen before, unless the queue is full."""
        if len(self.commands) >= self._commands_max:
            return
        for command in commands:
            command_id = (command.member, command.incarnation, command.sequence)
            if command_id not in self._accepted_ids and not self._has_applied(*command_id):
                self._accepted_ids[command_id] = None
                self.commands.append(command)
        if len(self._accepted_ids) >= self._sweep_at:
            self._accepted_ids = {
                command_id: None
                for command_id in self._accepted_ids
                if not self._has_applied(*command_id)
            }
            self._sweep_at = 2 * len(self._accepted_ids) + _SWEEP_MIN

    def next_batch(self, count_max: int, bytes_max: int) -> list[Command]:
        """Remove and return the next batch: at least one command unless the queue is empty."""
        count = size = 0
        for command in self.commands[:count_max]:
            if count and size >= bytes_max:
                break
            size += size_of(command.request)
            count += 1
        batch = self.commands[:count]
        del self.commands[:count]
        return batch

    def clear(self) -> None:
        """Drop everything after a leader change; the senders will resend it."""
        self.commands.clear()
        self._accepted_ids.clear()


async def forward_call(
    actor: Actor, leader: Address, delivery: Delivery, request: LeaseKeepAlive | LeaseTimeToLive
) -> None:
    """Forward a lease request to the leader and relay its response or error."""
    try:
        response = await actor.call(leader, request, timeout_s=FORWARD_TIMEOUT_S)
    except (Unreachable, DeadlineExceeded, ActorCrashed) as error:
        delivery.fail(OutcomeUnknown(f"{leader}: {error}"))
    except ActorError as rejection:
        delivery.fail(rejection.with_traceback(None))
    else:
        delivery.reply(response)
