"""Nondeterministic calls are rejected, and ``check=True`` detects other differences."""

import asyncio
import itertools
import logging
import socket
from pathlib import Path
from typing import Any

import anyio
import pytest

from kube_actors import Cluster
from kube_actors.simulation.determinism import Nondeterminism


def test_real_sockets_and_further_loops_are_rejected(run: Any) -> None:
    async def main() -> None:
        for call, message in (
            (lambda: real_socket.connect(server.getsockname()), "uses a real socket"),
            (lambda: socket.create_connection(server.getsockname()), "through to_thread"),
            (asyncio.new_event_loop, "second event loop"),
        ):
            with pytest.raises(Nondeterminism, match=message):
                call()
        with pytest.raises(Nondeterminism, match="real file descriptor"):
            await anyio.wait_readable(server)
        with pytest.raises(OSError, match="attempts failed"):
            await anyio.connect_tcp(*server.getsockname())

    with socket.create_server(("127.0.0.1", 0)) as server, socket.socket() as real_socket:
        run(main)


@pytest.mark.parametrize(
    ("leak", "message"),
    [
        (print, r"at 5.000000 s, .*test_isolation.py:\d+ prints '1'\n.* prints '2'"),
        (logging.getLogger("shop").error, "logs '1"),
        (int, "main returns '1'\n.* main returns '2'"),
        (lambda count: 1 / (count - 1), "main raises .ZeroDivisionError"),
        (anyio.sleep, r"at 6.000000 s, .*test_isolation.py:\d+ continues\n.* at 7.000000 s"),
    ],
)
def test_determinism_check_reports_the_first_difference(run: Any, leak: Any, message: str) -> None:
    counter = itertools.count(1)

    async def main() -> Any:
        await anyio.sleep(5)
        result = leak(next(counter))
        return await result if asyncio.iscoroutine(result) else result

    with pytest.raises(Nondeterminism, match=message):
        run(main, check=True)


@pytest.mark.system
def test_determinism_check_compares_api_requests(run: Any) -> None:
    names = iter(["first", "other"])

    async def main() -> None:
        async with Cluster(1, 0) as cluster:
            await cluster.client.apply(config_map(next(names)))

    with pytest.raises(Nondeterminism, match=r"test_isolation.py:\d+ sends the message .*first"):
        run(main, check=True)


def config_map(name: str) -> dict[str, Any]:
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}}


@pytest.mark.system
def test_rerun_on_the_same_data_dir_keeps_objects_and_generates_new_uids(
    run: Any, tmp_path: Path
) -> None:
    async def main(name: str) -> list[str]:
        async with Cluster(1, 1, data_dir=tmp_path) as cluster:
            for number in range(40):
                await cluster.client.apply(config_map(f"{name}{number}"))
            listing = await cluster.client.list("configmaps")
            return [item["metadata"]["uid"] for item in listing["items"]]

    first = run(main, "a")
    second = run(main, "b")
    assert {*first} < {*second}
    assert len({*second}) == len(first) + 40
