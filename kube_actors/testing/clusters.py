"""A pool of clusters shared by the tests of one pytest scope, one per set of options."""

from collections.abc import Iterator, Mapping
from contextlib import ExitStack, contextmanager, suppress
from types import TracebackType
from typing import Any, Self

from kube_actors.cluster.kind_replacement import Baseline, NotRestored
from kube_actors.testing.blocking import BlockingCluster

DEFAULTS: Mapping[str, Any] = {"masters": 1, "nodes": 1, "runtime": "simulated"}


def is_in_memory(options: Mapping[str, Any]) -> bool:
    """Check whether these ``Cluster`` options keep the store in memory only."""
    return all(options.get(name) is None for name in ("data_dir", "disk", "engine"))


class Clusters:
    """A pool of running clusters that tests reuse; leaving the ``with`` block stops them all."""

    def __init__(self) -> None:
        self._idle: dict[str, BlockingCluster] = {}
        self._kept: dict[str, Baseline] = {}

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

        After a fault, or if the reset fails, it is replaced by a new one with the kept objects.
        """
        options = {**DEFAULTS, **options}
        key = repr(sorted(options.items()))
        cluster = self._idle.pop(key, None)
        with ExitStack() as stopping:
            if cluster is None:
                cluster = self._start(options, self._kept.get(key), stopping)
            else:
                stopping.callback(cluster.stop)
            before = cluster._baseline
            yield cluster
            if cluster._baseline is not None and cluster._baseline is not before:
                self._kept[key] = cluster._baseline
            if not cluster.broken:
                with suppress(NotRestored):
                    cluster.reset()
                    self._idle[key] = cluster
                    stopping.pop_all()

    @staticmethod
    def _start(options: dict[str, Any], kept: Baseline | None, stack: ExitStack) -> BlockingCluster:
        # Only a store in memory starts from a snapshot.
        in_memory = is_in_memory(options)
        restored: dict[str, Any] = {"snapshot": kept.snapshot} if kept and in_memory else {}
        cluster = stack.enter_context(BlockingCluster(**options | restored))
        if kept is not None:
            cluster.run(kept.respawn if in_memory else kept.restore, cluster.cluster)
        cluster.keep()
        return cluster


@contextmanager
def undoing_changes(cluster: BlockingCluster) -> Iterator[BlockingCluster]:
    """Lend a test a cluster that cannot be replaced; afterwards heal it and undo the changes."""
    cluster.keep()
    yield cluster
    if cluster.broken:
        cluster.faults.heal()
    cluster.reset()
