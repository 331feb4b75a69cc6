"""Keeps an event loop open between consecutive tests, so that they can share ``async_cluster``.

A cluster cannot move to another loop. anyio's plugin and pytest-asyncio give a test a new loop by
default, and pytest-trio always does.
"""

from collections.abc import Callable, Generator
from contextlib import AbstractContextManager, ExitStack, contextmanager
from functools import partial
from typing import TYPE_CHECKING, Any, NamedTuple

import pytest

from kube_actors.testing.asyncio_fixtures import loop_scope

if TYPE_CHECKING:
    from kube_actors.cluster import Cluster
    from kube_actors.cluster.kind_replacement import Baseline

_ASYNCIO_RUNNER = "_function_scoped_runner"
"""pytest-asyncio's private fixture for a per-test event loop. Without it, no cluster is reused."""


class IdleCluster(NamedTuple):
    """A cluster that has been reset to ``baseline``, and waits for the next test."""

    cluster: "Cluster"
    baseline: "Baseline"
    since_s: float


class SharedLoop:
    """An event loop that stays open between pytest tests, and the idle cluster that runs on it."""

    def __init__(self) -> None:
        self.idle: IdleCluster | None = None
        self._is_wanted_next = False
        self._asyncio_scope = ""
        self._stack = ExitStack()
        self._settings: object = None
        self._runner: object = None

    def begin_test(self, item: pytest.Item, following: pytest.Item | None) -> None:
        """Record whether the next pytest item may reuse the ``async_cluster`` of ``item``."""
        self._is_wanted_next = following is not None and _can_share(item, following)
        self._asyncio_scope = loop_scope(item) if self._is_wanted_next or self.idle else ""
        if self._asyncio_scope == "class" and item.getparent(pytest.Class) is None:
            self._is_wanted_next = False

    @property
    def outlives_test(self) -> bool:
        """True if the next test can share the cluster, and will run on the same loop."""
        is_wider = self._asyncio_scope not in ("", "function")
        return self._is_wanted_next and (is_wider or self._runner is not None)

    def hold_anyio(self, backend: object) -> None:
        """Keep the loop of anyio's plugin open, as an async fixture of a wider scope would."""
        from anyio.pytest_plugin import extract_backend_and_options, get_runner

        if self._is_wanted_next:
            self._hold(backend, partial(get_runner, *extract_backend_and_options(backend)))

    def set_up_fixture(self, fixture: "pytest.FixtureDef[Any]") -> Generator[None, Any]:
        """Wrap a fixture's set-up to reuse the open event loop, if its settings are equal."""
        with ExitStack() as stack:
            if fixture.argname == _ASYNCIO_RUNNER and self._asyncio_scope == "function":
                shared = partial(self._hold_asyncio, contextmanager(fixture.func))
                stack.enter_context(pytest.MonkeyPatch.context()).setattr(fixture, "func", shared)
            outcome = yield
        is_backend = fixture.argname == "anyio_backend" and outcome.excinfo is None
        if is_backend and self.idle and not self._asyncio_scope:
            self._close_unless(outcome.get_result())

    def end_test(self) -> None:
        """Close the loop, unless a cluster waits on it for the next test."""
        if not (self.idle and self._is_wanted_next):
            self.close()

    def close(self) -> None:
        """Close the loop, which ends the cluster on it."""
        self.idle = self._settings = self._runner = None
        self._stack.close()

    def _hold_asyncio(
        self, open_loop: Callable[..., AbstractContextManager[Any]], **arguments: object
    ) -> object:
        settings = {name: value for name, value in arguments.items() if name != "request"}
        return self._hold(settings, partial(open_loop, **arguments))

    def _hold(
        self, settings: object, open_loop: Callable[[], AbstractContextManager[Any]]
    ) -> object:
        """Return the runner of an event loop with these settings, reusing the open one if equal."""
        self._close_unless(settings)
        if self._runner is None:
            self._runner, self._settings = self._stack.enter_context(open_loop()), settings
        return self._runner

    def _close_unless(self, settings: object) -> None:
        if settings != self._settings:
            self.close()


def _can_share(item: pytest.Item, following: pytest.Item) -> bool:
    """Check that both tests take ``async_cluster``, in one module or class, with equal markers."""
    return (
        following.parent is item.parent
        and all("async_cluster" in getattr(each, "fixturenames", ()) for each in (item, following))
        and _markers(following) == _markers(item)
        and item.config.getini("cluster_scope") != "function"
    )


def _markers(item: pytest.Item) -> list[str]:
    # As text, since the arguments may be anything, and comparing them may raise.
    return [repr(marker) for marker in item.iter_markers() if marker.name != "parametrize"]
