"""The host is suspended, or its tests patch time: the cluster goes on, in the present."""

import ssl
import time
from datetime import datetime
from typing import Any
from unittest import mock

import anyio
import pytest
import time_machine

from kube_actors import Cluster
from kube_actors.actor.loop import HostClock
from kube_actors.host import real_monotonic

pytestmark = [pytest.mark.anyio]
HOURS_S = 3 * 3600


def small() -> Cluster:
    return Cluster(1, 2, runtime="simulated", listen=None, seed=1)


def deployment(name: str) -> str:
    return f"""
apiVersion: apps/v1
kind: Deployment
metadata: {{name: {name}}}
spec:
  minReadySeconds: 1
  selector: {{matchLabels: {{app: {name}}}}}
  template:
    metadata: {{labels: {{app: {name}}}}}
    spec: {{containers: [{{name: a, image: a, readinessProbe: {{tcpSocket: {{port: 80}}}}}}]}}
"""


async def roll_out(cluster: Cluster, name: str) -> dict[str, Any]:
    await cluster.client.apply(deployment(name))
    found = await cluster.wait_for(f"deployment/{name}", "Available")
    assert found is not None
    return found


async def assert_undisturbed(cluster: Cluster, before: list[dict[str, Any]]) -> None:
    await anyio.sleep(70)
    lease = await cluster.client.get("leases", "node-1", "kube-node-lease")
    renewed_s = datetime.fromisoformat(lease["spec"]["renewTime"]).timestamp()
    assert 0 <= cluster.system.clock.now() - renewed_s < 15
    events = (await cluster.client.list("events"))["items"]
    assert [each["message"] for each in events if "NotReady" in each["reason"]] == []
    after = (await cluster.client.list("pods", "default", label_selector="app=old"))["items"]
    assert [(pod["metadata"]["uid"], pod["status"]) for pod in after] == [
        (pod["metadata"]["uid"], pod["status"]) for pod in before
    ]


@pytest.mark.system
@pytest.mark.parametrize("step_s", [HOURS_S, pytest.param(-HOURS_S, marks=pytest.mark.system)])
async def test_a_step_of_the_wall_clock_is_followed_and_disturbs_nothing(step_s: int) -> None:
    async with small() as cluster:
        await roll_out(cluster, "old")
        before = (await cluster.client.list("pods", "default"))["items"]
        expected_s = cluster.system.clock.now() + step_s
        with time_machine.travel(time.time() + step_s):
            stamp = (await roll_out(cluster, "new"))["metadata"]["creationTimestamp"]
            assert datetime.fromisoformat(stamp).timestamp() == pytest.approx(expected_s, abs=60)
            await assert_undisturbed(cluster, before)


@pytest.mark.system
@pytest.mark.both_loops
async def test_a_stopped_process_goes_on_with_its_pods(anyio_backend_name: str) -> None:
    async with Cluster(3, 2, runtime="simulated", listen=None, seed=1) as cluster:
        await roll_out(cluster, "old")
        before = (await cluster.client.list("pods", "default"))["items"]
        if anyio_backend_name == "trio":
            import trio

            trio.lowlevel.current_clock().jump(HOURS_S)  # type: ignore[attr-defined]
        else:
            import asyncio

            asyncio.get_running_loop()._virtual_s += HOURS_S  # type: ignore[attr-defined]
        await roll_out(cluster, "new")
        await assert_undisturbed(cluster, before)


async def test_a_frozen_clock_is_stepped_to_once_and_then_left_behind() -> None:
    clock, steps = HostClock(), mock.Mock()
    with clock.on_step(steps):
        clock.now()
        with mock.patch("time.time", return_value=1e9):
            assert clock.now() == pytest.approx(1e9, abs=1)
            later_s = real_monotonic() + 9
            with mock.patch(f"{HostClock.__module__}.real_monotonic", return_value=later_s):
                await anyio.sleep(9)
                assert clock.now() == pytest.approx(1e9 + 9, abs=1)
    assert steps.call_count == 1


@pytest.mark.parametrize("patch", [{}, {"side_effect": StopIteration}])
async def test_a_mock_that_gives_no_time_is_ignored(patch: dict[str, Any]) -> None:
    present_s = time.time()
    with mock.patch("time.time", **patch):
        assert HostClock().now() == pytest.approx(present_s, abs=60)


@pytest.mark.both_loops
@pytest.mark.real_time
async def test_frozen_time_stops_neither_timers_nor_tls(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("time.monotonic", lambda: 1e9)
    monkeypatch.setattr("trio._core._run.perf_counter", lambda: 1e9)
    with time_machine.travel(1e9, tick=False):
        async with Cluster(1, 1, runtime="simulated") as cluster:
            made = await cluster.client.get("namespaces", "default")
            context = ssl.create_default_context(
                cadata=cluster.keys.authority.certificate_pem.decode()
            )
            port = int(cluster.url.rpartition(":")[2])
            stream = await anyio.connect_tcp(
                "127.0.0.1", port, ssl_context=context, tls_standard_compatible=False
            )
            await stream.aclose()
    assert made["metadata"]["creationTimestamp"].startswith("2001-09-09")
