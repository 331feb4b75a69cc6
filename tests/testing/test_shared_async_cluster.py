"""Consecutive async tests share one cluster, and none sees what another has left."""

import pytest

from tests.fork_server import preloaded_pytest
from tests.testing.suites import outcome, run_suite

HEAD = """
import asyncio, time
import anyio, pytest, sniffio

pytestmark = [{marker}, pytest.mark.cluster(nodes=0, controllers=["-*"], scheduler=False)]
OBJECT = {{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {{"name": "mine"}}}}
seen = []

@pytest.fixture
def anyio_backend(request):
    return getattr(request, "param", {backend!r})

async def is_shared(cluster):
    await cluster.client.create(OBJECT)
    seen.append(cluster)
    return cluster in seen[:-1]
"""
SHARING = """
async def test_the_first_test_gets_a_new_cluster(async_cluster):
    assert not await is_shared(async_cluster)

@pytest.mark.parametrize("number", range(2))
async def test_the_next_tests_reuse_the_cluster(async_cluster, number):
    assert await is_shared(async_cluster)

async def test_a_failure_keeps_the_cluster(async_cluster):
    assert await is_shared(async_cluster)
    raise KeyError("expected")

async def test_a_reused_cluster_takes_a_fault(async_cluster):
    assert await is_shared(async_cluster)
    async_cluster.faults.kill("store/1")

async def test_the_cluster_is_new_after_a_fault(async_cluster):
    assert not await is_shared(async_cluster)

@pytest.fixture
def slow():
    time.sleep(1.1)

async def test_the_cluster_is_new_after_a_long_pause(slow, async_cluster):
    assert not await is_shared(async_cluster)

@pytest.mark.cluster(nodes=1, controllers=["-*"], scheduler=False)
async def test_the_cluster_is_new_for_other_marker_options(async_cluster):
    assert not await is_shared(async_cluster)

async def test_no_cluster_runs_after_the_last_test_that_takes_one():
    assert [cluster for cluster in seen if cluster._is_running] == []
"""
LEFT_BEHIND = """
tasks = []

async def test_a_background_task_is_left_running(async_cluster):
    await is_shared(async_cluster)
    tasks.append(asyncio.create_task(asyncio.sleep(1000)))

async def test_a_leftover_task_is_cancelled_and_the_cluster_is_new(async_cluster):
    assert tasks[0].cancelled()
    assert not await is_shared(async_cluster)

@pytest.fixture
def missing():
    pytest.skip("missing")

async def test_a_fixture_skips_before_the_cluster_is_taken(missing, async_cluster): ...

async def test_the_idle_cluster_stops_when_the_next_test_is_skipped():
    with pytest.raises(Exception, match="loop|ended|stopped"):
        await seen[-1].client.items("nodes")
"""
BACKENDS = """
@pytest.fixture
async def library():
    return sniffio.current_async_library()

@pytest.mark.parametrize("anyio_backend", ["asyncio", "trio", "trio"], indirect=True)
async def test_the_loop_has_the_requested_backend(library, async_cluster, anyio_backend):
    assert library == sniffio.current_async_library() == anyio_backend
    assert await is_shared(async_cluster) == (len(seen) == 3)
"""
NEVER_SHARED = """
@pytest.mark.parametrize("number", range(2))
async def test_the_cluster_is_always_new(async_cluster, number):
    assert not await is_shared(async_cluster)
"""
ANYIO, ASYNCIO = "pytest.mark.anyio", "pytest.mark.asyncio"


def run(directory, tests, marker, *arguments, backend="asyncio"):
    files = {"test_it.py": HEAD.format(marker=marker, backend=backend) + tests}
    plugins = "-p anyio -p asyncio -p trio -o asyncio_default_fixture_loop_scope=function"
    options = (*plugins.split(), "-o", "filterwarnings=error", "--assert=plain", *arguments)
    return run_suite(directory, files, *options, command=preloaded_pytest())


@pytest.mark.system
@pytest.mark.parametrize(
    ("marker", "backend"),
    [(ANYIO, "asyncio"), (ANYIO, "trio"), (ASYNCIO, ""), (f"{ASYNCIO}(loop_scope='module')", "")],
)
def test_async_cluster_is_reused_until_a_fault_a_pause_or_other_options(tmp_path, marker, backend):
    output = run(tmp_path, SHARING, marker, backend=backend)
    assert outcome(output) == "1 failed, 8 passed", output
    assert "test_a_failure_keeps_the_cluster - KeyError" in output


@pytest.mark.system
@pytest.mark.parametrize("marker", [ANYIO, ASYNCIO])
def test_the_shared_event_loop_closes_after_a_leftover_task_or_a_skip(tmp_path, marker):
    output = run(tmp_path, LEFT_BEHIND, marker)
    assert outcome(output) == "3 passed, 1 skipped", output


@pytest.mark.system
def test_async_cluster_is_not_shared_between_asyncio_and_trio(tmp_path):
    output = run(tmp_path, BACKENDS, ANYIO)
    assert outcome(output) == "3 passed", output


@pytest.mark.system
@pytest.mark.parametrize(
    ("marker", "scope"),
    [
        (ANYIO, "function"),
        ("pytest.mark.trio", "session"),
        (f"{ASYNCIO}(loop_scope='class')", "session"),
    ],
)
def test_async_cluster_is_new_with_function_scope_or_a_per_test_loop(tmp_path, marker, scope):
    output = run(tmp_path, NEVER_SHARED, marker, "-o", f"cluster_scope={scope}")
    assert outcome(output) == "2 passed", output
