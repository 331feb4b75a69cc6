"""A synchronous wrapper that runs a ``Cluster`` in a background thread.

For tests that drive kubectl, the official Python client or any other program through a kubeconfig.
Every call blocks, and raises the same exceptions as its async counterpart.
"""

import os
from collections.abc import Awaitable, Callable, Sequence
from contextlib import AbstractContextManager
from functools import partial
from inspect import isawaitable
from pathlib import Path
from types import TracebackType
from typing import Any, ParamSpec, Self, TypeVar

from anyio.from_thread import BlockingPortal, start_blocking_portal

from kube_actors.api import Object
from kube_actors.cluster import FORKED, AlreadyRunning, Cluster, NotRunning
from kube_actors.host import keep_on_fork
from kube_actors.testing.baseline import Baseline
from kube_actors.testing.blocking_faults import BlockingFaults

P = ParamSpec("P")
T = TypeVar("T")


class BlockingCluster:
    """A ``Cluster`` for synchronous code.

    Use ``with BlockingCluster(masters=3, nodes=2) as cluster:``, or ``start`` and ``stop``. The
    ``cluster`` attribute is the wrapped ``Cluster``, and ``run`` calls any of its async methods:
    ``blocking.run(blocking.cluster.client.patch, "pods", "web", {…})``.

    Args:
        *args: Passed to ``Cluster``.
        backend: The event loop of the background thread: "asyncio" or "trio".
        **options: Passed to ``Cluster``.

    Raises:
        InvalidConfig: An argument is invalid.
    """

    def __init__(self, *args: Any, backend: str = "asyncio", **options: Any) -> None:
        self.cluster = Cluster(*args, **options)
        self._backend = backend
        self._thread: AbstractContextManager[BlockingPortal] | None = None
        self._portal: BlockingPortal | None = None
        self._baseline: Baseline | None = None
        self._process = os.getpid()
        self.broken = False
        """True once ``chaos`` or ``faults`` has been used; the cluster may take time to recover."""
        self.faults = BlockingFaults(lambda: self.cluster.faults, self._disturb)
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
        if self._portal is not None:
            raise AlreadyRunning("this cluster is already running: use it, or create another one")
        self._process = os.getpid()
        self._thread = start_blocking_portal(self._backend, name="kube-actors")
        keep_on_fork(self._thread)
        self._portal = self._thread.__enter__()
        try:
            self.run(self.cluster.start)
        except BaseException:
            self._end()
            raise
        return self

    def stop(self) -> None:
        """Stop the cluster and its thread. Does nothing in a forked child.

        Raises:
            NotRunning: The cluster is not running.
        """
        if self._portal is not None and os.getpid() != self._process:
            return
        try:
            self.run(self.cluster.stop)
        finally:
            self._end()

    def _end(self) -> None:
        thread, self._thread, self._portal = self._thread, None, None
        self._baseline = None
        if thread is not None:
            thread.__exit__(None, None, None)

    def run(self, function: Callable[P, Awaitable[T]], /, *args: P.args, **options: P.kwargs) -> T:
        """Call an async function in the cluster's event loop and return its result.

        Raises:
            NotRunning: The cluster is not running, or this is a forked child.
        """
        if self._portal is None:
            raise NotRunning("the cluster is not running: enter its `with` block, or start() it")
        if os.getpid() != self._process:
            raise NotRunning(FORKED)
        return self._portal.call(partial(function, *args, **options))

    # What ordinary tests ask most; see ``Cluster`` and ``Client``.

    @property
    def url(self) -> str:
        """The URL of the API."""
        return self.cluster.url

    def write_kubeconfig(self, path: str | Path) -> Path:
        """Write the admin kubeconfig to ``path``, readable only by its owner; return the path."""
        return self.cluster.write_kubeconfig(path)

    def apply(self, manifest: Object | Sequence[Object] | str | Path) -> list[Object]:
        """Apply a manifest with server-side apply and return the applied objects.

        Args:
            manifest: An object, a list of objects, a YAML or JSON string, or the path of a file or
                directory.
        """
        return self.run(self.cluster.client.apply, manifest)

    def get(self, kind: str, name: str, namespace: str | None = None) -> Object:
        """Return the latest state of an object.

        Raises:
            StatusError: 404 if it does not exist.
        """
        return self.run(self.cluster.client.get, kind, name, namespace)

    def list(
        self, kind: str, namespace: str | None = None, *, label_selector: str = ""
    ) -> "list[Object]":
        """Return the matching objects as a list. Without ``namespace``, list all namespaces."""
        listing = partial(self.cluster.client.list, label_selector=label_selector)
        found = self.run(listing, kind, namespace)
        items: list[Object] = found["items"]
        return items

    def delete(self, kind: str, name: str, namespace: str | None = None) -> None:
        """Delete one object."""
        self.run(self.cluster.client.delete, kind, name, namespace)

    def wait_for(
        self,
        target: str,
        condition: str | Sequence[str],
        *,
        timeout_s: float = 30.0,
        namespace: str = "default",
    ) -> Object | None:
        """Wait until an object meets a condition, like ``kubectl wait``.

        Args:
            target: The object as kind/name, e.g. ``deployment/web``.
            condition: For example ``Available``; see ``Cluster.wait_for``.
            timeout_s: How long to wait; 0 checks once.
            namespace: The object's namespace.

        Returns:
            The object, or None if it is deleted.

        Raises:
            TimeoutError: Time ran out; the message describes the last observed state.
        """
        waiting = partial(self.cluster.wait_for, timeout_s=timeout_s, namespace=namespace)
        return self.run(waiting, target, condition)

    def chaos(self, verb: str, targets: str | Sequence[str] = ()) -> None:
        """Inject or heal a fault, e.g. ``chaos("kill", "leader")``; see ``Cluster.chaos``."""

        self.broken = True

        async def carry_out() -> None:
            self.cluster.chaos(verb, targets)

        self.run(carry_out)

    def _disturb(self, function: Callable[[], Any]) -> Any:
        async def call() -> Any:
            result = function()
            return await result if isawaitable(result) else result

        self.broken = True
        return self.run(call)

    def keep(self) -> None:
        """Save the current objects, such as shared CRDs, as the baseline for ``reset``."""
        self._baseline = self.run(Baseline.take, self.cluster)

    def reset(self) -> None:
        """Undo all object changes since ``keep``. This takes milliseconds.

        Errors from the restoring writes propagate.

        Raises:
            NotRunning: ``keep`` has not been called.
        """
        if self._baseline is None:
            raise NotRunning("there is no baseline to reset to: call keep() first")
        self.run(self._baseline.restore, self.cluster)
