"""Fault injection from synchronous code, by forwarding to the cluster's event loop."""

from collections.abc import Callable
from functools import partial
from typing import Any, Self

from kube_actors.cluster.faults import AddedRules, FaultHandle


class BlockingFaults:
    """A proxy for ``Cluster.faults`` whose methods block and return blocking handles.

    Args:
        target: Returns the object to forward to.
        run: Calls a function in the cluster's event loop and returns its result.
    """

    def __init__(self, target: Callable[[], Any], run: Callable[[Callable[[], Any]], Any]) -> None:
        self._target, self._run = target, run

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_"):
            raise AttributeError(name)
        found = self._run(lambda: getattr(self._target(), name))
        if not callable(found):
            return self._wrap(found)
        return lambda *args, **options: self._wrap(self._run(partial(found, *args, **options)))

    def _wrap(self, value: Any) -> Any:
        if isinstance(value, FaultHandle | AddedRules):
            return BlockingHandle(lambda: value, self._run)
        return tuple(map(self._wrap, value)) if type(value) is tuple else value


class BlockingHandle(BlockingFaults):
    """A proxy for a fault's handle. As a context manager it heals the fault when its block ends."""

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.heal()

    def __str__(self) -> str:
        return str(self._target())
