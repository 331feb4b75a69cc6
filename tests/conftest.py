"""Async tests run on asyncio and virtual time, unless marked ``both_loops`` or ``real_time``."""

import gc
import logging
import os
import resource
import signal
import tempfile
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from hypothesis import HealthCheck, Phase, settings
from hypothesis.internal.conjecture import providers

from kube_actors.actor.loop import collector
from kube_actors.simulation import backend_options

# The same examples every time: a run that fails, fails again. `make soak` looks for new ones.
# How long an example takes to draw says something about the machine only.
_MACHINE = (HealthCheck.too_slow,)
settings.register_profile(
    "fixed", derandomize=True, max_examples=50, deadline=None, suppress_health_check=_MACHINE
)
settings.register_profile(
    "explore",
    derandomize=False,  # Under CI=true, Hypothesis' default is True.
    print_blob=True,
    max_examples=1000,
    deadline=None,
    suppress_health_check=_MACHINE,
)
# Under a time limit a failure is reported at once, or the test could be stopped while it shrinks.
settings.register_profile(
    "explore-briefly",
    settings.get_profile("explore"),
    phases=(Phase.explicit, Phase.reuse, Phase.generate, Phase.target),
    report_multiple_bugs=False,
)
settings.load_profile(os.environ.get("HYPOTHESIS_PROFILE", "fixed"))
if settings.default.derandomize:
    # Hypothesis also draws the constants of every module that is loaded. That costs each process
    # seconds, and makes a test's examples depend on the tests that ran before. It has no setting.
    providers._get_local_constants = lambda: providers._local_constants
# No test may depend on what `kube-actors test` has kept from another.
os.environ["KUBE_ACTORS_NO_CACHE"] = "1"
# No test may reach the developer's container engines, or use their logins.
os.environ["DOCKER_HOST"] = os.environ["CONTAINER_HOST"] = "unix:///nonexistent"
os.environ["DOCKER_CONFIG"] = "/nonexistent"
os.environ.pop("DOCKER_AUTH_CONFIG", None)
# Commands must start where the developer's kubeconfig cannot be hidden, and must not touch ~/.kube.
# The tests of hiding use the fixture `own_clusters`.
os.environ.setdefault("KUBE_ACTORS_ALLOW_OWN_CLUSTERS", "1")
# matplotlib would keep its list of fonts in the home directory.
os.environ["MPLCONFIGDIR"] = str(Path(__file__).parents[1] / "build" / "matplotlib")
# Every pytest that a test starts would spend a second on importing this plugin.
os.environ["PYTEST_ADDOPTS"] = f"{os.environ.get('PYTEST_ADDOPTS', '')} -p no:schemathesis"
# Collecting garbage takes a seventh of the start of a Go program such as kubectl.
os.environ["GOGC"] = "400"
# A shell starts a background job with SIGINT ignored, and children would inherit that.
if signal.getsignal(signal.SIGINT) is signal.SIG_IGN:
    signal.signal(signal.SIGINT, signal.default_int_handler)
# macOS allows 256 descriptors unless a program asks for more; Linux, 1,024.
_soft, _hard = resource.getrlimit(resource.RLIMIT_NOFILE)
if 0 <= _soft < 1024:
    resource.setrlimit(resource.RLIMIT_NOFILE, (1024, _hard))

pytest_plugins = ["tests.support.suites", "tests.support.time_limit"]


def pytest_generate_tests(metafunc):
    is_marked = metafunc.definition.get_closest_marker("both_loops") is not None
    if is_marked and "anyio_backend" in metafunc.fixturenames:
        metafunc.parametrize("anyio_backend", ["asyncio", "trio"], indirect=True)


@pytest.fixture
def anyio_backend(request: pytest.FixtureRequest) -> tuple[str, dict[str, Any]]:
    real_time = request.node.get_closest_marker("real_time") is not None
    return backend_options(getattr(request, "param", "asyncio"), real_time=real_time)


@pytest.fixture
def socket_directory():
    """A directory with a short path: on macOS, ``tmp_path`` is too long for a Unix socket."""
    with tempfile.TemporaryDirectory() as directory:
        yield Path(directory)


@pytest.fixture
def own_clusters(tmp_path, monkeypatch):
    """Return a new home directory, whose kubeconfigs are hidden from commands as a user's are."""
    (home := tmp_path / "home").mkdir(exist_ok=True)
    monkeypatch.setenv("HOME", str(home))
    for name in [name for name in os.environ if "KUBE" in name and name != "KUBE_ACTORS_NO_CACHE"]:
        monkeypatch.delenv(name)
    entry = SimpleNamespace(pw_dir=str(home), pw_name="user")
    monkeypatch.setattr("pwd.getpwuid", lambda uid: entry)
    monkeypatch.setattr("kube_actors.host.credentials._OF_DISTRIBUTIONS", ())
    return home


@pytest.fixture
def anyio_backend_name(anyio_backend: tuple[str, dict[str, Any]]) -> str:
    return anyio_backend[0]


@pytest.hookimpl(wrapper=True)
def pytest_collection():
    """Importing every test creates millions of objects and almost no garbage."""
    gc.disable()
    try:
        return (yield)
    finally:
        gc.freeze()
        gc.set_threshold(5000)  # As in a cluster that serves requests.
        gc.enable()


# A command that runs in this process would unfreeze the whole suite, which takes a second to scan.
collector.gc = SimpleNamespace(**{**vars(gc), "unfreeze": lambda: None})


@pytest.hookimpl(wrapper=True)
def pytest_runtest_protocol():
    """A command that a test runs in this process sets the level of the package's logger."""
    logger = logging.getLogger("kube_actors")
    level = logger.level
    try:
        return (yield)
    finally:
        if logger.level != level:
            logger.setLevel(level)


@pytest.fixture(autouse=True)
def forbidden_addresses():
    """Fail a test in which a node breaks a rule for which TCP would disconnect the node."""
    records = []
    logger = logging.getLogger("kube_actors.actor.restricted_network")

    def keep(record):
        records.append(record.getMessage())
        return True

    logger.addFilter(keep)
    yield records
    logger.removeFilter(keep)
    assert not records


def pytest_runtest_setup():
    """A seeded run begins with a full collection, which need not scan what other tests loaded."""
    gc.collect()
    gc.freeze()
