"""Applies the guards against endless handlers and shared state to a stepper or a search."""

from collections.abc import Iterator
from contextlib import contextmanager, nullcontext
from contextvars import ContextVar
from typing import Any, Final

from kube_actors.lab.guards import handler_watchdog, no_shared_state
from kube_actors.lab.node import LabError
from kube_actors.lab.stepper.machines import GroupMachine, ModelMachine

_IS_GUARDED: Final = ContextVar("is_guarded", default=False)


@contextmanager
def guarded(machine: GroupMachine | ModelMachine) -> Iterator[None]:
    """Raise LabError for an endless handler or shared class state. A nested block is free."""
    if _IS_GUARDED.get():
        yield
        return
    owner: Any = (
        machine.driver.node_class if isinstance(machine, GroupMachine) else type(machine.model)
    )
    isolation = no_shared_state(owner) if isinstance(machine, GroupMachine) else nullcontext()
    token = _IS_GUARDED.set(True)
    failure = None
    try:
        with handler_watchdog(owner), isolation:
            try:
                yield
            except LabError as error:  # Shared state may be its cause, and is reported instead.
                failure = error
    finally:
        _IS_GUARDED.reset(token)
    if failure:
        raise failure
