"""A cluster's private block hides no network of the machine, and a stored cluster keeps its own."""

import json
import os
import subprocess
import sys
from ipaddress import IPv4Network

import pytest

from kube_actors import InvalidConfig, NodeSpec
from kube_actors.apiserver.bootstrap.former_addresses import Move
from kube_actors.cluster import ClusterConfig, NoFreeBlock, PreferPrivate
from kube_actors.cluster.addresses import private
from kube_actors.cluster.addresses.claiming import address_kind, claimed_plan
from tests.support.namespaces import offline
from tests.support.programs import KUBECTL

RFC_1918 = [IPv4Network(cidr) for cidr in ("10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16")]
needs_loopback = pytest.mark.linux("addresses in 127.0.0.0/8")


@pytest.fixture(autouse=True)
def own_reservations(monkeypatch):
    """Reserve blocks on another port, so that the clusters of other tests do not compete."""
    monkeypatch.setattr("kube_actors.cluster.addresses.plan.CLAIM_PORT", 10 + os.getpid() % 4000)


def block_of(network, *, used=(), **settings):
    config = ClusterConfig(nodes=(NodeSpec("process"),), pod_network=network, **settings)
    with claimed_plan(config, 1, address_kind(config), used) as plan:
        return IPv4Network(plan.block)


def is_private(block):
    return any(map(block.subnet_of, RFC_1918))


@pytest.mark.parametrize(
    ("used", "first"),
    [
        ("default via 192.168.1.1, 0.0.0.0/1", (10, 16)),
        ("10.16.200.0/24 nameserver 10.17.0.53", (10, 18)),
        ("10.0.0.0/8 172.16.0.0/15", (172, 18)),
        ("10.0.0.0/8 172.16.0.0/12", (192, 168)),
        ("10.0.0.0/9 172.16.0.0/12 192.168.1.7/24", (10, 128)),
    ],
)
def test_the_first_free_block_overlaps_no_used_network(used, first):
    assert private.free_private_blocks(private.networks_in(used))[0] == first


@needs_loopback
def test_without_a_free_block_only_a_cluster_that_insists_fails():
    preference = PreferPrivate("namespaces", avoided=frozenset(RFC_1918[1:]))
    assert block_of("namespaces", prefer_private=preference).subnet_of(RFC_1918[0])
    assert not is_private(block_of("namespaces", prefer_private=preference, used=RFC_1918[:1]))
    with pytest.raises(NoFreeBlock, match='use the pod network "reserved"'):
        block_of("private", used=RFC_1918)


@needs_loopback
@pytest.mark.parametrize(
    ("network", "mention", "expected"),
    [("namespaces", "", True), ("auto", "240.*", False), ("private", "240.*", True)],
)
def test_naming_the_reserved_block_overrides_only_the_default(network, mention, expected):
    preference = PreferPrivate(network, reserved_mention=mention)
    assert is_private(block_of(network, prefer_private=preference)) == expected


@needs_loopback
@pytest.mark.parametrize(("made", "other"), [("namespaces", "private"), ("private", "reserved")])
def test_a_stored_cluster_keeps_its_kind_of_addresses(tmp_path, caplog, made, other):
    block = block_of(made, data_dir=tmp_path)
    assert is_private(block) == (made == "private")
    with pytest.raises(InvalidConfig, match=f"empty data directory to get {other} ones"):
        block_of(other, data_dir=tmp_path)
    assert block_of("namespaces", data_dir=tmp_path, used=[block]) == block
    assert ("now overlap a network of this machine" in caplog.text) == (made == "private")


@pytest.mark.parametrize(
    ("former", "own", "address", "is_stale"),
    [
        ("10.20.0.0/20", "172.18.0.0/20", "10.20.32.2", True),
        ("10.20.0.0/20", "10.0.0.0/16", "10.20.16.1", True),
        ("240.20.0.0/20", "10.130.0.0/20", "240.20.32.2", True),
        ("240.20.0.0/20", "10.130.0.0/20", "10.130.32.2", False),
        ("10.20.0.0/20", "10.21.0.0/20", "172.17.0.2", False),
        ("10.0.0.0/16", "10.21.0.0/20", "10.0.5.5", False),
    ],
)
def test_a_restored_store_loses_only_the_former_private_addresses(former, own, address, is_stale):
    assert Move(former, (own,)).is_stale(address) == is_stale


def test_an_address_in_a_former_private_block_keeps_its_offset():
    move = Move("10.20.0.0/20", ("172.18.0.0/20",))
    assert list(map(move.translated, ("10.20.16.1", "10.21.16.1"))) == ["172.18.16.1", "10.21.16.1"]


# A VPN's route outside the main table, an interface that is down, a resolver, a host, and a proxy.
BUSY_MACHINE = """
ip link add lan type veth peer name other; ip link set lan up; ip link set other up
ip address add 192.168.1.2/24 dev lan; ip route add default via 192.168.1.1
ip route add 10.0.0.0/8 dev lan table 52
ip address add 172.16.0.1/13 dev other; ip link set other down
ip rule add to 172.24.0.0/14 table 52
echo nameserver 172.28.0.53 >resolv.conf; mount --bind resolv.conf /etc/resolv.conf
echo 172.29.0.9 database >hosts; mount --bind hosts /etc/hosts
nft 'add table ip seen; add chain ip seen out { type filter hook output priority 0; }
add rule ip seen out ip daddr 172.31.0.0/16 counter'
FTP_PROXY=http://172.30.0.1:3128 "$@"
nft list table ip seen >&2
"""
PROGRAM = """
import anyio, json, sys
from kube_actors import Cluster
from kube_actors.net.outbound import connect_tcp

SERVE = "echo hello >/tmp/index.html; ip -o -4 address show eth0; exec httpd -f -h /tmp"
APP = f'''
apiVersion: v1
kind: Service
metadata: {{name: web}}
spec: {{selector: {{app: web}}, ports: [{{port: 80}}]}}
---
apiVersion: v1
kind: Pod
metadata: {{name: web, labels: {{app: web}}}}
spec:
  terminationGracePeriodSeconds: 0
  containers:
  - name: web
    image: tools
    args: [sh, -c, "{SERVE}"]
    readinessProbe: {{httpGet: {{port: 80}}, periodSeconds: 1}}
'''

async def answers(host):
    try:
        await (await connect_tcp(host, 80)).aclose()
    except OSError:
        return False
    return True

async def main():
    async with Cluster(1, 1, pod_network="private", images={"tools": ["busybox"]}) as cluster:
        client = cluster.client
        await client.apply(APP)
        status = (await client.wait_for("pod/web", "condition=Ready", timeout_s=60))["status"]
        service = (await client.get("services", "web"))["spec"]["clusterIP"]
        with anyio.fail_after(60):
            while not await answers(service):
                await anyio.sleep(0.1)
        assert not await answers("172.31.200.7")
        pages = ""
        kubectl = [sys.argv[1], "--kubeconfig", cluster.write_kubeconfig("config"), "get", "--raw"]
        for target in ("services/web", "pods/web"):
            path = f"/api/v1/namespaces/default/{target}/proxy/"
            pages += (await anyio.run_process([*kubectl, path])).stdout.decode()
        log = await client.pod("web").logs()
        print(json.dumps([status["podIP"], status["hostIP"], pages, log]))

anyio.run(main)
"""


@pytest.mark.system("busybox", "nft", "kubectl")
def test_pods_get_the_one_free_block_and_no_packet_for_it_meets_the_machines_network(tmp_path):
    script = f"PATH=$PATH:/usr/sbin\n{BUSY_MACHINE}"
    machine = [*offline(), "unshare", "--mount", "sh", "-ec", script, "sh"]
    command = [*machine, sys.executable, "-c", PROGRAM, KUBECTL]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    pod, node, pages, log = json.loads(done.stdout)
    assert (pod, node, pages) == ("172.31.32.2", "172.31.16.1", "hello\nhello\n")
    assert "172.31.32.2/25" in log
    assert "counter packets 0 " in done.stderr
