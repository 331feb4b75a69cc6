"""The prober's timing, counting and events, with exec results that the test supplies."""

import random
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from itertools import pairwise
from typing import Any

import anyio
import pytest

from kube_actors.node import Script, SimulatedRuntime, Stage
from kube_actors.node.runtimes import ExecResult, ProbeKind
from tests.node.kubelet_world import Node, open_node

pytestmark = pytest.mark.anyio
PASS, FAIL = ExecResult(0), ExecResult(1, "no\n")
ERROR, LATE = ExecResult(126, "not found", errored=True), ExecResult(-1, timed_out=True)


class Probed(SimulatedRuntime):
    """Each command gets its results in turn, and the last one for ever."""

    def __init__(self, results: dict[str, list[ExecResult]]) -> None:
        super().__init__(random.Random(1), Script(stop=Stage(20)))
        self.results = results
        self.calls: dict[str, list[float]] = {command: [] for command in results}

    def scripted_probe(self, container_id: str, kind: ProbeKind, now: float) -> None:
        return None

    async def exec(self, container_id: str, argv: Sequence[str], timeout_s: float) -> ExecResult:
        command = " ".join(argv)
        self.calls[command].append(anyio.current_time())
        left = self.results[command]
        result = left.pop(0) if len(left) > 1 else left[0]
        await anyio.sleep(timeout_s if result.timed_out else 0)
        return result


def probe(*command: str, **fields: Any) -> dict[str, Any]:
    return {"exec": {"command": command}, "periodSeconds": 2, **fields}


@asynccontextmanager
async def running(runtime: Probed, **container: Any) -> AsyncIterator[Node]:
    async with open_node(runtime) as node:
        node.add_pod("web", containers=[{"name": "web", "image": "img", **container}])
        await node.wait(lambda: node.status("web")["phase"] == "Running")
        yield node


async def test_an_errored_probe_is_tried_three_times_reported_and_not_counted() -> None:
    runtime = Probed({"live": [ERROR], "ready": [PASS, ERROR]})
    probes = {"livenessProbe": probe("live"), "readinessProbe": probe("ready")}
    async with running(runtime, **probes) as node:
        await anyio.sleep(11)
        assert len(runtime.calls["live"]) == 3 * 5
        assert node.is_ready("web")
        assert "Killing" not in node.events()
        text = "Liveness probe errored and resulted in unknown state: not found"
        assert node.counts("Unhealthy")[text] == 5


async def test_a_port_name_that_does_not_exist_kills_nothing() -> None:
    unknown = {"tcpSocket": {"port": "metrics"}, "failureThreshold": 1}
    async with running(Probed({}), startupProbe=unknown) as node:
        await anyio.sleep(60)
        assert list(node.counts("Unhealthy")) == [
            "Startup probe errored and resulted in unknown state: "
            'strconv.Atoi: parsing "metrics": invalid syntax'
        ]
        assert "Killing" not in node.events()
        assert not node.container("web")["started"]


async def test_an_error_does_not_interrupt_failures_and_a_failed_liveness_probe_stops() -> None:
    runtime = Probed({"live": [FAIL, ERROR, ERROR, ERROR, FAIL, PASS]})
    async with running(runtime, livenessProbe=probe("live", failureThreshold=2)) as node:
        await anyio.sleep(20)
        assert "Killing" in node.events()
        assert len(runtime.calls["live"]) == 5


async def test_a_command_is_expanded_from_literal_values_only() -> None:
    env = [
        {"name": "A", "value": "1"},
        {"name": "B", "value": "$(A)"},
        {"name": "C", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}},
    ]
    runtime = Probed({"1 $(A) <> $(D) $(A)": [PASS]})
    ready = probe("$(A)", "$(B)", "<$(C)>", "$(D)", "$$(A)")
    async with running(runtime, env=env, readinessProbe=ready) as node:
        await node.wait_ready("web")
        assert runtime.calls["1 $(A) <> $(D) $(A)"]


async def test_the_period_counts_from_the_start_of_a_probe_and_every_failure_is_reported() -> None:
    runtime = Probed({"a b": [PASS, LATE]})
    async with running(runtime, readinessProbe=probe("a", "b")) as node:
        await anyio.sleep(13.5)
        assert {round(b - a, 1) for a, b in pairwise(runtime.calls["a b"])} == {2}
        text = 'Readiness probe failed: command timed out: "a b" timed out after 1s'
        assert node.counts("Unhealthy") == {text: 6}


async def test_a_container_has_threshold_times_period_to_start() -> None:
    runtime = Probed({"start": [FAIL], "live": [PASS]})
    startup = probe("start", failureThreshold=2, periodSeconds=10)
    async with running(runtime, startupProbe=startup, livenessProbe=probe("live")) as node:
        await anyio.sleep(19)
        assert "Killing" not in node.events()
        await anyio.sleep(2)
        assert "Killing" in node.events()
        assert node.counts("Unhealthy") == {"Startup probe failed: no\n": 2}
        assert runtime.calls["live"] == []


@pytest.mark.parametrize("ending", ["deletion", "deadline"])
async def test_only_readiness_is_probed_in_a_terminating_pod(ending: str) -> None:
    runtime = Probed({"startup": [PASS], "liveness": [PASS], "readiness": [PASS]})
    async with running(runtime, **{f"{kind}Probe": probe(kind) for kind in ProbeKind}) as node:
        await node.wait_ready("web")
        if ending == "deletion":
            node.delete_pod("web")
        else:
            spec = {**node.pod("web")["spec"], "activeDeadlineSeconds": 1}
            node.world.change("pods", "default", "web", spec=spec)
        await anyio.sleep(10)
        assert node.is_ready("web")
        assert node.container("web")["started"]
        assert (len(runtime.calls["startup"]), runtime.calls["liveness"]) == (1, [])
        runtime.results["readiness"] = [FAIL]
        await node.wait(lambda: not node.is_ready("web"))
        assert "running" in node.container("web")["state"]
