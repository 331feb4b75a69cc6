"""Fault injection from synchronous code, by forwarding each call to the cluster's event loop."""

from collections.abc import Awaitable, Callable
from functools import partial, wraps
from typing import TYPE_CHECKING, Any, Concatenate, Generic, ParamSpec, Protocol, Self, TypeVar

from kube_actors.cluster import Cluster
from kube_actors.cluster.faults import AddedRules, FaultHandle, Faults, derived_method
from kube_actors.faults import Fault, FaultHit, FaultRule

P = ParamSpec("P")
T = TypeVar("T")
H = TypeVar("H", FaultHandle, AddedRules)


class Runner(Protocol):
    """The interface to a cluster that runs in a background thread, as in ``BlockingCluster``."""

    cluster: Cluster

    def run(self, function: Callable[P, Awaitable[T]], /, *args: P.args, **options: P.kwargs) -> T:
        """Call an async function in the cluster's event loop and return its result."""


def _call(runner: Runner, function: Callable[[], T]) -> T:
    async def call() -> T:
        return function()

    return runner.run(call)


class _Healable(Generic[H]):
    def __init__(self, runner: Runner, handle: H) -> None:
        self._runner = runner
        self._handle: H = handle

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.heal()

    def heal(self) -> None:
        """End the fault. Does nothing if it has ended already."""
        _call(self._runner, self._handle.heal)


class BlockingHandle(_Healable[FaultHandle]):
    """A ``FaultHandle`` for synchronous code. A ``with`` block heals the fault when it ends."""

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


class BlockingRules(_Healable[AddedRules]):
    """API fault rules for synchronous code. A ``with`` block removes them when it ends."""

    @property
    def names(self) -> tuple[str, ...]:
        """The names of the rules."""
        return self._handle.names

    @property
    def affected(self) -> int:
        """The number of requests and events that these rules have affected."""
        return self._handle.affected

    @property
    def hits(self) -> tuple[FaultHit, ...]:
        """The requests and events that these rules affected, oldest first."""
        return _call(self._runner, lambda: self._handle.hits)


def _forward(
    method: Callable[Concatenate[Faults, P], T],
) -> Callable[Concatenate["BlockingFaults", P], T]:
    @wraps(method)
    def forward(self: "BlockingFaults", /, *args: Any, **options: Any) -> T:
        return self._call(lambda faults: method(faults, *args, **options))

    return forward


def _inject(
    method: Callable[Concatenate[Faults, P], FaultHandle],
) -> Callable[Concatenate["BlockingFaults", P], BlockingHandle]:
    @wraps(method)
    def inject(self: "BlockingFaults", /, *args: Any, **options: Any) -> BlockingHandle:
        return BlockingHandle(self._runner, _forward(method)(self, *args, **options))

    return inject


class BlockingFaults:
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

    def add(self, *rules: FaultRule) -> BlockingRules:
        """Add fault rules for the API's HTTP clients; see ``Faults.add``."""
        return BlockingRules(self._runner, self._call(lambda faults: faults.add(*rules)))

    if not TYPE_CHECKING:

        def __getattr__(self, name: str) -> Callable[..., BlockingHandle]:
            return partial(_inject(derived_method(name)), self)

    heal = _forward(Faults.heal)
    revive = _forward(Faults.revive)
    resume = _forward(Faults.resume)
    targets = _forward(Faults.targets)
    is_up = _forward(Faults.is_up)

    inject = _inject(Faults.inject)
    kill = _inject(Faults.kill)
    crash = _inject(Faults.crash)
    pause = _inject(Faults.pause)
    shutdown = _inject(Faults.shutdown)
    partition = _inject(Faults.partition)
    loss = _inject(Faults.loss)
    lose = _inject(Faults.lose)
    delay = _inject(Faults.delay)
    reorder = _inject(Faults.reorder)
    duplicate = _inject(Faults.duplicate)
    corrupt = _inject(Faults.corrupt)
    disk_slow = _inject(Faults.disk_slow)
    disk_full = _inject(Faults.disk_full)
    disk_failure = _inject(Faults.disk_failure)
    torn_write = _inject(Faults.torn_write)
    bit_rot = _inject(Faults.bit_rot)
    disk_loss = _inject(Faults.disk_loss)
    clock_skew = _inject(Faults.clock_skew)
    clock_drift = _inject(Faults.clock_drift)
    pod_kill = _inject(Faults.pod_kill)
    container_exit = _inject(Faults.container_exit)
    oom_kill = _inject(Faults.oom_kill)
    unready = _inject(Faults.unready)
    slow_start = _inject(Faults.slow_start)
    pull_failure = _inject(Faults.pull_failure)
    pod_failure = _inject(Faults.pod_failure)
    bandwidth = _inject(Faults.bandwidth)
    dns_error = _inject(Faults.dns_error)
    dns_random = _inject(Faults.dns_random)
    http_abort = _inject(Faults.http_abort)
    http_delay = _inject(Faults.http_delay)
    http_replace = _inject(Faults.http_replace)
    http_patch = _inject(Faults.http_patch)
    io_delay = _inject(Faults.io_delay)
    io_error = _inject(Faults.io_error)
    io_attributes = _inject(Faults.io_attributes)
    io_mistake = _inject(Faults.io_mistake)
    drain = _inject(Faults.drain)
    rollout_restart = _inject(Faults.rollout_restart)
