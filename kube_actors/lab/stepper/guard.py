"""Interrupts handlers that never return, during a stepper's step or an exhaustive search."""

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Any, Final

from kube_actors.lab.guards import handler_watchdog
from kube_actors.lab.stepper.machines import GroupMachine, ModelMachine

_IS_GUARDED: Final = ContextVar("is_guarded", default=False)


@contextmanager
def guarded(machine: GroupMachine | ModelMachine) -> Iterator[None]:
    """Raise LabError if a handler in the block does not return. Nested use costs nothing."""
    if _IS_GUARDED.get():
        yield
        return
    owner: Any = (
        machine.driver.node_class if isinstance(machine, GroupMachine) else type(machine.model)
    )
    token = _IS_GUARDED.set(True)
    try:
        with handler_watchdog(owner):
            yield
    finally:
        _IS_GUARDED.reset(token)
