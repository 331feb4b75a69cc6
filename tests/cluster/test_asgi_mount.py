"""A watch through the host's web server ends when that server stops listening."""

import socket
from typing import Any

import anyio
import pytest

from kube_actors import Cluster
from kube_actors.cluster.mounted import is_endless
from tests.cluster.few_controllers import only

pytestmark = pytest.mark.both_loops


@pytest.mark.parametrize(
    ("target", "endless"),
    [
        ("/api/v1/pods?watch=true", True),
        ("/api/v1/pods?limit=1&watch=1", True),
        ("/api/v1/watch/pods", True),
        ("/apis/apps/v1/watch/deployments", True),
        ("/api/v1/namespaces/a/pods/b/log?follow=true", True),
        ("/api/v1/namespaces/a/pods/b/log", False),
        ("/api/v1/namespaces/watch/pods", False),
        ("/api/v1/pods?watch=false", False),
        ("/api/v1/pods?follow=true", False),
    ],
)
def test_only_watches_and_followed_logs_may_be_cut_short(target: str, endless: bool) -> None:
    path, _, query = target.partition("?")
    assert is_endless(path, query.encode()) is endless


@pytest.mark.anyio
@pytest.mark.parametrize("host", ["127.0.0.1", pytest.param("0.0.0.0", marks=pytest.mark.system)])
async def test_a_watch_ends_cleanly_when_the_host_closes_its_listener(host: str) -> None:
    sent: list[dict[str, Any]] = []
    requests = [{"type": "http.request"}]

    async def receive() -> Any:
        return requests.pop() if requests else await anyio.sleep_forever()

    async def send(message: dict[str, Any]) -> None:
        sent.append(message)

    async with Cluster(1, 0, listen=None, controllers=only()) as cluster:
        with anyio.fail_after(120):
            async with anyio.create_task_group() as tasks:
                with socket.create_server((host, 0)) as listener:
                    scope = {
                        "type": "http",
                        "method": "GET",
                        "path": "/mount/api/v1/namespaces",
                        "root_path": "/mount",
                        "query_string": b"watch=true",
                        "headers": [
                            (b"authorization", f"Bearer {cluster.keys.admin_token}".encode())
                        ],
                        "server": ("127.0.0.1", listener.getsockname()[1]),
                    }
                    tasks.start_soon(cluster.app, scope, receive, send)
                    await anyio.sleep(60)
                    assert (sent[0]["status"], sent[-1]["more_body"]) == (200, True)
    assert sent[-1] == {"type": "http.response.body", "body": b""}
