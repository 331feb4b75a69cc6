"""Connections to a pod's ports, by the real kubectl in both its ways and by Python's clients."""

import random
import socket
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

import pytest
from kubernetes import client, config, stream

from tests.kubectl.conftest import Kubectl, Up, in_new_namespace
from tests.kubectl.test_containers import create
from tests.node.whole import container

pytestmark = pytest.mark.system("kubectl")

ECHO = """
import os, socketserver
class Echo(socketserver.BaseRequestHandler):
    def handle(self):
        while data := self.request.recv(1 << 18):
            self.request.sendall(data)
        self.request.sendall(b"bye")
class Server(socketserver.ThreadingTCPServer):
    allow_reuse_address, request_queue_size = True, 64
Server((os.environ["POD_IP"], 7000), Echo).serve_forever()
"""


@pytest.fixture(scope="module")
def echo(up: Up) -> Iterator[Kubectl]:
    probe = {"tcpSocket": {"port": 7000}, "periodSeconds": 1}
    program = container(command=["python", "-c", ECHO], readinessProbe=probe)
    with in_new_namespace(up, "echo") as kubectl:
        create(kubectl, program, until="1/1")
        yield kubectl


@contextmanager
def forwarded(kubectl: Kubectl, port: int) -> Iterator[tuple[str, int]]:
    with kubectl.start("port-forward", "--address=127.0.0.1", "a", f":{port}", "-v=6") as process:
        assert process.stdout is not None
        try:
            yield "127.0.0.1", int(process.stdout.readline().split()[2].partition(":")[2])
        finally:
            process.kill()


def echoed(address: tuple[str, int], data: bytes) -> bytes:
    with (
        socket.create_connection(address, 60) as link,
        link.makefile("rb") as answer,
        ThreadPoolExecutor(1) as reader,
    ):
        heard = reader.submit(answer.read)
        link.sendall(data)
        link.shutdown(socket.SHUT_WR)
        return heard.result()


@pytest.mark.parametrize("tunnelled", [True, False])
def test_connections_are_kept_apart_and_end_each_side_by_itself(
    echo: Kubectl,
    tunnelled: bool,
    monkeypatch: pytest.MonkeyPatch,
    capfd: pytest.CaptureFixture[str],
) -> None:
    monkeypatch.setenv("KUBECTL_PORT_FORWARD_WEBSOCKETS", str(tunnelled).lower())
    said = [random.Random(size).randbytes(size) for size in (0, 1, 70_000, 3 << 20, 5 << 20)]
    with forwarded(echo, 7000) as address, ThreadPoolExecutor(len(said)) as users:
        heard = list(users.map(lambda data: echoed(address, data), said))
        assert heard == [data + b"bye" for data in said]
        for _ in range(300):
            assert echoed(address, b"more than there may be at once, ").endswith(b"bye")
    assert ('"POST"' not in capfd.readouterr().err) == tunnelled


def test_the_official_client_reaches_one_port_and_is_told_why_not_another(echo: Kubectl) -> None:
    with config.new_client_from_config(str(echo.kubeconfig)) as api:
        connect = client.CoreV1Api(api).connect_get_namespaced_pod_portforward
        ports = stream.portforward(connect, "a", echo.namespace, ports="7000,7001")
        try:
            ports.socket(7000).sendall(b"hello")
            assert ports.socket(7000).recv(5) == b"hello"
            assert ports.socket(7001).recv(1) == b""
            assert "7001: connection refused" in ports.error(7001)
        finally:
            ports.close()


def test_what_is_no_port_or_no_right_is_refused(echo: Kubectl) -> None:
    path = f"/api/v1/namespaces/{echo.namespace}/pods/a/portforward"
    assert 'parse "70000" as a port' in echo.fails("get", "--raw", f"{path}?ports=70000")
    assert "Upgrade request required" in echo.fails("get", "--raw", f"{path}?ports=7000")
    echo("create", "role", "look", "--verb=get", "--resource=pods,pods/portforward")
    echo("create", "rolebinding", "look", "--role=look", "--user=ann")
    assert "cannot create" in echo.fails("port-forward", "a", ":7000", "--as=ann")
