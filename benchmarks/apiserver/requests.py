"""What one request costs the processor, with all that a write passes on its way.

One process holds a store member in memory and an apiserver, and asks one request after another over
the channel: what it used of the processor, by the number of requests, is the cost of one. The
fastest of some rounds counts, for other processes of the machine only ever add. Objects are
ConfigMaps of 2 kB; what is applied is a pod of 3 kB, again and again with another value.
"""

import argparse
import sys
import time
from collections.abc import Awaitable, Callable
from typing import Any

import anyio
import orjson

from benchmarks.harness.control_plane import CONFIG_MAPS, ask, config_map, plane
from benchmarks.harness.report import Row, publish
from kube_actors.actor import Blob
from kube_actors.client import ApiRequest, ApiResponse

OBJECTS = 300
ROUNDS = 10
POD = "/api/v1/namespaces/default/pods/one"
APPLY = "application/apply-patch+yaml"


def pod(value: str) -> bytes:
    """Return a configuration of a pod of about 3 kB."""
    variables = [{"name": f"VARIABLE_{each}", "value": "v" * 20} for each in range(42)]
    container: dict[str, Any] = {
        "name": "web",
        "image": "registry.example.com/team/web:1.27",
        "env": variables,
        "ports": [{"containerPort": 8080, "protocol": "TCP"}],
        "resources": {"requests": {"cpu": "100m", "memory": "128Mi"}},
        "volumeMounts": [{"name": "data", "mountPath": "/data"}],
    }
    labels = {f"example.com/label-{each}": "value" for each in range(10)}
    spec = {"containers": [container], "volumes": [{"name": "data", "emptyDir": {}}]}
    metadata = {"name": "one", "labels": labels, "annotations": {"example.com/value": value}}
    head = {"apiVersion": "v1", "kind": "Pod", "metadata": metadata}
    return orjson.dumps({**head, "spec": spec})


async def _cost_us(one: Callable[[int], Awaitable[object]], count: int, rounds: int) -> float:
    fastest_s = float("inf")
    for turn in range(rounds):
        began = time.process_time()
        for number in range(turn * count, (turn + 1) * count):
            await one(number)
        fastest_s = min(fastest_s, time.process_time() - began)
    return fastest_s / count * 1e6


def _managed_ratio(body: bytes) -> float:
    obj = orjson.loads(body)
    managed = obj["metadata"].pop("managedFields")
    return len(orjson.dumps(managed)) / len(orjson.dumps(obj))


async def measure(count: int, rounds: int) -> list[Row]:
    async with plane(members=1) as found:

        async def create(number: int) -> None:
            await ask(found.actor, "POST", CONFIG_MAPS, config_map(f"c{number}"))

        async def update(number: int) -> None:
            body = config_map(f"c{number}", 1900)
            await ask(found.actor, "PUT", f"{CONFIG_MAPS}/c{number}", body)

        async def get(number: int) -> None:
            await ask(found.actor, "GET", f"{CONFIG_MAPS}/c{number}")

        async def apply(number: int) -> ApiResponse:
            response = await found.actor.call(
                "apiserver/1",
                ApiRequest(
                    "PATCH",
                    POD,
                    query=(("fieldManager", "bench"),),
                    body=Blob(pod(str(number))),
                    content_type=APPLY,
                    user="system:admin",
                    groups=("system:masters",),
                ),
            )
            assert isinstance(response, ApiResponse)
            assert response.status in (200, 201), response.body
            return response

        async def same(_: int) -> None:
            await apply(0)

        return [
            Row("create", await _cost_us(create, count, rounds), "µs"),
            Row("update", await _cost_us(update, count, rounds), "µs"),
            Row("get", await _cost_us(get, count, rounds), "µs"),
            Row("apply a pod of 3 kB", await _cost_us(apply, count, rounds), "µs"),
            Row("the same again, no change", await _cost_us(same, count, rounds), "µs"),
            Row("its managedFields", _managed_ratio((await apply(0)).body), "×"),
        ]


def main(arguments: list[str]) -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--json", action="store_true", help="print one line of JSON")
    parser.add_argument("--smoke", action="store_true", help="a size that only shows it works")
    parser.add_argument("--backend", choices=["asyncio", "trio"], default="asyncio")
    options = parser.parse_args(arguments)
    count, rounds = (5, 1) if options.smoke else (OBJECTS, ROUNDS)
    rows = anyio.run(measure, count, rounds, backend=options.backend)
    workload = f"processor time of one request, {options.backend}"
    publish("apiserver requests", workload, rows, as_json=options.json)


if __name__ == "__main__":
    main(sys.argv[1:])
