"""The pytest plugin: the fixtures for clusters and operator tests, their markers and options.

pytest loads this module in every run wherever kube-actors is installed. To keep that cheap, the
rest of kube_actors is imported only when a test needs it.
"""

import inspect
import os
import sys
from collections.abc import AsyncIterator, Generator, Iterator
from contextlib import AsyncExitStack, ExitStack, asynccontextmanager, nullcontext
from pathlib import Path
from typing import TYPE_CHECKING, Any

import pytest

from kube_actors.testing import asyncio_fixtures
from kube_actors.testing.coexistence import is_own_marker, rank_lowest
from kube_actors.testing.markers import marker_arguments, reject
from kube_actors.testing.options import (
    SCOPES,
    SEARCH,
    add_options,
    is_xdist_controller,
)
from kube_actors.testing.state import PluginState
from kube_actors.testing.virtual_time import KEYWORDS, call, is_virtual, parametrize

if TYPE_CHECKING:
    from kube_actors.cluster import Cluster
    from kube_actors.testing.blocking import BlockingCluster
    from kube_actors.testing.clusters import Clusters
    from kube_actors.testing.operator_search import OperatorSearch

_UNWRAPPED = pytest.StashKey[Any]()
"""A ``virtual_time`` test's function, from before an async plugin has wrapped it."""


def pytest_addoption(parser: pytest.Parser) -> None:
    """Add the options and settings."""
    add_options(parser)


def _start_if_enabled(config: pytest.Config, options: Any) -> None:
    state, file = PluginState.of(config), getattr(options, "kube_actors_config", None)
    if options.help or options.version:
        return
    # The workers of a traced controller would share its clock.
    if getattr(options, "kube_actors_skip_idle", False) and not is_xdist_controller(options):
        state.skip_idle_time()
    if file or getattr(options, "kube_actors", False):
        state.start_session(file)


@pytest.hookimpl(hookwrapper=True, trylast=True)
def pytest_load_initial_conftests(early_config: pytest.Config) -> Generator[None, Any]:
    """Start the cluster of ``--kube-actors`` before a conftest.py can load a kubeconfig."""
    # pytest would compile all of a plugin's package anew to rewrite its asserts, which takes
    # several times as long as a cluster's start. No public interface opts a package out.
    rewriter = getattr(early_config.pluginmanager, "rewrite_hook", None)
    marked = getattr(rewriter, "_must_rewrite", None)
    if isinstance(marked, set):
        marked -= {name for name in marked if name.partition(".")[0] == "kube_actors"}
    _start_if_enabled(early_config, early_config.known_args_namespace)
    yield


def pytest_configure(config: pytest.Config) -> None:
    """Register the pytest markers of this plugin."""
    config.addinivalue_line(
        "markers",
        "cluster(masters, nodes, runtime, …): arguments of kube_actors.Cluster, for the fixtures "
        "cluster and async_cluster; one master and one simulated node without it",
    )
    config.addinivalue_line(
        "markers",
        "virtual_time(seed, seeds, backend): run an async test on virtual time, once for each "
        "seed and backend; see kube_actors.run",
    )
    asyncio_fixtures.register(config, _lent_cluster)
    _start_if_enabled(config, config.option)  # For a plugin that a conftest.py has loaded.


@pytest.hookimpl(tryfirst=True)
def pytest_sessionstart(session: pytest.Session) -> None:
    """Open the way to the session's pods, and let other plugins' fixtures override ours."""
    PluginState.of(session.config).open_pod_access()
    rank_lowest(session.config, sys.modules[__name__])


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item: pytest.Item, call: Any) -> Generator[None, Any]:
    """Show the Warning events and the logs of failing pods in a failed test's report."""
    outcome = yield
    if outcome.excinfo is None:
        PluginState.of(item.config).add_section(outcome.get_result(), call.start)


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """Look for no tests among pods' files, if $TMPDIR or the data directory is in the project."""
    if PluginState.of(config).session is None and "KUBE_ACTORS_KUBECONFIG" not in os.environ:
        return None
    directory = collection_path.parent
    is_temporary = directory.name.startswith("kube-actors-")
    marks = ("scratch",) if is_temporary else ("lock", "ip-version")
    return all(os.path.isfile(directory / name) for name in marks) or None


def pytest_sessionfinish(session: pytest.Session) -> None:
    """In a worker of xdist, tell the controller how much time was skipped."""
    output = getattr(session.config, "workeroutput", None)
    if output is not None and (lines := PluginState.of(session.config).time_summary()):
        output["kube_actors_time"] = lines


@pytest.hookimpl(optionalhook=True)
def pytest_testnodedown(node: Any) -> None:
    """In xdist's controller, keep what a worker has said about its skipped time."""
    if lines := getattr(node, "workeroutput", {}).get("kube_actors_time"):
        PluginState.of(node.config).time_of_workers[node.gateway.id] = lines


def pytest_terminal_summary(terminalreporter: Any, config: pytest.Config) -> None:
    """Say which cluster and pod network the session had, and how much time it skipped."""
    for line in PluginState.of(config).summary():
        terminalreporter.write_line(f"kube-actors: {line}")


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    """Repeat a ``virtual_time`` test for its seeds and backends."""
    marker = metafunc.definition.get_closest_marker("virtual_time")
    if marker and is_own_marker(metafunc.definition, marker, KEYWORDS):
        parametrize(metafunc, marker)


@pytest.hookimpl(hookwrapper=True, tryfirst=True)
def pytest_runtest_call(item: pytest.Item) -> Generator[None, Any]:
    """Keep a ``virtual_time`` test's own function: pytest-trio's wrapper does not lead to it."""
    if not isinstance(item, pytest.Function) or not is_virtual(item):
        yield
        return
    item.stash[_UNWRAPPED] = item.obj
    yield
    item.obj = item.stash[_UNWRAPPED]


@pytest.hookimpl(hookwrapper=True)
def pytest_pyfunc_call(pyfuncitem: pytest.Function) -> Generator[None, Any]:
    """Run a ``virtual_time`` test in its own event loop, before another plugin can run it."""
    if (test := pyfuncitem.stash.get(_UNWRAPPED, None)) is None:
        yield
        return

    def report(text: str) -> None:
        PluginState.of(pyfuncitem.config).async_report = text

    pyfuncitem.obj = lambda **fixtures: call(pyfuncitem, test, report, **fixtures)
    yield


@pytest.fixture
def kube_actors_test(request: pytest.FixtureRequest) -> "OperatorSearch":
    """A fixture that searches for an operator's bugs by running it under injected faults.

    It is the equivalent of ``kube-actors test``. Call it as ``kube_actors_test("./operator",
    setup=…, steps=…)``.
    """
    from kube_actors.testing.operator_search import OperatorSearch

    seed, count, *others = (request.config.getoption(f"--kube-actors-{name}") for name in SEARCH)
    seeds = (seed,) if seed is not None else None if count is None else range(count)
    return OperatorSearch(request.node.nodeid, seeds, *others)


def _scope(fixture_name: str, config: pytest.Config) -> Any:
    # pytest asks in every run, and the setting may be another project's.
    scope = config.getini("cluster_scope")
    return scope if scope in SCOPES else "session"


@pytest.fixture(scope=_scope)
def _kube_actors_clusters(pytestconfig: pytest.Config) -> "Iterator[Clusters]":
    from kube_actors.testing.clusters import Clusters

    if (scope := pytestconfig.getini("cluster_scope")) not in SCOPES:
        problem = f"the setting cluster_scope must be one of {', '.join(SCOPES)}, not {scope!r}"
        pytest.fail(problem, pytrace=False)
    with Clusters() as clusters:
        yield clusters


def _cluster_options(request: pytest.FixtureRequest, *more: str) -> dict[str, Any]:
    from kube_actors.cluster import Cluster

    parameters = [*inspect.signature(Cluster).parameters, *more]
    return marker_arguments(request.node, "cluster", parameters)


@pytest.fixture(scope="session")
def _kube_actors_session(pytestconfig: pytest.Config) -> "BlockingCluster":
    state = PluginState.of(pytestconfig)
    is_new = state.session is None
    session = state.start_session(None)
    if is_new:
        state.open_pod_access()
    return session.cluster


@pytest.fixture(scope="session")
def session_cluster(_kube_actors_session: "BlockingCluster") -> "BlockingCluster":
    """One cluster with real pods for the whole session, in $KUBECONFIG. It is never reset."""
    return _kube_actors_session


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_protocol(
    item: pytest.Item, nextitem: pytest.Item | None
) -> Generator[None, Any]:
    """Guard the user's clusters from all fixtures of a test that has a cluster, in any order."""
    PluginState.of(item.config).shared_loop.begin_test(item, nextitem)
    ours = {"_kube_actors_clusters", "_kube_actors_session", "async_cluster"}
    has_cluster = not ours.isdisjoint(getattr(item, "fixturenames", ()))
    guard = PluginState.of(item.config).guard if has_cluster else None
    with guard.watching() if guard else nullcontext():
        yield


@pytest.hookimpl(hookwrapper=True)
def pytest_fixture_setup(
    fixturedef: "pytest.FixtureDef[Any]", request: pytest.FixtureRequest
) -> Generator[None, Any]:
    """Reuse the previous test's event loop, if both tests share ``async_cluster``."""
    yield from PluginState.of(request.config).shared_loop.set_up_fixture(fixturedef)


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_teardown(item: pytest.Item) -> Generator[None, Any]:
    """Close the event loop of a shared ``async_cluster`` after the last test that uses it."""
    yield
    PluginState.of(item.config).shared_loop.end_test()


def pytest_runtest_setup(item: pytest.Item) -> None:
    """Reject a marker whose arguments the test's fixtures would ignore."""
    fixtures = set(getattr(item, "fixturenames", ()))
    marker = item.get_closest_marker("virtual_time")
    is_unittest = hasattr(getattr(item, "cls", None), "addCleanup")
    if marker and is_unittest and is_own_marker(item, marker, KEYWORDS):
        reject("virtual_time", "it cannot run a unittest method: call kube_actors.run in it")
    if {"_kube_actors_clusters", "async_cluster", "kubeconfig"} <= fixtures:
        pytest.fail(
            "the fixture kubeconfig leads to the fixture cluster, not to async_cluster: "
            "use async_cluster.write_kubeconfig()",
            pytrace=False,
        )
    marker = item.get_closest_marker("cluster")
    if marker is None or not (marker.args or marker.kwargs):
        return
    if "_kube_actors_session" in fixtures and not fixtures & {"cluster", "async_cluster"}:
        reject("cluster", "it cannot change session_cluster: set kube_actors_config to a file")


@pytest.fixture
def cluster(
    request: pytest.FixtureRequest, _kube_actors_clusters: "Clusters"
) -> "Iterator[BlockingCluster]":
    """A running cluster, reset between tests; see ``testing.BlockingCluster``."""
    from kube_actors.cluster import InvalidConfig
    from kube_actors.testing.clusters import undoing_changes
    from kube_actors.testing.default_cluster import as_default

    state, options = PluginState.of(request.config), _cluster_options(request, "backend")
    by_flag = request.config.option.kube_actors or request.config.option.kube_actors_config
    shares = not options and (by_flag or "_kube_actors_session" in request.fixturenames)
    with ExitStack() as stack:
        try:
            if state.session and shares:
                lent = stack.enter_context(undoing_changes(state.session.cluster))
            else:
                lent = stack.enter_context(_kube_actors_clusters.lent(options))
        except InvalidConfig as error:
            reject("cluster", error)
        stack.enter_context(as_default(lent.cluster, state.guard))
        state.lent = lent
        yield lent
        state.lent = None


@pytest.fixture
def kubeconfig(
    cluster: "BlockingCluster", tmp_path: Path, pytestconfig: pytest.Config
) -> Iterator[Path]:
    """The path of a kubeconfig for the ``cluster`` fixture; also exported as $KUBECONFIG."""
    from kube_actors.testing.default_cluster import as_default

    guard = PluginState.of(pytestconfig).guard
    # A suite's own fixture `cluster` may give a ``Cluster``.
    running: Any = getattr(cluster, "cluster", cluster)
    with as_default(running, guard, tmp_path / "kubeconfig") as path:
        yield path


@asynccontextmanager
async def _lent_cluster(request: pytest.FixtureRequest) -> "AsyncIterator[Cluster]":
    from kube_actors.cluster import InvalidConfig
    from kube_actors.testing.async_clusters import lent
    from kube_actors.testing.default_cluster import as_default
    from kube_actors.testing.failure_report import describe_failures

    state, options = PluginState.of(request.config), _cluster_options(request)
    async with AsyncExitStack() as stack:
        try:
            running = await stack.enter_async_context(lent(options, state.shared_loop))
        except InvalidConfig as error:
            reject("cluster", error)
        with as_default(running, state.guard):
            yield running
        # With pytest-trio the outcome is not known yet.
        if not state.has_passed:
            state.async_report = await describe_failures(running.client)


@pytest.fixture
async def _kube_actors_async(request: pytest.FixtureRequest) -> "AsyncIterator[Cluster]":
    """The cluster for anyio's plugin and pytest-trio, which run ordinary async fixtures."""
    async with _lent_cluster(request) as running:
        yield running


@pytest.fixture
def async_cluster(request: pytest.FixtureRequest) -> Any:
    """A running ``Cluster`` for an async test: a new one, or the previous test's after a reset."""
    if is_virtual(request.node):
        pytest.fail(
            "fixtures run in real time: in a virtual_time test, write "
            "`async with Cluster() as cluster:`",
            pytrace=False,
        )
    if (marker := request.node.get_closest_marker("asyncio")) is not None:
        return asyncio_fixtures.enter(request, marker, _lent_cluster)
    on_trio = request.node.get_closest_marker("trio") is not None
    if not (on_trio or "anyio_backend" in request.fixturenames):
        pytest.fail(
            "async_cluster is for an async test with @pytest.mark.anyio, asyncio or trio; "
            "a synchronous test takes the fixture `cluster`",
            pytrace=False,
        )
    if not on_trio:
        backend = request.getfixturevalue("anyio_backend")
        PluginState.of(request.config).shared_loop.hold_anyio(backend)
    return request.getfixturevalue("_kube_actors_async")
