"""Pods reach the allowed ports of the machine by name, or the cluster says why they cannot."""

import sys

import pytest

from kube_actors import Cluster, InvalidConfig
from tests.cli.test_run import run
from tests.support.namespaces import UNPRIVILEGED, offline

COMMAND = """
import anyio, socket
from kube_actors import connect

POD = '''
import socket
for name, port in ("kube-actors", 5001), ("docker", 5001), ("kube-actors", 5002):
    try:
        socket.create_connection((f"host.{name}.internal", port)).sendall(name.encode())
        print("open")
    except ConnectionRefusedError:
        print("refused")
'''

async def main():
    async with connect() as client:
        main = {"name": "c", "image": "python", "command": ["python3", "-c", POD]}
        await client.apply({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "p"},
            "spec": {"restartPolicy": "Never", "containers": [main]}})
        await client.wait_for("pod/p", "jsonpath={.status.phase}=Succeeded", timeout_s=60)
        print(await client.pod("p").logs())

allowed, other = (socket.create_server(("127.0.0.1", port)) for port in (5001, 5002))
anyio.run(main)
print(*sorted(allowed.accept()[0].recv(99).decode() for _ in range(2)))
"""


@pytest.mark.system
@pytest.mark.parametrize(
    ("options", "user", "other_port"),
    [
        ("--pod-network namespaces", UNPRIVILEGED, "refused"),
        ("--pod-network namespaces --ip-family ipv6", (), "refused"),
        ("--pod-network loopback", (), "open"),
    ],
    ids=["namespaces", "ipv6", "loopback"],
)
def test_a_pod_reaches_an_allowed_port_by_name(options, user, other_port):
    arguments = ["--allow-host-port=5001", *options.split(), "--", sys.executable, "-c", COMMAND]
    done = run(*arguments, prefix=(*offline(), *user))
    assert done.stdout.split() == ["open", "open", other_port, "docker", "kube-actors"], done.stderr


@pytest.mark.anyio
@pytest.mark.parametrize(
    ("options", "reason"),
    [
        ({"runtime": "simulated"}, "simulated pods have no way to the machine"),
        pytest.param(
            {"runtime": "process", "isolation": "none"},
            "reach the machine at 127.0.0.1",
            marks=pytest.mark.linux("real pods"),
        ),
        ({"allow_host_ports": [0]}, "a list of ports from 1 to 65535"),
    ],
)
async def test_host_ports_that_cannot_work_are_refused(options, reason):
    with pytest.raises(InvalidConfig, match=reason):
        await Cluster(1, 1, listen=None, **{"allow_host_ports": [80], **options}).start()
