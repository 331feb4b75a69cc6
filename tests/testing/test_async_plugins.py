"""The fixture ``async_cluster`` and the marker ``virtual_time`` with each async pytest plugin."""

from pathlib import Path

import pytest
import sniffio

from kube_actors import Cluster
from tests.fork_server import preloaded_pytest
from tests.testing.suites import run_suite

WITH_PYTEST_ASYNCIO = """
import anyio, pytest, sniffio

@pytest.mark.asyncio
@pytest.mark.cluster(nodes=0)
async def test_fixture(async_cluster):
    assert await async_cluster.client.items("nodes") == []

@pytest.mark.asyncio
@pytest.mark.virtual_time(backend=["asyncio", "trio"])
async def test_marked_for_both(request):
    await anyio.sleep(86_400)
    assert anyio.current_time() == 86_400
    assert sniffio.current_async_library() in request.node.name

@pytest.mark.virtual_time(seeds=2)
async def test_marked_for_virtual_time_only():
    await anyio.sleep(86_400)

@pytest.mark.virtual_time
async def test_that_fails():
    raise KeyError("expected")
"""


@pytest.mark.anyio
@pytest.mark.real_time
@pytest.mark.cluster(nodes=0)
async def test_anyio_gets_a_running_cluster(async_cluster: Cluster) -> None:
    assert await async_cluster.client.items("nodes") == []


@pytest.mark.trio
async def test_pytest_trio_gets_a_running_cluster(async_cluster: Cluster) -> None:
    assert sniffio.current_async_library() == "trio"
    await async_cluster.wait_for("node/node-1", "Ready")


@pytest.mark.system
@pytest.mark.parametrize("mode", ["strict", "auto"])
def test_pytest_asyncio_gets_a_cluster_and_virtual_time(mode: str, tmp_path: Path) -> None:
    arguments = f"-p anyio -p trio -p asyncio -p timeout --asyncio-mode={mode} --timeout=300"
    output = run_suite(
        tmp_path,
        {"test_it.py": WITH_PYTEST_ASYNCIO},
        *arguments.split(),
        command=preloaded_pytest(),
    )
    assert "1 failed, 5 passed" in output, output
    assert "test_that_fails[asyncio-seed0] - KeyError" in output


def test_a_test_without_an_event_loop_is_told_what_to_use(request: pytest.FixtureRequest) -> None:
    with pytest.raises(pytest.fail.Exception, match="takes the fixture `cluster`"):
        request.getfixturevalue("async_cluster")
