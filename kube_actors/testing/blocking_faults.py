"""Fault injection from synchronous code, by forwarding each call to the cluster's event loop."""

from collections.abc import Awaitable, Callable
from functools import wraps
from typing import Any, Concatenate, ParamSpec, Protocol, Self, TypeVar

from kube_actors.cluster import Cluster
from kube_actors.cluster.faults import DerivedMethods, FaultHandle, Faults
from kube_actors.faults import Fault, FaultHit

P = ParamSpec("P")
T = TypeVar("T")


class Runner(Protocol):
    """The interface to a cluster that runs in a background thread, as in ``BlockingCluster``."""

    cluster: Cluster

    def run(self, function: Callable[P, Awaitable[T]], /, *args: P.args, **options: P.kwargs) -> T:
        """Call an async function in the cluster's event loop and return its result."""


def _call[T](runner: Runner, function: Callable[[], T]) -> T:
    async def call() -> T:
        return function()

    return runner.run(call)


class BlockingHandle:
    """A ``FaultHandle`` for synchronous code. A ``with`` block heals the fault when it ends."""

    def __init__(self, runner: Runner, handle: FaultHandle) -> None:
        self._runner = runner
        self._handle = handle

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.heal()

    def heal(self) -> None:
        """End the fault. Does nothing if it has ended already."""
        _call(self._runner, self._handle.heal)

    @property
    def id(self) -> int:
        """The fault's number in this cluster."""
        return self._handle.id

    @property
    def fault(self) -> Fault:
        """The fault as it was given."""
        return self._handle.fault

    @property
    def targets(self) -> tuple[str, ...]:
        """The names of the targets that the fault has hit."""
        return self._handle.targets

    @property
    def remaining(self) -> tuple[str, ...]:
        """The targets on which the fault is still in force."""
        return self._handle.remaining

    @property
    def for_s(self) -> float | None:
        """The fault's duration; None if it lasts until healed."""
        return self._handle.for_s

    @property
    def active(self) -> bool:
        """True until the fault is healed or over."""
        return self._handle.active

    @property
    def affected(self) -> int:
        """How many ``unit`` the fault has affected so far."""
        return self._handle.affected

    @property
    def unit(self) -> str:
        """What ``affected`` counts, such as "messages"."""
        return self._handle.unit

    @property
    def warnings(self) -> list[str]:
        """What the fault cannot reach, and at its end whether it affected nothing."""
        return list(self._handle.warnings)

    @property
    def pending(self) -> dict[str, str]:
        """The pods that a drain still waits for, each with the API's last refusal."""
        return dict(self._handle.pending)

    def wait(self) -> None:
        """Block until the fault is healed or over. Raises RuntimeError if it failed."""
        self._runner.run(self._handle.wait)

    def __eq__(self, other: object) -> bool:
        return isinstance(other, BlockingHandle) and other._handle is self._handle

    def __hash__(self) -> int:
        return hash(self._handle)

    def __str__(self) -> str:
        return str(self._handle)

    def __repr__(self) -> str:
        return repr(self._handle)


def _forward[**P, T](
    method: Callable[Concatenate[Faults, P], T],
) -> Callable[Concatenate["BlockingFaults", P], T]:
    @wraps(method)
    def forward(self: "BlockingFaults", /, *args: Any, **options: Any) -> T:
        return self._call(lambda faults: method(faults, *args, **options))

    return forward


def _inject[**P](
    method: Callable[Concatenate[Faults, P], FaultHandle],
) -> Callable[Concatenate["BlockingFaults", P], BlockingHandle]:
    @wraps(method)
    def inject(self: "BlockingFaults", /, *args: Any, **options: Any) -> BlockingHandle:
        return BlockingHandle(self._runner, _forward(method)(self, *args, **options))

    return inject


class BlockingFaults(DerivedMethods[BlockingHandle]):
    """``Cluster.faults`` for synchronous code: the same methods, arguments and errors."""

    def __init__(self, runner: Runner) -> None:
        self._runner = runner

    def _call(self, function: Callable[[Faults], T]) -> T:
        return _call(self._runner, lambda: function(self._runner.cluster.faults))

    @property
    def active(self) -> tuple[BlockingHandle, ...]:
        """The faults that are in force, oldest first."""
        handles = self._call(lambda faults: faults.active)
        return tuple(BlockingHandle(self._runner, handle) for handle in handles)

    @property
    def hits(self) -> tuple[FaultHit, ...]:
        """The latest requests and events that API rules affected, oldest first."""
        return self._call(lambda faults: faults.hits)

    heal = _forward(Faults.heal)
    revive = _forward(Faults.revive)
    resume = _forward(Faults.resume)
    targets = _forward(Faults.targets)
    is_up = _forward(Faults.is_up)

    inject = _inject(Faults.inject)
    crash = _inject(Faults.crash)
    pause = _inject(Faults.pause)
    shutdown = _inject(Faults.shutdown)
    partition = _inject(Faults.partition)
    delay = _inject(Faults.delay)
