"""The pytest marker ``virtual_time``: runs an async test through ``kube_actors.run``."""

import inspect
from collections.abc import Callable, Iterable
from typing import Any, Final

import pytest

PARAMETER: Final = "_virtual_run"
KEYWORDS: Final = frozenset({"seed", "seeds", "backend", "check"})
_BACKENDS: Final = ("asyncio", "trio")
_USAGE: Final = (
    "virtual_time takes seed=N or seeds=COUNT or a list, backend=NAME or a list, and check=True"
)


def parametrize(metafunc: pytest.Metafunc, marker: pytest.Mark) -> None:
    """Parametrize a ``virtual_time`` test with each seed and async backend that its marker
    lists.
    """
    options = dict(marker.kwargs)
    if marker.args or set(options) - KEYWORDS or {"seed", "seeds"} <= {*options}:
        pytest.fail(f"{metafunc.definition.nodeid}: {_USAGE}", pytrace=False)
    seeds = options.get("seeds", [options.get("seed", 0)])
    seeds = _listed(range(seeds) if type(seeds) is int else seeds)
    # A test that anyio's plugin runs on several backends keeps them.
    inherited = "anyio_backend" in metafunc.fixturenames and "backend" not in options
    backends = _listed(options.get("backend", "asyncio"))
    valid = all(type(each) is int for each in seeds) and all(each in _BACKENDS for each in backends)
    if not (seeds and backends and valid):
        pytest.fail(f"{metafunc.definition.nodeid}: {_USAGE}, not {options}", pytrace=False)
    runs = [("" if inherited else backend, seed) for backend in backends for seed in seeds]
    names = [f"{backend}-seed{seed}".removeprefix("-") for backend, seed in runs]
    metafunc.fixturenames.append(PARAMETER)
    metafunc.parametrize(PARAMETER, runs, ids=names)


def is_virtual(item: pytest.Item) -> bool:
    """Check whether ``parametrize`` has made this test."""
    return PARAMETER in getattr(getattr(item, "callspec", None), "params", ())


def _listed(value: Any) -> list[Any]:
    return list(value) if isinstance(value, Iterable) and not isinstance(value, str) else [value]


def call(
    item: pytest.Function,
    test: Callable[..., Any],
    report: Callable[[str], None],
    /,
    **fixtures: Any,
) -> Any:
    """Run an async test function in a new event loop with a simulated clock (virtual time).

    ``report`` gets the events and logs of each cluster whose block an exception leaves.
    """
    from kube_actors._base.exit_hook import BEFORE_FAILED_EXIT
    from kube_actors.cluster import Cluster, run
    from kube_actors.testing.failure_report import describe_failures

    async def describe(cluster: object, error: BaseException) -> None:
        if isinstance(cluster, Cluster) and isinstance(error, Exception | pytest.fail.Exception):
            report(await describe_failures(cluster.client))

    async def main() -> Any:
        BEFORE_FAILED_EXIT.set(describe)
        return await test(**fixtures)

    # A decorator or an old pytest-asyncio may have wrapped it already.
    test = inspect.unwrap(test, stop=inspect.iscoroutinefunction)
    if not inspect.iscoroutinefunction(test):
        pytest.fail("the marker virtual_time needs an `async def` test", pytrace=False)
    if "_kube_actors_clusters" in item.fixturenames:
        pytest.fail(
            "the fixture `cluster` runs in real time: in a virtual_time test, write "
            "`async with Cluster() as cluster:`",
            pytrace=False,
        )
    for fixture, value in fixtures.items():
        if type(value).__module__.startswith("pytest_trio."):
            pytest.fail(
                f"the fixture `{fixture}` needs pytest-trio's event loop, and a virtual_time test "
                "has its own: do the set-up in the test",
                pytrace=False,
            )
    parameter: Any = item.callspec.params[PARAMETER]
    backend, seed = parameter
    inherited: Any = backend or item.funcargs["anyio_backend"]
    name = inherited if isinstance(inherited, str) else inherited[0]
    marker = item.get_closest_marker("virtual_time")
    check = bool(marker and marker.kwargs.get("check"))
    return run(main, virtual_time=True, seed=seed, backend=name, check=check)
