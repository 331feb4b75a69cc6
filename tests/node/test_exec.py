"""``PodHandle.exec``: commands in real containers and in simulated ones, without any socket."""

import random
from contextlib import aclosing

import anyio
import httpx
import pytest

from kube_actors import Cluster
from kube_actors.actor import MemoryNetwork
from kube_actors.api import StatusError
from kube_actors.apiserver.auth.pki import client_context
from tests.node.whole import cluster_of, container, pod, run

pytestmark = pytest.mark.anyio


@pytest.mark.system
@pytest.mark.real_time
async def test_a_command_reads_writes_and_outlives_a_cancelled_caller() -> None:
    async with Cluster(masters=1, nodes=1, listen=None) as cluster:
        await run(cluster, pod("a", container(command=["sleep", "1000"])))

        async def shell(script: str, stdin: bytes = b"") -> tuple[int, bytes, bytes]:
            done = await cluster.client.pod("a").exec(["sh", "-c", script], stdin=stdin)
            return done.returncode, done.stdout, done.stderr

        much = bytes(range(256)) * 4096
        assert await shell("cat; echo no >&2; exit 3", much) == (3, much, b"no\n")
        with pytest.raises(StatusError, match="executable file not found"):
            await cluster.client.pod("a").exec(["nothere"])
        await shell("mkfifo $HOME/begun $HOME/go")
        async with anyio.create_task_group() as tasks:
            tasks.start_soon(shell, "echo > $HOME/begun; read _ < $HOME/go; echo on > $HOME/begun")
            assert await shell("cat $HOME/begun") == (0, b"\n", b"")
            tasks.cancel_scope.cancel()
        assert await shell("echo > $HOME/go; cat $HOME/begun") == (0, b"on\n", b"")


@pytest.mark.system
@pytest.mark.real_time
async def test_input_and_output_are_whole_over_links_that_lose_repeat_and_swap() -> None:
    network = MemoryNetwork(1)
    async with Cluster(masters=1, nodes=1, listen=None, network=network) as cluster:
        await run(cluster, pod("a", container(command=["sleep", "1000"])))
        for ends in (("kubelet", "apiserver"), ("client", "apiserver")):
            for source, target in (ends, ends[::-1]):
                network.set_fault(source, target, drop=0.2, duplicate=0.2, reorder=0.2)
        much = random.Random(1).randbytes(2 << 20)
        with anyio.fail_after(120):
            done = await cluster.client.pod("a").exec(["cat"], stdin=much)
        assert (done.returncode, done.stdout == much) == (0, True)
        assert network.statistics().dropped


async def test_a_simulated_pod_answers_by_its_script_and_refusals_are_the_apis() -> None:
    async with cluster_of() as cluster:
        await run(cluster, pod("a", script={"exec-output": "hi", "exec-exit-code": "2"}))
        done = await cluster.client.pod("a").exec(["anything"])
        assert (done.returncode, done.stdout.strip()) == (2, b"hi")
        with pytest.raises(StatusError, match="container x is not valid"):
            await cluster.client.pod("a").exec(["ls"], container="x")
        with pytest.raises(TypeError, match="command takes a list"):
            await cluster.client.pod("a").exec("ls -l")
        cluster.faults.kill("node/node-1")
        with pytest.raises(StatusError, match=r"error dialing backend: kubelet/node-1 .* discon"):
            await cluster.client.pod("a").exec(["ls"])


async def test_a_cluster_talks_to_its_pods_as_its_client_does() -> None:
    async with cluster_of() as cluster:
        await run(cluster, pod("a", script={"exec-output": "hi"}))
        assert (await cluster.pod("a").exec(["anything"])).stdout.strip() == b"hi"
        assert await cluster.pod("a").logs() == await cluster.client.pod("a").logs()
        with pytest.raises(StatusError, match="it has no ports"):
            async with cluster.pod("a").port_forward(80) as stream:
                await stream.receive()
        async with cluster.pod("a").attach() as stream:
            cluster.faults.kill("node/node-1")
            with pytest.raises(StatusError, match="kubelet/node-1 exited or was disconnected"):
                async for _ in stream:
                    pass


@pytest.mark.system
@pytest.mark.real_time
async def test_a_log_that_is_cut_with_its_node_is_no_fault_of_the_server(
    caplog: pytest.LogCaptureFixture,
) -> None:
    async with Cluster(masters=1, nodes=1) as cluster:
        await run(cluster, pod("a", container(command=["sh", "-c", "echo hi; exec sleep 1000"])))
        context = client_context(cluster.keys.authority.certificate_pem, cluster.keys.admin)
        url = f"{cluster.url}/api/v1/namespaces/default/pods/a/log?follow=true"
        async with (
            httpx.AsyncClient(verify=context, timeout=120, trust_env=False) as http,
            http.stream("GET", url) as response,
            aclosing(response.aiter_raw()) as chunks,
        ):
            assert await anext(chunks) == b"hi\n"
            cluster.faults.kill("kubelet/node-1")
            with pytest.raises(httpx.TransportError):
                await anext(chunks)
    assert [each.message for each in caplog.records if each.exc_info] == []
