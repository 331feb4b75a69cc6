"""A pool of clusters shared by the tests of one pytest scope, one per set of options."""

from collections.abc import Iterator, Mapping
from contextlib import ExitStack, contextmanager
from types import TracebackType
from typing import Any, Self

from kube_actors.testing.blocking import BlockingCluster

DEFAULTS: Mapping[str, Any] = {"masters": 1, "nodes": 1, "runtime": "simulated"}


class Clusters:
    """A pool of running clusters that tests reuse; leaving the ``with`` block stops them all."""

    def __init__(self) -> None:
        self._idle: dict[str, BlockingCluster] = {}

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        with ExitStack() as ending:
            for cluster in self._idle.values():
                ending.callback(cluster.stop)

    @contextmanager
    def lent(self, options: Mapping[str, Any]) -> Iterator[BlockingCluster]:
        """Lend a test a running cluster with these options, and reset the cluster afterwards.

        A cluster into which the test injected faults is stopped instead of reused.
        """
        options = {**DEFAULTS, **options}
        key = repr(sorted(options.items()))
        cluster = self._idle.pop(key, None)
        if cluster is None:
            cluster = BlockingCluster(**options).start()
            cluster.keep()
        kept = False
        try:
            yield cluster
            if not cluster.broken:
                cluster.reset()
                self._idle[key] = cluster
                kept = True
        finally:
            if not kept:
                cluster.stop()
