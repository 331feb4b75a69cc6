"""The demo's two kinds of pods: processes on Linux, and coroutines on other platforms."""

import json
from functools import partial
from typing import Any

from kube_actors.cli.demo import traffic
from kube_actors.cluster import Cluster, Timings
from kube_actors.plugins import Container, Mutating

PORT = 8080
PRE_STOP_S = 1
"""How long a stopping pod keeps serving, so that every node learns of its end in time."""


class ProcessPods:
    """A cluster whose web servers are processes, reached over TCP."""

    traffic = "real traffic"
    noun = "process"

    def __init__(self) -> None:
        # The only pods are our own web servers, which are harmless without namespaces too.
        self.cluster = Cluster(masters=3, nodes=3, isolation="auto", timings=Timings.quick())

    async def get(self, host: str, port: int) -> dict[str, Any]:
        """Fetch the page of a pod or Service; raises RequestFailed."""
        return await traffic.get(host, port)


class CoroutinePods:
    """A cluster whose web servers are coroutines, reached over the simulated network."""

    traffic = "simulated traffic. Pods are coroutines, because real pods need Linux"
    noun = "coroutine"

    def __init__(self) -> None:
        images = {f"kube-actors/web:{tag}": partial(_serve, tag) for tag in ("1", "2")}
        self.cluster = Cluster(
            masters=3,
            nodes=3,
            runtime="simulated",
            images=images,
            admission=[Mutating("pods", _delay_stop, operations="CREATE")],
            timings=Timings.quick(),
        )

    async def get(self, host: str, port: int) -> dict[str, Any]:
        """Fetch the page of a pod or Service; raises RequestFailed."""
        try:
            response = await self.cluster.http.get(f"http://{host}:{port}/", timeout_s=5)
        except OSError as error:
            raise traffic.RequestFailed(f"{type(error).__name__}: {error}") from None
        if response.status != 200:
            raise traffic.RequestFailed(f"status {response.status}")
        return dict(json.loads(response.text))


async def _serve(version: str, container: Container) -> None:
    page = {"pod": container.pod, "version": version, "message": container.env.get("MESSAGE")}

    async def app(scope: Any, receive: Any, send: Any) -> None:
        if scope["type"] == "http":
            await send({"type": "http.response.start", "status": 200})
            await send({"type": "http.response.body", "body": json.dumps(page).encode()})

    await container.serve(app, PORT)


def _delay_stop(pod: dict[str, Any], request: object) -> None:
    """Add a preStop hook, because ``Container.serve`` stops listening at SIGTERM."""
    for container in pod["spec"]["containers"]:
        container.setdefault("lifecycle", {"preStop": {"sleep": {"seconds": PRE_STOP_S}}})
