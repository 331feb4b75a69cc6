"""A real HTTP server filters, scores and binds for the scheduler, or fails to."""

import threading
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from http.server import BaseHTTPRequestHandler, HTTPServer
from typing import Any

import orjson
import pytest

from kube_actors import Cluster
from kube_actors.scheduler import read_scheduler
from tests.cluster.few_controllers import only
from tests.node.whole import condition, container, pod, run
from tests.support.polling import until

pytestmark = [pytest.mark.anyio, pytest.mark.real_time]


@asynccontextmanager
async def extended(verbs: dict[str, Callable[[Any], Any]], **more: Any) -> AsyncIterator[Cluster]:
    class Handler(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            asked = orjson.loads(self.rfile.read(int(self.headers["Content-Length"])))
            self.wfile.write(b"HTTP/1.0 200 OK\r\n\r\n" + orjson.dumps(verbs[self.path[1:]](asked)))

    with HTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.02,)).start()
        extender = {f"{verb}Verb": verb for verb in verbs} | more
        extender |= {
            "urlPrefix": f"http://127.0.0.1:{server.server_port}",
            "weight": 5,
            "httpTimeout": "1m",
        }
        kind = {
            "apiVersion": "kubescheduler.config.k8s.io/v1",
            "kind": "KubeSchedulerConfiguration",
        }
        try:
            scheduler = read_scheduler(orjson.dumps({**kind, "extenders": [extender]}))
            async with Cluster(
                1, 4, runtime="simulated", listen=None, scheduler=scheduler, controllers=only()
            ) as cluster:
                yield cluster
        finally:
            server.shutdown()


async def test_the_best_of_the_nodes_that_it_leaves_is_taken() -> None:
    def keep(asked: Any) -> Any:
        return {
            "nodes": {
                "items": [n for n in asked["Nodes"]["items"] if n["metadata"]["name"] != "node-4"]
            }
        }

    scores = [{"Host": f"node-{number}", "Score": 2 * number} for number in range(1, 5)]
    async with extended(
        {"filter": keep, "prioritize": lambda _: scores}, enableHTTPS=False
    ) as cluster:
        for name in "abc":
            assert (await run(cluster, pod(name)))["spec"]["nodeName"] == "node-3"


@pytest.mark.parametrize(
    ("answer", "reason", "said"),
    [
        ({"NodeNames": [], "FailedNodes": {"node-1": "too warm"}}, "Unschedulable", "1 too warm"),
        pytest.param(
            {"Error": "my database is away"},
            "SchedulerError",
            "my database is away",
            marks=pytest.mark.system,
        ),
        pytest.param([1], "SchedulerError", "invalid response from", marks=pytest.mark.system),
    ],
)
async def test_a_pod_is_told_why_not_and_is_asked_about_again(
    answer: Any, reason: str, said: str
) -> None:
    verbs = {"filter": lambda _: answer}
    async with extended(verbs, nodeCacheCapable=True) as cluster:
        await cluster.client.create(pod("a"))
        told = condition(await cluster.wait_for("pod/a", "PodScheduled=False"), "PodScheduled")
        assert told["reason"] == reason
        assert said in told["message"]
        verbs["filter"] = lambda asked: {"NodeNames": asked["NodeNames"]}
        await cluster.wait_for("pod/a", "Ready")


async def test_one_that_is_ignorable_keeps_nobody_waiting() -> None:
    async with extended({"filter": lambda _: {"Error": "no"}}, ignorable=True) as cluster:
        await run(cluster, pod("a"))


async def test_it_binds_the_pods_that_want_a_resource_of_its_own() -> None:
    asked: list[Any] = []
    managed = [{"name": "example.com/gpu", "ignoredByScheduler": True}]
    async with extended(
        {"bind": lambda each: asked.append(each) or {}}, managedResources=managed
    ) as cluster:
        await run(cluster, pod("plain"))
        await cluster.client.create(
            pod("a", container(resources={"limits": {"example.com/gpu": "1"}}))
        )
        await until(lambda: asked)
        await cluster.client.bind(asked[0]["PodName"], asked[0]["Node"], uid=asked[0]["PodUID"])
        await cluster.wait_for("pod/a", "Ready")


@pytest.mark.parametrize("spared", [True, pytest.param(False, marks=pytest.mark.system)])
async def test_it_says_on_which_node_room_may_be_made(spared: bool) -> None:
    def choose(asked: Any) -> Any:
        left = {} if spared else {"node-3": asked["NodeNameToMetaVictims"]["node-3"]}
        return {"NodeNameToMetaVictims": left}

    taking = container(ports=[{"containerPort": 80, "hostPort": 80}])
    async with extended({"preempt": choose}, nodeCacheCapable=True) as cluster:
        for name in "abcd":
            await run(cluster, pod(name, taking))
        await cluster.client.create(pod("e", taking, priorityClassName="system-node-critical"))
        if spared:
            waiting = await cluster.wait_for("pod/e", "PodScheduled=False")
            assert "no candidate node" in condition(waiting, "PodScheduled")["message"]
        else:
            await cluster.wait_for("pod/e", "jsonpath={.spec.nodeName}=node-3")


async def test_a_binding_that_fails_is_the_schedulers_error_in_the_extenders_words() -> None:
    async with extended({"bind": lambda _: {"Error": "not today"}}) as cluster:
        await cluster.client.create(pod("a"))
        told = condition(await cluster.wait_for("pod/a", "PodScheduled=False"), "PodScheduled")
        assert (told["reason"], told["message"]) == ("SchedulerError", "not today")


@pytest.mark.system
async def test_room_is_made_on_a_full_node_when_it_refuses_the_free_ones() -> None:
    def keep(asked: Any) -> Any:
        return {
            "NodeNames": [name for name in asked["NodeNames"] if name == "node-1"],
            "FailedNodes": {"node-2": "too warm"},
            "FailedAndUnresolvableNodes": {"node-3": "too cold"},
        }

    taking = container(ports=[{"containerPort": 80, "hostPort": 80}])
    async with extended({"filter": keep}, nodeCacheCapable=True) as cluster:
        await run(cluster, pod("low", taking))
        await run(cluster, pod("harmless", nodeName="node-2"))
        await cluster.client.create(pod("equal", taking))
        told = condition(await cluster.wait_for("pod/equal", "PodScheduled=False"), "PodScheduled")
        assert told["message"] == (
            "0/4 nodes are available: 1 node(s) didn't have free ports for the requested pod ports,"
            " 1 too cold, 1 too warm. preemption: 0/4 nodes are available: 2 No preemption victims"
            " found for incoming pod, 2 Preemption is not helpful for scheduling."
        )
        await cluster.client.create(pod("high", taking, priorityClassName="system-node-critical"))
        await cluster.wait_for("pod/high", "jsonpath={.spec.nodeName}=node-1")
