"""Old members of ``ActorSystem``."""

from typing import cast

from kube_actors.actor import ActorSystem, Supervisor


def _open_supervisors(system: ActorSystem) -> list[Supervisor]:
    return cast("list[Supervisor]", list(system.open_supervisors))


supervisors = property(_open_supervisors)


def supervisor_of(system: ActorSystem, address: str) -> Supervisor:
    """Return the supervisor of an actor. Raises KeyError if it has none."""
    for supervisor in _open_supervisors(system):
        if address in supervisor:
            return supervisor
    raise KeyError(f"no supervisor has a child {address}")
