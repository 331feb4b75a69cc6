"""A cluster for programs that do not await: it runs in a thread of its own.

For ordinary tests that drive kubectl, the official Python client or a program of any language
against ``kubeconfig``. Every call waits for its answer and raises what the awaited one does.
"""

import os
from collections.abc import Awaitable, Callable, Sequence
from contextlib import AbstractContextManager
from functools import partial
from pathlib import Path
from types import TracebackType
from typing import Any, ParamSpec, Self, TypeVar

from anyio.from_thread import BlockingPortal, start_blocking_portal

from kube_actors.api import Object
from kube_actors.cluster import FORKED, Cluster, NotRunning, RunsAlready
from kube_actors.host import keep_on_fork
from kube_actors.testing.baseline import Baseline

P = ParamSpec("P")
T = TypeVar("T")


class BlockingCluster:
    """``with BlockingCluster(masters=3, nodes=2) as cluster:``, or ``start`` and ``stop``.

    It takes what ``Cluster`` takes. ``cluster`` is that one, and ``run`` calls anything async of
    it: ``blocking.run(blocking.cluster.client.patch, "pods", "web", {…})``.
    """

    def __init__(self, *args: Any, backend: str = "asyncio", **options: Any) -> None:
        self.cluster = Cluster(*args, **options)
        self._backend = backend
        self._thread: AbstractContextManager[BlockingPortal] | None = None
        self._portal: BlockingPortal | None = None
        self._baseline: Baseline | None = None
        self._process = os.getpid()
        self.broken = False
        """Whether ``chaos`` was called: what it broke may take its time to heal."""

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
        """Start the thread and the cluster; raises what entering a ``Cluster`` raises."""
        if self._portal is not None:
            raise RunsAlready("this cluster runs already: use it, or make another one")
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
        """End the cluster and its thread; raises NotRunning when there is none.

        In a forked child it does nothing: the cluster is the parent's.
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
        """Call an async function in the cluster's event loop and wait for what it returns."""
        if self._portal is None:
            raise NotRunning("the cluster does not run: enter its `with` block, or start() it")
        if os.getpid() != self._process:
            raise NotRunning(FORKED)
        return self._portal.call(partial(function, *args, **options))

    # What ordinary tests ask most; see ``Cluster`` and ``Client``.

    @property
    def url(self) -> str:
        """Where the API is served."""
        return self.cluster.url

    def write_kubeconfig(self, path: str | Path) -> Path:
        """Write the kubeconfig where any Kubernetes client can read it; only its owner may."""
        return self.cluster.write_kubeconfig(path)

    def apply(self, manifest: Object | Sequence[Object] | str | Path) -> list[Object]:
        """Apply an object, several, YAML or JSON text, or the path of a file or directory."""
        return self.run(self.cluster.client.apply, manifest)

    def get(self, kind: str, name: str, namespace: str | None = None) -> Object:
        """Give the latest; raises StatusError with code 404 when it is not there."""
        return self.run(self.cluster.client.get, kind, name, namespace)

    def list(
        self, kind: str, namespace: str | None = None, *, label_selector: str = ""
    ) -> "list[Object]":
        """Give the objects; no namespace means all of them."""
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
        """Wait until ``deployment/web`` is ``Available``; raises TimeoutError saying why not."""
        waiting = partial(self.cluster.wait_for, timeout_s=timeout_s, namespace=namespace)
        return self.run(waiting, target, condition)

    def chaos(self, verb: str, targets: str | Sequence[str] = ()) -> None:
        """Break a part of the cluster, or mend it: ``chaos("kill", "leader")``."""

        self.broken = True

        async def carry_out() -> None:
            self.cluster.chaos(verb, targets)

        self.run(carry_out)

    def keep(self) -> None:
        """Let ``reset`` return to what is there now: definitions that all tests need, say."""
        self._baseline = self.run(Baseline.take, self.cluster)

    def reset(self) -> None:
        """Take back every change of objects since ``keep``, in some milliseconds.

        Raises NotRunning when nothing was kept, and what a write raises.
        """
        if self._baseline is None:
            raise NotRunning("there is nothing to return to: keep() what is there first")
        self.run(self._baseline.restore, self.cluster)
