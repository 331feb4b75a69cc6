"""A pod that can forge packets reaches no loopback but its own (the kind of CVE-2020-8558).

Each story runs in a user namespace and a network of its own, which stands for the machine.
"""

import socket
import struct
import subprocess
import sys
from contextlib import closing
from ipaddress import IPv4Address
from pathlib import Path

import anyio
import pytest

from kube_actors.network import ClusterNetwork, NodeNetwork, NoNetwork, link_to_host
from kube_actors.network.tools import find_tools
from tests.node.runtimes.namespaces import namespaces_refused

pytestmark = pytest.mark.system

ROOT = Path(__file__).parents[2]
PORT = 4000
FORGER = """
import socket, sys
wire = socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM)
for packet in sys.argv[2:]:
    wire.sendto(bytes.fromhex(packet), (sys.argv[1], 0x800, 0, 0, bytes([255] * 6)))
"""


def forged(source: str, target: str, text: str) -> str:
    """Return a datagram with its IP header, in hexadecimal."""
    udp = struct.pack("!4H", PORT, PORT, 8 + len(text), 0) + text.encode()
    words = [0x4500, 20 + len(udp), 0, 0, 0x4011, 0]
    words += struct.unpack("!4H", IPv4Address(source).packed + IPv4Address(target).packed)
    words[5] = -sum(words) % 0xFFFF
    return (struct.pack("!10H", *words) + udp).hex()


def first_heard(ear: socket.socket, namespace: str, link: str, *packets: str) -> str:
    """Put packets on a link in that namespace, and return the first that ``ear`` gets."""
    with ear:
        ear.bind(("", PORT))
        ear.settimeout(60)
        enter = ("nsenter", f"--net={namespace}")
        subprocess.check_call([*enter, sys.executable, "-c", FORGER, link, *packets])
        return ear.recv(99).decode()


async def a_pod_of_an_engine() -> None:
    script = "ip link set lo up; ip address add 10.9.9.9 dev lo; echo; cat"
    async with await anyio.open_process(["unshare", "-n", "sh", "-c", script]) as pod:
        assert pod.stdout is not None
        await pod.stdout.receive()
        await link_to_host(pod.pid, "10.9.9.9", "127.9.0.0/16")
        own = str(IPv4Address("241.0.0.0") + pod.pid)
        packets = (
            forged(own, "127.0.0.1", "to the machine's loopback"),
            forged("127.5.5.5", "127.9.0.1", "as if from there"),
            forged(own, "127.9.0.1", "honest"),
        )
        ear = socket.socket(type=socket.SOCK_DGRAM)
        print(first_heard(ear, f"/proc/{pod.pid}/ns/net", "cluster0", *packets))


async def a_pod_on_its_nodes_network() -> None:
    with closing(ClusterNetwork("10.0.0.1")) as fabric:
        await fabric.run(
            fabric.number, "ip -batch -", ["link set lo up", "address add 10.0.0.1 dev lo"]
        )
        node = NodeNetwork(fabric, "10.0.0.2", "10.1.0.0/24", "127.9.0.0/24")
        await node.open()
        pod = int((await node.attach("uid", "10.1.0.5")).rpartition("/")[2])
        packets = (
            forged("10.0.0.2", "127.0.0.1", "to its neighbour's loopback"),
            forged("127.9.0.1", "10.1.0.5", "honest"),
        )
        print(first_heard(fabric.socket(pod, socket.SOCK_DGRAM), node.path, "pod1", *packets))


@pytest.mark.parametrize(
    "story", [a_pod_of_an_engine.__name__, a_pod_on_its_nodes_network.__name__]
)
def test_only_the_honest_packet_arrives(story: str) -> None:
    try:
        ip = find_tools()["ip"]
    except NoNetwork as lacking:
        pytest.skip(str(lacking))
    if refused := namespaces_refused():
        pytest.skip(refused)
    program = f"import anyio, tests.network.test_forgery as t; anyio.run(t.{story})"
    script = f'PATH=$PATH:/usr/sbin:/sbin; {ip} link set lo up; exec "$@"'
    machine = ("unshare", "--map-root-user", "--net", "sh", "-c", script, "sh")
    said = subprocess.check_output([*machine, sys.executable, "-c", program], text=True, cwd=ROOT)
    assert said == "honest\n"
