"""An asyncio loop that shares none of anyio's worker threads with other loops.

A loop whose clock jumps must know whether one of its threads is busy, and a seeded run must not be
handed a thread from before it. Up to 4.16, anyio keeps a pool for each loop. From 4.17 it keeps one
for the process, so the jobs of these loops are redirected to a pool of their own.
"""

import asyncio
import sys
from functools import cache
from importlib import import_module
from typing import Any, Final

_BACKEND: Final = "anyio._backends._asyncio"


class OwnWorkersLoop(asyncio.SelectorEventLoop):
    """A loop whose anyio workers wait without a timeout while idle, and end when it closes."""

    _worker_pool: Any = None
    _worker_jobs = 0

    def run_forever(self) -> None:
        """Run the loop until it is stopped."""
        _redirect_shared_pool()
        super().run_forever()

    def has_busy_workers(self) -> bool:
        """Return True if a call of ``anyio.to_thread.run_sync`` has not delivered its result."""
        backend = sys.modules[_BACKEND]
        if hasattr(backend, "WorkerThreadPool"):
            return self._worker_jobs > 0
        workers = backend._threadpool_workers.get(())
        return len(workers) > len(backend._threadpool_idle_workers.get(()))

    def close(self) -> None:
        """Close the loop. Its workers are not joined, since an abandoned job may never return."""
        super().close()
        pool, self._worker_pool = self._worker_pool, None
        if pool is not None:
            for worker in list(pool.workers):
                worker.queue.put_nowait(None)

    def _on_job_done(self, _: object) -> None:
        self._worker_jobs -= 1


def idle_shared_workers() -> int:
    """Count the idle threads of anyio's pool for the process, which a forked child replaces."""
    pool = getattr(sys.modules.get(_BACKEND), "_threadpool", None)
    return len(getattr(pool, "idle_workers", ()))


@cache
def _redirect_shared_pool() -> None:
    pool_class: Any = getattr(import_module(_BACKEND), "WorkerThreadPool", None)
    if pool_class is None:  # Before anyio 4.17.
        return
    submit_to = pool_class.submit

    def submit(shared_pool: Any, *args: Any, **kwargs: Any) -> Any:
        loop = asyncio.get_running_loop()
        if not isinstance(loop, OwnWorkersLoop):
            return submit_to(shared_pool, *args, **kwargs)
        if loop._worker_pool is None:
            loop._worker_pool = pool_class(max_idle_time=None)
        future = submit_to(loop._worker_pool, *args, **kwargs)
        loop._worker_jobs += 1
        future.add_done_callback(loop._on_job_done)
        return future

    pool_class.submit = submit
