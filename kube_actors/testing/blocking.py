"""A synchronous wrapper that runs a ``Cluster`` in a background thread.

For tests that drive kubectl, the official Python client or any other program through a kubeconfig.
Every call blocks, and raises the same exceptions as its async counterpart.
"""

import atexit
import builtins
import os
from collections.abc import Awaitable, Callable, Iterator, Sequence
from contextlib import (
    AbstractAsyncContextManager,
    AbstractContextManager,
    ExitStack,
    contextmanager,
)
from functools import partial
from pathlib import Path
from types import TracebackType
from typing import (
    TYPE_CHECKING,
    Any,
    Literal,
    NoReturn,
    ParamSpec,
    Self,
    TypeVar,
    Unpack,
    cast,
    get_args,
)

import anyio
from anyio.abc import TaskStatus
from anyio.from_thread import BlockingPortal, start_blocking_portal

from kube_actors.api import Kind
from kube_actors.cluster import (
    FORKED,
    AlreadyRunning,
    Cluster,
    ClusterArguments,
    ClusterOptions,
    Condition,
    InvalidConfig,
    NodeSpec,
    NotRunning,
)
from kube_actors.cluster.kind_replacement import OWN_KUBECONFIG, Baseline, client_environment
from kube_actors.host import keep_on_fork
from kube_actors.serialization import Duration, checked
from kube_actors.testing.blocking_client import BlockingClient, BlockingVerbs
from kube_actors.testing.blocking_faults import BlockingFaults
from kube_actors.testing.proxies import (
    Blocking,
    awaited,
    call_through,
    called,
    entered,
    sparing_loop,
)

P = ParamSpec("P")
T = TypeVar("T")
Backend = Literal["asyncio", "trio"]
_CLUSTER = cast("Cluster", Cluster)
_running: dict["BlockingCluster", None] = {}


# Registered at import, so that it runs after the exit handlers that still use a cluster.
@atexit.register
def _stop_at_exit() -> None:
    """Stop the clusters of a host that has no shutdown hook, such as Streamlit."""
    with ExitStack() as stops:
        for cluster in list(_running):
            stops.callback(setattr, cluster, "_is_past_exit", True)
            stops.callback(cluster.stop)


class BlockingCluster(BlockingVerbs):
    """A ``Cluster`` for synchronous code.

    Use ``with BlockingCluster(masters=3, nodes=2) as cluster:``, or ``start`` and ``stop``. It has
    every method and attribute of ``Cluster``, without ``await``. The ``cluster`` attribute is the
    wrapped ``Cluster``, and ``run`` calls an async function of your own in its event loop.

    Args:
        masters: As in ``Cluster``.
        nodes: As in ``Cluster``.
        backend: The event loop of the background thread: "asyncio" or "trio".
        **options: Passed to ``Cluster``.

    Raises:
        InvalidConfig: An argument is invalid.
    """

    def __init__(
        self,
        masters: int = 3,
        nodes: int | Sequence[NodeSpec] = 3,
        *,
        backend: Backend = "asyncio",
        **options: Unpack[ClusterOptions],
    ) -> None:
        self._wrap(Cluster(masters, nodes, **options), backend)

    if TYPE_CHECKING:  # At run time, these are looked up on the wrapped cluster.
        actor = _CLUSTER.actor
        app = _CLUSTER.app
        config = _CLUSTER.config
        dashboard = _CLUSTER.dashboard
        health = _CLUSTER.health
        keys = _CLUSTER.keys
        kubeconfig = _CLUSTER.kubeconfig
        properties = _CLUSTER.properties
        protocol = _CLUSTER.protocol
        store = _CLUSTER.store
        store_violations = _CLUSTER.store_violations
        system = _CLUSTER.system
        url = _CLUSTER.url
    else:

        def __aenter__(self) -> NoReturn:
            raise TypeError("write `with BlockingCluster(…)`, or use Cluster in async code")

        __aexit__ = None

    @classmethod
    def from_file(
        cls,
        path: str | Path,
        *,
        backend: Backend = "asyncio",
        **overrides: Unpack[ClusterArguments],
    ) -> Self:
        """Create a cluster from a cluster file; see ``Cluster.from_file``."""
        made = cls.__new__(cls)
        made._wrap(Cluster.from_file(path, **overrides), backend)
        return made

    def _wrap(self, cluster: Cluster, backend: Backend) -> None:
        if backend not in get_args(Backend):
            raise InvalidConfig(f"backend takes 'asyncio' or 'trio', not {backend!r}")
        super().__init__(self._running_portal, cluster)
        self.cluster = cluster
        self._backend = backend
        self._thread: AbstractContextManager[BlockingPortal] | None = None
        self._loop: BlockingPortal | None = None
        self._baseline: Baseline | None = None
        self._process = os.getpid()
        self._is_past_exit = False
        self.broken = False
        """True once a fault has been injected by any means; recovery may take time."""
        self.faults = BlockingFaults(self)
        """The methods of ``Cluster.faults``, as blocking calls."""

    def __enter__(self) -> Self:
        return self.start()

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        self.stop()

    def start(self) -> Self:
        """Start the thread and the cluster, and return self.

        Raises:
            AlreadyRunning: The cluster is already running.
            NotReady: The cluster did not become ready in time.
        """
        if self._loop is not None:
            raise AlreadyRunning("this cluster is already running: use it, or create another one")
        self._process = os.getpid()
        self._thread = start_blocking_portal(self._backend, name="kube-actors")
        keep_on_fork(self._thread)
        self._loop = self._thread.__enter__()
        try:
            self.run(self.cluster.start)
        except BaseException:
            self._end()
            raise
        self.cluster.faults.listeners.append(self._fault_changed)
        _running[self] = None
        return self

    def stop(self) -> None:
        """Stop the cluster and its thread. Does nothing in a forked child.

        The interpreter's exit calls this if the program has not.

        Raises:
            NotRunning: The cluster is not running.
        """
        if self._is_past_exit or (self._loop is not None and os.getpid() != self._process):
            return
        try:
            self.run(self.cluster.stop)
        finally:
            self._end()

    def _end(self) -> None:
        _running.pop(self, None)
        thread, self._thread, self._loop = self._thread, None, None
        self._baseline = None
        if thread is not None:
            thread.__exit__(None, None, None)

    @checked
    def run(self, function: Callable[P, Awaitable[T]], /, *args: P.args, **options: P.kwargs) -> T:
        """Call an async function in the cluster's event loop and return its result.

        Raises:
            NotRunning: The cluster is not running, or this is a forked child.
        """
        return call_through(self._running_portal(), partial(function, *args, **options))

    def _running_portal(self) -> BlockingPortal:
        if self._loop is None:
            raise NotRunning("the cluster is not running: enter its `with` block, or start() it")
        if os.getpid() != self._process:
            raise NotRunning(FORKED)
        return self._loop

    def _repr_html_(self) -> str | None:
        html: str | None = self._call(self.cluster._repr_html_) if self._loop else None
        return html

    @property
    def client(self) -> BlockingClient:
        """The administrator's ``Client``, with blocking methods."""
        return BlockingClient(self._running_portal, self.cluster.client)

    @property
    def http(self) -> Any:
        """A blocking HTTP client for the Services of pods that run as Python coroutines.

        It wraps ``Cluster.http``.
        """
        return Blocking(self._running_portal, self.cluster.http)

    status = awaited(Cluster.status)
    messages = entered(Cluster.messages)
    snapshot = awaited(Cluster.snapshot)
    resolve = awaited(Cluster.resolve)
    rebuild_store = awaited(Cluster.rebuild_store)
    eventually = awaited(Cluster.eventually)
    spawn = called(Cluster.spawn)
    mirror = called(Cluster.mirror)

    def write_kubeconfig(self, path: str | Path) -> Path:
        """Add the cluster to a kubeconfig file; see ``Cluster.write_kubeconfig``."""
        return self.cluster.write_kubeconfig(path)

    @checked
    def export_kubeconfig(self, path: str | Path = "kubeconfig") -> Path:
        """Write the kubeconfig and set ``$KUBECONFIG``, for ``!kubectl`` in a notebook.

        The variables with which Helm or Terraform would choose another cluster are changed too.
        """
        written = self.write_kubeconfig(path).absolute()
        for name, value in client_environment(written).items():
            if value is None and not name.startswith("KUBERNETES_SERVICE_"):
                os.environ.pop(name, None)
            elif value is not None and name != OWN_KUBECONFIG:
                os.environ[name] = value
        return written

    def always(
        self,
        target: Kind | str | type,
        name: Condition = "",
        condition: Condition | None = None,
        namespace: str | None = None,
        *,
        start_timeout_s: Duration | None = 60.0,
    ) -> AbstractContextManager[None]:
        """Assert that a condition holds after every change of ``target``, during a ``with`` block.

        The arguments are those of ``Cluster.always``. If ``condition`` is a function, it is called
        in the cluster's background thread.

        Raises:
            InvariantViolation: The first violation. It is raised when the block ends, because
                synchronous code cannot be cancelled.
            ValueError: ``condition`` is an invalid expression.
        """
        block = self.cluster.always(
            target, name, condition, namespace, start_timeout_s=start_timeout_s
        )
        return self._checking(block)

    @contextmanager
    def _checking(self, block: AbstractAsyncContextManager[None]) -> Iterator[None]:
        async def check(task_status: TaskStatus[anyio.Event]) -> None:
            done, has_begun = anyio.Event(), False

            async def watch() -> None:
                nonlocal has_begun
                async with block:
                    has_begun = True
                    task_status.started(done)
                    await done.wait()

            await sparing_loop(watch, raised)
            if not has_begun:
                task_status.started(done)

        raised: builtins.list[BaseException] = []
        portal = self._running_portal()
        checking, done = portal.start_task(check)
        try:
            if not raised:
                yield
        finally:
            portal.call(done.set)
            checking.result()
            for error in raised:
                raise error

    def _fault_changed(self, _: object) -> None:
        self.broken = True

    def keep(self) -> None:
        """Save the current objects and spawned actors as the baseline for ``reset``."""
        self._baseline = self.run(Baseline.take, self.cluster)

    def reset(self) -> None:
        """Undo all changes since ``keep``: objects, pods' processes and spawned actors.

        Errors from the restoring writes propagate.

        Raises:
            NotRunning: ``keep`` has not been called.
        """
        if self._baseline is None:
            raise NotRunning("there is no baseline to reset to: call keep() first")
        self.run(self._baseline.restore, self.cluster)
