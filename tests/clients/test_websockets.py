"""Watches and logs over WebSockets, by the library that the official client uses for them."""

import base64
from collections.abc import Iterator
from contextlib import contextmanager
from urllib.parse import urlencode

import orjson
import pytest
import websocket

from kube_actors import FaultRule
from kube_actors.apiserver.auth.pki import client_context
from kube_actors.testing import BlockingCluster
from tests.node.whole import container, pod

pytestmark = pytest.mark.system("kubectl")

WATCH = "namespaces?watch=1&timeoutSeconds=1"


@pytest.fixture(scope="module")
def running() -> Iterator[BlockingCluster]:
    with BlockingCluster(1, 1, runtime="simulated") as cluster:
        yield cluster


@contextmanager
def opened(
    cluster: BlockingCluster, path: str, certified: bool = True, **options: object
) -> Iterator[websocket.WebSocket]:
    keys = cluster.cluster.keys
    socket = websocket.create_connection(
        f"wss{cluster.cluster.url[5:]}/api/v1/{path}",
        timeout=60,
        sslopt={
            "context": client_context(
                keys.authority.certificate_pem, keys.admin if certified else None
            )
        },
        **options,
    )
    try:
        yield socket
    finally:
        socket.shutdown()


def test_each_event_is_a_message(running: BlockingCluster) -> None:
    with opened(running, WATCH) as socket:
        events = [orjson.loads(each) for each in iter(socket.recv, "")]
    assert [each["type"] for each in events].count("ADDED") == 4
    with opened(running, WATCH, header=["Accept: application/vnd.kubernetes.protobuf"]) as socket:
        assert [socket.recv()[:7] for _ in range(4)] == [b"\n\x05ADDED"] * 4


def test_a_log_comes_behind_an_empty_message(running: BlockingCluster) -> None:
    running.apply(pod("a"))
    running.wait_for("pod/a", "Ready")
    whole = running.run(running.cluster.client.pod("a").logs).encode()
    for protocol, read in (("binary.k8s.io", bytes), ("base64.binary.k8s.io", base64.b64decode)):
        with opened(running, "namespaces/default/pods/a/log", subprotocols=[protocol]) as socket:
            assert not socket.recv()
            assert b"".join(map(read, iter(socket.recv, ""))) == whole != b""


def test_rules_strike_them_too(running: BlockingCluster) -> None:
    running.faults.inject(FaultRule("status", code=503, times=1))
    running.faults.inject(FaultRule("expire-watch", times=1))
    with pytest.raises(websocket.WebSocketBadStatusException, match="503"), opened(running, WATCH):
        pass
    with opened(running, WATCH) as socket:
        assert orjson.loads([*iter(socket.recv, "")][-1])["object"]["code"] == 410


def test_a_browser_shows_its_token_as_a_subprotocol(running: BlockingCluster) -> None:
    keys = running.cluster.keys
    token = base64.urlsafe_b64encode(keys.admin_token.encode()).decode().rstrip("=")
    offered = [f"base64url.bearer.authorization.k8s.io.{token}", "binary.k8s.io"]
    with opened(running, WATCH, certified=False, subprotocols=offered) as socket:
        assert "ADDED" in socket.recv()


def test_who_leaves_in_the_midst_has_nothing_logged(
    running: BlockingCluster, caplog: pytest.LogCaptureFixture
) -> None:
    running.apply([{"apiVersion": "v1", "kind": "Secret", "metadata": {"generateName": "s"}}] * 200)
    for _ in range(5):
        with opened(running, "secrets?watch=1") as socket:
            socket.send_close()
            while socket.recv_frame().opcode != websocket.ABNF.OPCODE_CLOSE:
                pass
    running.list("namespaces")
    assert not [each for each in caplog.records if each.exc_info]


@pytest.mark.parametrize("size", [b'{"Width":91,"Height":17}', b'{"height":17,"width":91}'])
def test_a_terminal_is_told_its_size_in_any_spelling(size: bytes) -> None:
    script = 'until [ "$(stty size)" != "0 0" ]; do sleep 0.1; done; stty size'
    asked = {"command": ["sh", "-c", script], "stdin": 1, "stdout": 1, "tty": 1}
    with BlockingCluster(1, 1, runtime="process") as cluster:
        cluster.apply(pod("a", container(command=["sleep", "600"])))
        cluster.wait_for("pod/a", "Ready")
        path = f"namespaces/default/pods/a/exec?{urlencode(asked, doseq=True)}"
        with opened(cluster, path, subprotocols=["v4.channel.k8s.io"]) as socket:
            socket.send_binary(b"\x04" + size)
            said = b"".join(each[1:] for each in iter(socket.recv, "") if each[:1] == b"\x01")
    assert b"17 91" in said
