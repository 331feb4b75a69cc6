"""What an open page costs the server, and what the door's rules and its trace cost a request.

python -m benchmarks.cluster.dashboard [--smoke] [--json]
"""

import argparse
import time
import timeit
from typing import Any

import anyio
import httpx

from benchmarks.harness.report import Row, median, publish
from kube_actors import Cluster

CHANGES = 100
"""Between two looks, of which there are two a second."""
SPEC = {"schedulerName": "nobody", "containers": [{"name": "c", "image": "i"}]}


async def measure(pods: int, rounds: int) -> list[Row]:
    async with (
        Cluster(1, 10, runtime="simulated", listen=None) as cluster,
        httpx.AsyncClient(
            transport=httpx.ASGITransport(cluster.dashboard), base_url="http://x"
        ) as http,
    ):

        async def ask(what: str, **body: Any) -> Any:
            return (await http.post(what, json=body)).raise_for_status().json()

        http.headers["authorization"] = f"Bearer {cluster.dashboard.token}"
        await cluster.wait_for("serviceaccount/default", "create")
        for number in range(pods):
            metadata = {"name": f"p{number}"}
            await cluster.client.create(
                {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": SPEC}
            )
        began, answer = time.process_time(), {"after": "/", "revision": 0}
        while answer["after"]:
            answer = await ask("rows", after=answer["after"], revision=answer["revision"])
        first_s, looks = time.process_time() - began, []
        for turn in range(rounds):
            for number in range(CHANGES):
                patch = {"metadata": {"labels": {"turn": str(turn)}}}
                await cluster.client.patch("pods", f"p{number}", patch, "default")
            began = time.process_time()
            answer = await ask("rows", since=answer["revision"])
            for what in ("status", "traffic", "chaos/api"):
                await ask(what)
            looks.append(time.process_time() - began)
            assert len(answer["rows"]) >= CHANGES
        return [
            Row("the first look at all", first_s, "s"),
            Row("following 200 changes a second", 200 * median(looks), "% of a core"),
            *await door(cluster, rounds * 20),
        ]


async def door(cluster: Cluster, rounds: int) -> list[Row]:
    """The look at an empty book is timed by itself: no noise would let it be seen in a request."""
    token = f"Bearer {cluster.keys.admin_token}".encode()
    scope = {"type": "http", "method": "GET", "path": "/api/v1/namespaces/default/pods/p0"}
    scope |= {"query_string": b"", "headers": [(b"authorization", token)]}
    book, taken = cluster.app.faults, ([], [])

    async def send(message: Any) -> None:
        assert message.get("status", 200) == 200

    for turn in range(2 * rounds):
        book.listeners, began = [id] * (turn % 2), time.perf_counter()
        await cluster.app(scope, anyio.sleep_forever, send)
        taken[turn % 2].append(time.perf_counter() - began)
    book.listeners, (plain_s, traced_s) = [], map(median, taken)
    look_s = timeit.timeit(lambda: book.standing or book.listeners, number=100_000) / 100_000
    return [
        Row("without rules, of a get", 100 * look_s / plain_s, "%"),
        Row("a get that is traced", traced_s / plain_s, "×"),
    ]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--smoke", action="store_true", help="a few, to see that it works")
    parser.add_argument("--json", action="store_true")
    options = parser.parse_args()
    pods, rounds = (CHANGES, 1) if options.smoke else (10_000, 15)
    workload = (
        f"{pods} pods, processor time with the asker's and without sockets, median of {rounds}"
    )
    publish("cluster_page", workload, anyio.run(measure, pods, rounds), as_json=options.json)


if __name__ == "__main__":
    main()
