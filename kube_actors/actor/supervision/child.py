"""Child specifications for supervisors, and the statistics that supervisors report."""

from collections.abc import Awaitable, Callable
from enum import Enum

import attrs

from kube_actors._base.frozen import frozen
from kube_actors.actor.messaging import Overflow
from kube_actors.actor.supervision.actor import Actor


class Restart(Enum):
    """Restart policy of a child that has exited.

    PERMANENT: always restart. TRANSIENT: restart only after a crash. TEMPORARY: never restart.
    """

    PERMANENT = "permanent"
    TRANSIENT = "transient"
    TEMPORARY = "temporary"


def _restart_policy(value: Restart | str) -> Restart:
    try:
        return Restart(value)
    except ValueError:
        choices = ", ".join(repr(policy.value) for policy in Restart)
        raise ValueError(f"restart must be one of {choices}, not {value!r}") from None


@frozen
class Child:
    """Specification of one supervised actor.

    Args:
        address: The actor's address.
        run: The actor function.
        restart: When to restart it after it exits.
        mailbox_max: Mailbox capacity, in messages.
        overflow: Policy for a full mailbox.
        passivates: If True, the actor has no task while its function waits in ``receive`` or in
            ``actor.resting``. No cancel scope or task group may be open at those points. See
            ``PassivatedActor``.
    """

    address: str
    run: Callable[[Actor], Awaitable[None]]
    restart: Restart = attrs.field(default=Restart.PERMANENT, converter=_restart_policy)
    mailbox_max: int = attrs.field(default=4096, validator=attrs.validators.ge(1))
    overflow: Overflow = Overflow.REJECT
    passivates: bool = False


class State(Enum):
    """Lifecycle state of a child."""

    RUNNING = "running"
    PAUSED = "paused"
    WAITING = "waiting"
    """Exited; will be restarted after its backoff."""
    KILLED = "killed"
    ENDED = "ended"


@frozen
class ChildStatistics:
    """Statistics of one child; ``crash`` is the error message of its last crash."""

    address: str
    state: State
    restarts: int
    crashes: int
    crash: str
    mailbox: int
    mailbox_max: int
    accepted: int
    given_up: int
    malformed: int
    open_calls: int
    open_requests: int


@frozen
class SupervisorStatistics:
    """Statistics of a supervisor; ``restarts`` is the total since it started."""

    name: str
    restarts: int
    crashes: int
    children: tuple[ChildStatistics, ...]
