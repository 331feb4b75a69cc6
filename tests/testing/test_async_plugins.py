"""The fixtures and markers with each async pytest plugin, in each mode, with and without xdist."""

from pathlib import Path

import pytest
import sniffio

from kube_actors import Cluster
from tests.fork_server import preloaded_pytest
from tests.testing.suites import outcome, run_suite

SUITE = """
import os
import anyio, pytest, sniffio
from kube_actors import Cluster

marked = {marker}
SMALL = dict(nodes=0, controllers=["-*"], scheduler=False, dns=False)

@pytest.fixture
def anyio_backend():
    return "trio"

@pytest.mark.cluster(**SMALL)
def test_cluster(cluster, kubeconfig):
    assert cluster.items("nodes") == [] and os.environ["KUBECONFIG"] == str(kubeconfig)

def test_session_cluster(session_cluster):
    assert len(session_cluster.items("nodes")) == 2

def test_operator_fixture(kube_actors_test):
    assert kube_actors_test.seeds is None

@marked
@pytest.mark.cluster(**SMALL)
async def test_async_cluster(async_cluster):
    assert sniffio.current_async_library() == {library!r}
    assert await async_cluster.client.items("nodes") == []

@marked
@pytest.mark.virtual_time(backend=["asyncio", "trio"])
async def test_virtual_time_and_the_plugins_marker(request):
    await anyio.sleep(86_400)
    assert anyio.current_time() == 86_400
    assert sniffio.current_async_library() + "-seed0" in request.node.name

class TestInAClass:
    @pytest.mark.virtual_time(seeds=2)
    async def test_virtual_time_alone(self, request):
        await anyio.sleep(86_400)
        assert f"seed{{Cluster().config.seed}}" in request.node.name

@marked
@pytest.mark.virtual_time
async def test_that_fails():
    raise KeyError("expected")
"""
AUTOMATIC = {"anyio": "anyio_mode=auto", "asyncio": "asyncio_mode=auto", "trio": "trio_mode=true"}


@pytest.mark.system
@pytest.mark.parametrize("workers", [0, 1], ids=["alone", "xdist"])
@pytest.mark.parametrize("mode", ["strict", "auto"])
@pytest.mark.parametrize("plugin", AUTOMATIC)
def test_every_fixture_and_marker_works(plugin: str, mode: str, workers: int, tmp_path: Path):
    marker = f"pytest.mark.{plugin}" if mode == "strict" else "lambda test: test"
    settings = [
        "[pytest]",
        "filterwarnings = error",
        "kube_actors_config = cluster.yaml",
        "asyncio_default_fixture_loop_scope = function",
        AUTOMATIC[plugin] * (mode == "auto"),
    ]
    files = {
        "test_it.py": SUITE.format(marker=marker, library=plugin.replace("anyio", "trio")),
        "cluster.yaml": "{runtime: simulated, nodes: 2}",
        "pytest.ini": "\n".join(settings),
    }
    # All three are loaded, since anyio's comes with the package and the others may be there too.
    arguments = f"-p anyio -p trio -p asyncio -p xdist -n {workers} --assert=plain"
    output = run_suite(tmp_path, files, *arguments.split(), command=preloaded_pytest())
    assert outcome(output) == "1 failed, 8 passed", output
    assert "seed0] - KeyError: 'expected'" in output


IN_TRIO_MODE = """
import anyio, pytest

@pytest.mark.virtual_time
async def test_sleep():
    await anyio.sleep(1000)

@pytest.mark.virtual_time
async def test_with_a_fixture_that_only_pytest_trio_can_run(nursery): ...
"""


def test_virtual_time_runs_in_trio_mode_and_rejects_trio_fixtures(tmp_path: Path) -> None:
    arguments = ("-p", "trio", "-o", "trio_mode=true", "--assert=plain")
    files = {"test_it.py": IN_TRIO_MODE}
    output = run_suite(tmp_path, files, *arguments, command=preloaded_pytest())
    assert outcome(output) == "1 failed, 1 passed", output
    assert "the fixture `nursery` needs pytest-trio's event loop" in output


@pytest.mark.anyio
@pytest.mark.real_time
@pytest.mark.cluster(nodes=0)
async def test_anyio_gets_a_running_cluster(async_cluster: Cluster) -> None:
    assert await async_cluster.client.items("nodes") == []


@pytest.mark.trio
async def test_pytest_trio_gets_a_running_cluster(async_cluster: Cluster) -> None:
    assert sniffio.current_async_library() == "trio"
    await async_cluster.wait_for("node/node-1", "Ready")


def test_a_test_without_an_event_loop_is_told_what_to_use(request: pytest.FixtureRequest) -> None:
    with pytest.raises(pytest.fail.Exception, match="takes the fixture `cluster`"):
        request.getfixturevalue("async_cluster")
