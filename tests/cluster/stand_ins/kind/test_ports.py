"""The ports that ``extraPortMappings`` opens, and where they lead."""

import json
import socket
import sys
from functools import partial

import anyio
import pytest

from kube_actors.cluster.stand_ins.kind.command_line import Failed
from kube_actors.cluster.stand_ins.kind.ports import PortMapping, bound_ports
from tests.cluster.stand_ins.kind.test_commands import HEADER, suite_in
from tests.support.polling import NotYet, eventually

pytestmark = [pytest.mark.anyio, pytest.mark.real_time]

KINDS = {"TCP": socket.SOCK_STREAM, "UDP": socket.SOCK_DGRAM}
SERVER = """
import os, socket, threading
address, text = (os.environ["POD_IP"], 8000), open(os.environ["FILE"], "rb").read()
tcp, udp = socket.create_server(address), socket.socket(type=socket.SOCK_DGRAM)
udp.bind(address)
def answer_datagrams():
    while True:
        udp.sendto(text, udp.recvfrom(99)[1])
threading.Thread(target=answer_datagrams).start()
while True:
    with tcp.accept()[0] as client:
        client.recv(99)
        client.sendall(text)
"""


def free_port(protocol):
    with socket.socket(type=KINDS[protocol]) as probe:
        probe.bind(("127.0.0.1", 0))
        return probe.getsockname()[1]


@pytest.mark.parametrize("protocol", KINDS)
async def test_a_port_is_bound_to_one_address_and_is_not_shared(protocol):
    mapping = PortMapping("127.0.0.1", free_port(protocol), protocol, "node", 80)
    with bound_ports([mapping]) as (bound,):
        assert (bound.getsockname(), bound.type) == (mapping[:2], KINDS[protocol])
        refusal = f"{protocol} port {mapping.host_port} of 127.0.0.1.*change its hostPort"
        with pytest.raises(Failed, match=refusal), bound_ports([mapping]):
            pass
    assert bound.fileno() == -1


async def test_a_port_in_use_fails_the_creation_before_a_cluster_starts(tmp_path):
    async with suite_in(tmp_path, "process") as suite:
        with socket.create_server(("127.0.0.1", 0)) as taken:
            port = taken.getsockname()[1]
            text = (
                f"{HEADER}nodes: [{{extraPortMappings: [{{containerPort: 1, hostPort: {port}}}]}}]"
            )
            error = await suite.kind("create cluster --config -", 1, stdin=text.encode())
        assert f"extraPortMappings: cannot listen on TCP port {port}" in error
        assert not suite.has_started.is_set()


async def answer(protocol, port):
    connect = anyio.connect_tcp if protocol == "TCP" else anyio.create_connected_udp_socket
    try:
        with anyio.fail_after(1):
            async with await connect("127.0.0.1", port) as stream:
                await stream.send(b"?")
                return await stream.receive()
    except (OSError, anyio.BrokenResourceError, anyio.EndOfStream) as error:
        raise NotYet(repr(error)) from None


@pytest.mark.system("nft")
@pytest.mark.linux("real pods")
@pytest.mark.both_loops
@pytest.mark.parametrize("network", ["namespaces", "loopback"])
async def test_mapped_ports_lead_to_a_pod_that_reads_an_extra_mount(tmp_path, network):
    (tmp_path / "site").mkdir()
    (tmp_path / "site/page").write_text("hello")
    # Only the namespace network has host ports.
    node_ports = (30080, 80) if network == "namespaces" else (30080,)
    mappings = [
        {"containerPort": port, "hostPort": free_port(protocol), "protocol": protocol}
        for port in node_ports
        for protocol in KINDS
    ]
    mounts = [{"hostPath": "site", "containerPath": "/site"}]
    worker = {"role": "worker", "extraPortMappings": mappings, "extraMounts": mounts}
    container = {
        "name": "main",
        "image": "python",
        "command": [sys.executable, "-c", SERVER],
        "env": [
            {"name": "POD_IP", "valueFrom": {"fieldRef": {"fieldPath": "status.podIP"}}},
            {"name": "FILE", "value": "/mnt/page"},
        ],
        "ports": [{"containerPort": 8000, "hostPort": 80, "protocol": each} for each in KINDS],
        "volumeMounts": [{"name": "site", "mountPath": "/mnt"}],
    }
    volumes = [{"name": "site", "hostPath": {"path": "/site"}}]
    ports = [{"name": p.lower(), "port": 8000, "nodePort": 30080, "protocol": p} for p in KINDS]
    specs = {
        "Pod": {"containers": [container], "volumes": volumes},
        "Service": {"type": "NodePort", "selector": {"app": "web"}, "ports": ports},
    }
    async with suite_in(tmp_path, "process", pod_network=network) as suite:
        config = f"{HEADER}nodes: [{{}}, {json.dumps(worker)}]"
        await suite.kind("create cluster --config -", stdin=config.encode())
        (cluster,) = suite.clusters
        await cluster.wait_for("serviceaccount/default", "create")
        for kind, spec in specs.items():
            metadata = {"name": "web", "labels": {"app": "web"}}
            await cluster.client.create(
                {"apiVersion": "v1", "kind": kind, "metadata": metadata, "spec": spec}
            )
        for each in mappings:
            assert await eventually(partial(answer, each["protocol"], each["hostPort"])) == b"hello"
            with socket.socket(type=KINDS[each["protocol"]]) as other:
                other.bind(("127.0.0.2", each["hostPort"]))  # The mapping has only one address.
        await suite.kind("delete cluster")
        await suite.kind("create cluster --config -", stdin=config.encode())  # The ports are free.
