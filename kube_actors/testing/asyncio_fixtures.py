"""Runs an async fixture on a test's loop, with any version and loop scope of pytest-asyncio."""

import inspect
import sys
from collections.abc import AsyncIterator, Callable
from contextlib import AbstractAsyncContextManager, suppress
from types import ModuleType
from typing import Any

import pytest

Factory = Callable[[pytest.FixtureRequest], AbstractAsyncContextManager[Any]]


def _has_loop_scopes() -> bool:
    """Check for pytest-asyncio 0.24 or later, where a fixture chooses its loop."""
    fixture = getattr(sys.modules.get("pytest_asyncio"), "fixture", None)
    return fixture is not None and "loop_scope" in inspect.signature(fixture).parameters


def register(config: pytest.Config, factory: Factory) -> None:
    """Register the fixtures that ``enter`` needs: one for each loop scope."""
    if not (config.pluginmanager.has_plugin("asyncio") and _has_loop_scopes()):
        return
    plugin = ModuleType("kube_actors_asyncio")
    for scope in ("function", "class", "module", "package", "session"):

        async def run(request: pytest.FixtureRequest) -> AsyncIterator[Any]:
            async with factory(request) as value:
                yield value

        name = f"_kube_actors_on_{scope}_loop"
        decorate = sys.modules["pytest_asyncio"].fixture(loop_scope=scope, name=name)
        setattr(plugin, name, decorate(run))
    config.pluginmanager.register(plugin)


def loop_scope(item: pytest.Item) -> str:
    """Return a test's pytest-asyncio loop scope; "" if unmarked, or before pytest-asyncio 0.24."""
    marker = item.get_closest_marker("asyncio")
    if marker is None or not _has_loop_scopes():
        return ""
    scope = marker.kwargs.get("loop_scope") or marker.kwargs.get("scope")
    with suppress(ValueError):  # The setting exists from 0.26 on.
        scope = scope or item.config.getini("asyncio_default_test_loop_scope")
    return scope or "function"


def enter(request: pytest.FixtureRequest, marker: pytest.Mark, factory: Factory) -> Any:
    """Enter ``factory``'s block on the loop of an ``asyncio`` test, until the test ends."""
    if scope := loop_scope(request.node):
        return request.getfixturevalue(f"_kube_actors_on_{scope}_loop")
    # The loop is a fixture. In 0.23 the wider ones have generated names.
    wider = [
        name for name in request.fixturenames if name.endswith(("_event_loop", "<event_loop>"))
    ]
    is_wider = wider and marker.kwargs.get("scope") not in (None, "function")
    loop = request.getfixturevalue(wider[0] if is_wider else "event_loop")
    block = factory(request)
    value = loop.run_until_complete(block.__aenter__())
    request.addfinalizer(lambda: loop.run_until_complete(block.__aexit__(None, None, None)))
    return value
