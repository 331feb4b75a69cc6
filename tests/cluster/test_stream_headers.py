"""A stream that has nothing to say yet sends its headers at once."""

import anyio
import pytest

from kube_actors import Cluster

pytestmark = pytest.mark.anyio

POD = "{apiVersion: v1, kind: Pod, metadata: {name: p}, spec: {containers: [{name: c, image: i}]}}"
PODS = "/api/v1/namespaces/default/pods"


async def first_messages(cluster, path, query):
    """Return the response's first two ASGI messages; servers send the headers with the second."""
    scope = {"type": "http", "method": "GET", "path": path, "query_string": query.encode()}
    scope["headers"] = [(b"authorization", f"Bearer {cluster.keys.admin_token}".encode())]
    requests, sent = [{"type": "http.request"}], []

    async def receive():
        return requests.pop() if requests else await anyio.sleep_forever()

    async def send(message):
        sent.append(message)

    with anyio.move_on_after(1):
        await cluster.app(scope, receive, send)
    return sent[:2]


@pytest.mark.parametrize(
    ("path", "query"),
    [
        (f"{PODS}/p/log", "follow=true&tailLines=0"),
        (PODS, "watch=true&labelSelector=none"),
        ("/api/v1/watch/namespaces/default/secrets", ""),
    ],
)
async def test_a_silent_stream_sends_its_headers(path, query):
    async with Cluster(masters=1, nodes=1, runtime="simulated") as cluster:
        await cluster.client.apply(POD)
        await cluster.wait_for("pod/p", "Running")
        start, body = await first_messages(cluster, path, query)
    assert (start["status"], body["body"], body["more_body"]) == (200, b"", True)


async def test_a_log_that_cannot_be_followed_still_gets_its_error_code():
    async with Cluster(masters=1, nodes=1, runtime="simulated") as cluster:
        await cluster.client.apply(POD)
        await cluster.wait_for("pod/p", "Running")
        start, _ = await first_messages(cluster, f"{PODS}/p/log", "follow=true&previous=true")
    assert start["status"] == 400
