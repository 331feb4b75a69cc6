"""The order in which a pod's containers are stopped, hooks that fail, and the final status."""

import random
from typing import Any

import anyio
import pytest

from kube_actors.api import Object, container_statuses
from kube_actors.node import Script, SimulatedRuntime, Stage
from kube_actors.node.lifecycle.observation import NOT_LOCATED
from tests.node.kubelet_world import Node, open_node

pytestmark = pytest.mark.anyio
SCRIPTS = {
    "slow": Script(stop=Stage(5)),
    "deaf": Script(stop=Stage(999)),
    "brief": Script(run=Stage(5)),
    "crashing": Script(run=Stage(1), exit_code=3),
    "missing": Script(pull=Stage(failure_rate=1)),
}


class Recording(SimulatedRuntime):
    """``signals`` holds each stop request: container, seconds since ``began``, grace period."""

    def __init__(self) -> None:
        super().__init__(random.Random(1), by_image=SCRIPTS)
        self.began = 0.0
        self.signals: list[tuple[str, int, int]] = []

    async def stop_container(self, container_id: str, grace_s: float, now: float) -> None:
        name = self._containers[container_id].status.name
        self.signals.append((name, round(anyio.current_time() - self.began), round(grace_s)))
        await super().stop_container(container_id, grace_s, now)


def app(name: str, image: str = "img", *, pre_stop_s: int = 0, **more: Any) -> Object:
    hook = {"lifecycle": {"preStop": {"sleep": {"seconds": pre_stop_s}}}} if pre_stop_s else {}
    return {"name": name, "image": image, **hook, **more}


def sidecar(name: str, image: str = "img", **more: Any) -> Object:
    return app(name, image, restartPolicy="Always", **more)


ORDERS: dict[str, tuple[list[Object], list[Object], int, list[tuple[str, int, int]]]] = {
    "sidecars follow the app containers, the last one first": (
        [sidecar("s1", "slow"), sidecar("s2", "slow")],
        [app("a", "slow"), app("b")],
        30,
        [("a", 0, 30), ("b", 0, 30), ("s2", 5, 25), ("s1", 10, 20)],
    ),
    "all hooks start at once": (
        [sidecar("s1", pre_stop_s=12), sidecar("s2", pre_stop_s=4)],
        [app("a", "slow", pre_stop_s=3)],
        30,
        [("a", 3, 27), ("s2", 8, 22), ("s1", 12, 18)],
    ),
    "after the grace period nothing waits, and each has two seconds": (
        [sidecar("s1", "deaf"), sidecar("s2", "deaf")],
        [app("a", "deaf", pre_stop_s=99)],
        10,
        [("s1", 10, 2), ("s2", 10, 2), ("a", 10, 2)],
    ),
    "a forced deletion leaves a hook one second": (
        [],
        [app("a", pre_stop_s=9), app("b")],
        0,
        [("b", 0, 2), ("a", 1, 2)],
    ),
}


@pytest.mark.parametrize("sentence", ORDERS)
async def test_the_order_of_termination(sentence: str) -> None:
    init, containers, grace_s, signals = ORDERS[sentence]
    async with open_node(runtime := Recording()) as node:
        node.add_pod("web", initContainers=init, containers=containers)
        await node.wait_ready("web")
        runtime.began = anyio.current_time()
        node.delete_pod("web", grace_s)
        await node.wait_gone("web")
        assert runtime.signals == signals


async def test_a_shorter_grace_period_cuts_a_hook_short_and_keeps_the_order_until_then() -> None:
    async with open_node(runtime := Recording()) as node:
        node.add_pod("web", initContainers=[sidecar("s")], containers=[app("a", pre_stop_s=99)])
        await node.wait_ready("web")
        runtime.began = anyio.current_time()
        node.delete_pod("web", 100)
        await anyio.sleep(1)
        node.delete_pod("web", 10)
        await node.wait_gone("web")
        assert runtime.signals == [("s", 10, 2), ("a", 10, 2)]


async def test_a_failed_liveness_probe_runs_the_hook_within_its_own_grace_period() -> None:
    probe = {"periodSeconds": 1, "failureThreshold": 1, "terminationGracePeriodSeconds": 7}
    async with open_node(runtime := Recording()) as node:
        runtime.began = anyio.current_time()
        node.add_pod(
            "web",
            containers=[app("a", pre_stop_s=3, livenessProbe=probe)],
            annotations={"simulate.kube-actors.dev/unhealthy-after-s": "0"},
        )
        await node.wait(node.restarted("web", 1))
        assert runtime.signals == [("a", 4, 4)]


async def test_a_container_whose_post_start_hook_fails_is_stopped_and_never_ready() -> None:
    # Only hooks that sleep run without a process; this one is also an unusable HTTP request.
    hooks = {"postStart": {"sleep": None, "httpGet": {"port": "none"}}}
    hooks["preStop"] = {"sleep": {"seconds": 3}}
    async with open_node(runtime := Recording()) as node:
        runtime.began = anyio.current_time()
        node.add_pod("web", containers=[app("a", lifecycle=hooks)])
        await node.wait(
            lambda: node.is_ready("web") or bool(node.container("web").get("lastState"))
        )
        waiting = node.container("web")["state"]["waiting"]
        assert (waiting["reason"], runtime.signals) == ("PostStartHookError", [("a", 3, 27)])
        assert '"none"' in waiting["message"]
        assert node.counts("FailedPostStartHook") == {"PostStartHook failed": 1}
        assert node.counts("Killing") == {"FailedPostStartHook": 1}
        await node.wait(node.restarted("web", 1))


NEVER, DEADLINE = {"restartPolicy": "Never"}, {"activeDeadlineSeconds": 5}
UNKNOWN = NOT_LOCATED["reason"]
FINISHED: dict[str, tuple[list[Object], list[Object], Object, str, dict[str, object]]] = {
    "a sidecar in a crash loop": (
        [sidecar("s", "crashing")],
        [app("a", "brief")],
        NEVER,
        "Succeeded",
        {"s": "Error", "a": "Completed"},
    ),
    "a crash loop and a missing image at the deadline": (
        [],
        [app("a", "crashing"), app("b", "missing")],
        DEADLINE,
        "Failed",
        {"a": "Error", "b": UNKNOWN},
    ),
    "an init container that never started": (
        [app("i", "missing"), app("j")],
        [app("a")],
        DEADLINE,
        "Failed",
        {"i": UNKNOWN, "j": "PodInitializing", "a": "PodInitializing"},
    ),
    "an app container that never started behind a sidecar": (
        [app("i"), sidecar("s")],
        [app("a", "missing")],
        DEADLINE,
        "Failed",
        {"i": "Completed", "s": "Completed", "a": UNKNOWN},
    ),
    "a failed init container behind a slow sidecar": (
        [sidecar("s", "slow"), app("i", "crashing")],
        [app("a")],
        NEVER,
        "Failed",
        {"s": "Completed", "i": "Error", "a": "PodInitializing"},
    ),
}


def reasons(node: Node) -> dict[str, object]:
    statuses = container_statuses(node.pod("web"))
    assert not any(each["started"] for each in statuses.values())
    return {name: next(iter(each["state"].values()))["reason"] for name, each in statuses.items()}


@pytest.mark.parametrize("case", FINISHED)
async def test_the_status_that_finishes_a_pod_is_its_last(case: str) -> None:
    init, containers, spec, phase, wanted = FINISHED[case]
    async with open_node(Recording()) as node:
        node.add_pod("web", initContainers=init, containers=containers, **spec)
        await node.wait(lambda: node.status("web")["phase"] == phase)
        assert reasons(node) == wanted
        first = container_statuses(node.pod("web"))
        await anyio.sleep(60)
        node.world.change("pods", "default", "web", spec={**node.pod("web")["spec"], "priority": 1})
        await anyio.sleep(60)
        assert container_statuses(node.pod("web")) == first
