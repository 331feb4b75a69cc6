"""The private names of trio and anyio that virtual time and determinism rely on.

They are checked when a simulation starts, never on import: a release of either library that has
moved one must not affect clusters on real time, or simulations that need no event loop.
"""

from functools import cache
from importlib.metadata import version
from pkgutil import resolve_name
from typing import Final

from kube_actors._base.dependencies import DependencyError

HOOKS: Final = {
    "trio": (
        "trio._core._run:_ALLOW_DETERMINISTIC_SCHEDULING",
        "trio._core._run:_r.seed",
        "trio._core._run:Task._counter",
        "trio._core._run:CancelStatus.__attrs_post_init__",
        "trio._core._run:CancelStatus._tasks",
        "trio._core._run:CancelStatus._children",
        "trio._core._run:Deadlines.add",
        "trio._core._run:TheIOManager.wait_readable",
        "trio._socket:_SocketType._nonblocking_helper",
        "trio._threads:start_thread_soon",
        "trio.testing:MockClock._autojump",
    ),
    "asyncio": (
        "anyio._backends._asyncio:WorkerThreadPool.submit",
        "anyio._backends._asyncio:_threadpool.workers",
        "anyio._backends._asyncio:CancelScope._deliver_cancellation",
    ),
}
"""By backend. ``Deadlines`` and ``CancelScope`` stand for the ``id`` and ``set`` that they call,
which ``determinism`` replaces in their modules."""

_BEFORE_ANYIO_4_17: Final = {
    "anyio._backends._asyncio:WorkerThreadPool.submit": "_threadpool_idle_workers",
    "anyio._backends._asyncio:_threadpool.workers": "_threadpool_workers",
}
"""The names in the same module that serve in place of these hooks."""

TESTED: Final = {"trio": "0.35", "anyio": "4.17"}
"""The newest releases that are known to have the hooks."""


@cache
def check_hooks(backend: str) -> None:
    """Make sure that a backend can run on virtual time.

    Raises:
        DependencyError: The installed trio or anyio lacks a hook.
    """
    for hook in HOOKS.get(backend, ()):
        module, _, name = hook.partition(":")
        earlier_hook = f"{module}:{_BEFORE_ANYIO_4_17.get(hook, name)}"
        if not (_exists(hook) or _exists(earlier_hook)):
            library = hook.partition(".")[0]
            raise DependencyError(
                f"virtual time does not work with {library} {version(library)}, which has no "
                f"{hook.replace(':', '.')}: pip install '{library}~={TESTED[library]}.0'. "
                "Clusters on real time are not affected",
                name=library,
            )


def _exists(hook: str) -> bool:
    try:
        resolve_name(hook)
    except (ImportError, AttributeError):
        return False
    return True
