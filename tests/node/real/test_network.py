"""Pods in a network of the cluster's own: real packets through real nftables."""

import subprocess
import sys
from functools import partial
from pathlib import Path
from urllib.parse import urlsplit

import pytest

from tests.node.real.site import SERVE, Site

pytestmark = pytest.mark.system

WEB = "selector: {app: web}, ports: [{port: 80}]"


def node_address(site: Site, number: int) -> str:
    return site.cluster.get("nodes", f"node-{number}")["status"]["addresses"][0]["address"]


def test_pods_reach_each_other_nodes_and_the_api_until_a_link_is_cut(site: Site) -> None:
    _, near, far = site.serving("web-1", 1), site.serving("web-2", 1), site.serving("web-3", 3)
    site.running("host", SERVE, "", "nodeName: node-2, hostNetwork: true")
    fetch = partial(site.fetch, "web-1")
    for where, who in ((near, "web-2"), (far, "web-3"), (node_address(site, 2), "node-2")):
        site.comes(partial(fetch, where), who)
    site.comes(lambda: site.exec("web-1", "nc kubernetes.default 443 -e echo -n; echo $?"), "0")
    site.cluster.faults.partition("node/node-1", "node/node-3")
    site.comes(lambda: (fetch(near), fetch(far)), ("web-2", "-"))
    site.cluster.faults.heal()
    site.comes(partial(fetch, far), "web-3")
    site.cluster.faults.loss("node/node-3", 0.3)
    site.comes(lambda: "-" in fetch(far), True)


def test_the_serving_certificate_is_valid_for_the_address_of_jwks_uri(site: Site) -> None:
    with site.https() as client:
        uri = client.get("/.well-known/openid-configuration").json()["jwks_uri"]
        # The address is reachable only from pods, so verify the certificate against it here.
        name = {"sni_hostname": urlsplit(uri).hostname}
    with site.https() as client:
        assert client.get(urlsplit(uri).path, extensions=name).json()["keys"]


def test_a_service_follows_its_pods_and_refuses_without_any(site: Site) -> None:
    site.make("Service", "web", f"spec: {{{WEB}}}")
    site.running("client")
    site.comes(lambda: "refused" in site.exec("client", "wget web"), True)
    site.serving("web-1", 1)
    site.serving("web-3", 3)
    site.comes(lambda: site.fetch("web-1", "web", 10), "web-1 web-3")
    site.cluster.faults.crash("proxy/node-1")
    site.patch("pods", "web-1", "metadata: {labels: {app: other}}")
    site.comes(lambda: site.fetch("web-1", "web", 20), "web-3")


@pytest.mark.parametrize(
    ("spec", "wanted"),
    [
        ("internalTrafficPolicy: Local", "web-1"),
        ("trafficDistribution: PreferSameNode", "web-1"),
        ("trafficDistribution: PreferSameZone", "web-1 web-2"),
    ],
)
def test_traffic_stays_near(site: Site, spec: str, wanted: str) -> None:
    for node in (1, 2, 3):
        site.serving(f"web-{node}", node)
    site.make("Service", "web", f"spec: {{{WEB}, {spec}}}")
    site.comes(lambda: site.fetch("web-1", "web", 40), wanted)


@pytest.mark.parametrize("kind", ["ClusterIP", "NodePort"])
def test_affinity_is_switched_on_and_off(site: Site, kind: str) -> None:
    site.serving("web-1", 1)
    site.serving("web-2", 2)
    port = site.make("Service", "web", f"spec: {{{WEB}, type: {kind}}}")["spec"]["ports"][0]
    where = f"{node_address(site, 3)}:{port['nodePort']}" if kind == "NodePort" else "web"
    for affinity, count in (("None", 2), ("ClientIP", 1), ("None", 2)):
        site.patch(
            "services", "web", f"spec: {{sessionAffinity: {affinity}, sessionAffinityConfig: null}}"
        )
        site.comes(
            lambda: [each[:3] for each in site.fetch("web-1", where, 25).split()], ["web"] * count
        )


def test_ports_of_nodes_and_external_addresses(site: Site) -> None:
    site.serving("web-1", 1, "ports: [{containerPort: 80, hostPort: 81}]")
    site.running("client", "exec sleep 999", "", "nodeName: node-2")
    spec = f"spec: {{{WEB}, type: NodePort, externalIPs: [192.0.2.1]}}"
    port = site.make("Service", "web", spec)["spec"]["ports"][0]["nodePort"]
    here, there = node_address(site, 1), node_address(site, 3)
    for where in (f"{here}:81", f"{there}:{port}", "192.0.2.1"):
        site.comes(partial(site.fetch, "client", where), "web-1")
    outside = f"busybox wget -Y off -qO- {there.replace('240', '127', 1)}:{port}"
    site.comes(lambda: subprocess.getoutput(outside), "web-1")
    site.patch("services", "web", "spec: {externalTrafficPolicy: Local}")
    site.comes(
        lambda: [site.fetch("client", f"{each}:{port}") for each in (here, there)], ["web-1", "-"]
    )


ECHO = """exec python -c "import socket as s; u = s.socket(2, 2); u.bind(('', 9))
while 1: u.sendto(s.gethostname().encode(), u.recvfrom(9)[1])" """
ASK = """python -c "import socket as s; u = s.socket(2, 2); u.bind(('', 5000)); u.settimeout(1)
u.sendto(b'?', ('{}', 9)); print(u.recv(9).decode())" """


def test_datagrams_of_one_flow_find_the_next_pod(site: Site) -> None:
    site.running("client", "exec sleep 999", "", "nodeName: node-1")
    site.running("host", "exec sleep 999", "", "nodeName: node-3, hostNetwork: true")
    for name in ("one", "two"):
        address = site.running(name, ECHO, "", "nodeName: node-2")["status"]["podIP"]
        site.make(
            "Service",
            "s",
            f"spec: {{selector: {{app: {name}}}, ports: [{{port: 9, protocol: UDP}}]}}",
        )
        for who, where in (("client", "s"), ("client", address), ("host", address)):
            site.comes(partial(site.exec, who, ASK.format(where)), name)


def test_policies_let_in_whom_they_name(site: Site) -> None:
    site.serving("web-1", 1, "ports: [{name: http, containerPort: 80}]")
    site.make("Service", "web", f"spec: {{{WEB}}}")
    near, _ = site.serving("near", 1), site.serving("far", 2)
    ours = f"{{matchLabels: {{kubernetes.io/metadata.name: {site.namespace}}}}}"
    for rules, wanted in (
        ("", "- -"),
        ("{from: [{podSelector: {matchLabels: {app: near}}}], ports: [{port: http}]}", "web-1 -"),
        (f"{{from: [{{ipBlock: {{cidr: 240.0.0.0/8, except: [{near}/32]}}}}]}}", "- web-1"),
        (
            f"{{from: [{{namespaceSelector: {ours}}}], ports: [{{port: 70, endPort: 90}}]}}",
            "web-1 web-1",
        ),
        (
            "{ports: [{port: 81}, {protocol: UDP}, {port: other}]}, "
            "{from: [{ipBlock: {cidr: '::/0'}}]}",
            "- -",
        ),
    ):
        site.make(
            "NetworkPolicy",
            "p",
            f"spec: {{podSelector: {{matchLabels: {{app: web}}}}, ingress: [{rules}]}}",
        )
        site.comes(lambda: f"{site.fetch('near', 'web')} {site.fetch('far', 'web')}", wanted)


def test_a_pod_is_kept_in_from_its_first_packet_and_may_ask_for_names(site: Site) -> None:
    address = site.serving("web-1", 1)
    site.running("first", "exec sleep 999", "", "nodeName: node-2")
    dns = "{to: [{namespaceSelector: {}, podSelector: {matchLabels: {k8s-app: kube-dns}}}]}"
    site.make("NetworkPolicy", "p", f"spec: {{policyTypes: [Egress], egress: [{dns}]}}")
    site.comes(lambda: site.fetch("first", address), "-")
    script = f"timeout 2 wget -qO- {address}; getent hosts kubernetes.default"
    said = site.says(script, "", "nodeName: node-2")
    assert ("web-1" in said, "kubernetes.default.svc" in said) == (False, True)


WHOLE_OR_NOT = """
import anyio, contextlib
from kube_actors.net.namespaces import ClusterNetwork, table

async def main():
    with contextlib.closing(ClusterNetwork("10.0.0.1")) as fabric:
        rules = [f"tcp dport {port} ip saddr 10.0.0.2 counter accept" for port in range(1, 501)]
        good = table("ip t", {"c": ("type filter hook input priority 0", *rules)})
        with contextlib.suppress(OSError):
            await fabric.nft(fabric.number, [*good, "delete table ip none"])
        print((await fabric.run(fabric.number, "nft list ruleset")).count("dport"))
        await fabric.nft(fabric.number, good)
        print((await fabric.run(fabric.number, "nft list ruleset")).count("dport"))

anyio.run(main)
"""


def test_without_root_a_long_change_is_made_whole_or_not_at_all(site: Site) -> None:
    if int(Path("/proc/sys/net/core/wmem_max").read_text()) < 1 << 20:
        pytest.skip("this kernel takes no long message without root")
    nobody = ("unshare", "--map-user=1000", "--map-group=1000")
    said = subprocess.check_output([*nobody, sys.executable, "-c", WHOLE_OR_NOT], text=True)
    assert said.split() == ["0", "500"]


@pytest.mark.parametrize("spec", ["", "hostNetwork: true"])
@pytest.mark.parametrize("address", ["127.0.0.1", "$POD_IP"])
def test_a_port_is_forwarded_to_wherever_a_pod_listens(site: Site, address: str, spec: str) -> None:
    port = 8000 + len(address)
    probe = "readinessProbe: {exec: {command: [busybox, test, -e, /tmp/p]}, periodSeconds: 1}"
    script = f"httpd -p {address}:{port} -h /tmp; echo page > /tmp/p; exec sleep 999"
    site.running("a", script, probe, spec)

    async def fetch() -> bytes:
        async with site.client.pod("a", site.namespace).port_forward(port) as stream:
            await stream.send(b"GET /p HTTP/1.0\r\n\r\n")
            return b"".join([each async for each in stream])

    assert site.cluster.run(fetch).endswith(b"page\n")
