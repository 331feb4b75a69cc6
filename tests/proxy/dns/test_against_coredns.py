"""The zone answers as the real CoreDNS does, which reads the same objects from our API server."""

import subprocess
from itertools import product

import anyio
import dns.message
import dns.query
import dns.rcode
import dns.reversename
import pytest

from kube_actors import BlockingCluster
from kube_actors.proxy.dns.zone import Zone
from tests.cluster.few_controllers import only
from tests.proxy.dns.records import Known, endpoints, service
from tests.support.polling import until
from tests.support.ports import free_ports
from tests.support.programs import find_program

pytestmark = pytest.mark.system("coredns")

COREFILE = """.:{port} {{
    bind 127.0.0.1
    kubernetes cluster.local in-addr.arpa ip6.arpa {{
        kubeconfig kubeconfig kube-actors
        pods insecure
    }}
}}
"""
"""The plugin's settings are kubeadm's. Nothing is forwarded."""
SVC = "default.svc.cluster.local"
NAMED, UNNAMED = (("sql", "TCP", 5432), ("stats", "UDP", 9)), (("", "TCP", 80),)
PORTS = {"named": NAMED, "unnamed": UNNAMED}
SERVICES = [*PORTS, *(f"headless-{name}" for name in (*PORTS, "portless")), "empty", "absent"]
PREFIXES = ["", "_sql._tcp.", "_sql._udp.", "ready.", "unready.", "10-1-1-2.", "a.b.c."]
NAMES = [
    *(f"{prefix}{name}.{SVC}" for prefix, name in product(PREFIXES, SERVICES)),
    *(f"10-1-0-77.{namespace}.pod.cluster.local" for namespace in ("default", "nowhere")),
    *(f"{name}.cluster.local" for name in ("svc", "default.svc", "web.nowhere.svc", "other")),
]


def objects():
    def hosts(number):
        block = f"10.1.{number}"
        return (
            ("ready", f"{block}.1", True),
            ("", f"{block}.2", True),
            ("unready", f"{block}.3", False),
        )

    yield service("empty", clusterIP="None")
    yield service("alias", type="ExternalName", externalName=f"named.{SVC}", clusterIPs=[])
    for number, (name, ports) in enumerate((PORTS | {"portless": ()}).items()):
        yield service(f"headless-{name}", clusterIP="None", ports=ports)
        yield endpoints(f"headless-{name}", *hosts(number), ports=ports)
        if ports:
            yield service(name, clusterIPs=[], ports=ports)
            yield endpoints(name, *hosts(number + 10), ports=ports)


def ask(port, name, kind):
    """Return the data of the answer's records, or None for NXDOMAIN."""
    response = dns.query.tcp(dns.message.make_query(name, kind), "127.0.0.1", 30, port)
    if response.rcode() == dns.rcode.NXDOMAIN:
        return None
    assert response.rcode() == dns.rcode.NOERROR, response
    return sorted(record.to_text() for records in response.answer for record in records)


def is_serving(port):
    try:
        return bool(ask(port, f"headless-named.{SVC}", "A"))
    except OSError, AssertionError:
        return False


def test_services_endpoints_and_pods_resolve_alike(tmp_path):
    (port,) = free_ports(1)
    (tmp_path / "Corefile").write_text(COREFILE.format(port=port))
    with BlockingCluster(masters=1, nodes=0, runtime="simulated", controllers=only()) as cluster:
        for obj in objects():
            is_service = "spec" in obj
            version, kind = (
                ("v1", "Service") if is_service else ("discovery.k8s.io/v1", "EndpointSlice")
            )
            cluster.apply({"apiVersion": version, "kind": kind, **obj})
        stored = [
            *cluster.items("services", "default"),
            *cluster.items("endpointslices", "default"),
        ]
        zone = Zone("cluster.local", "10.0.0.10", Known(*stored))
        addresses = [cluster.get("services", "named", "default")["spec"]["clusterIP"], "10.1.0.1"]
        questions = [*product(NAMES, ("A", "AAAA", "SRV")), (f"alias.{SVC}", "A")]
        questions += [
            (dns.reversename.from_address(each).to_text(True), "PTR") for each in addresses
        ]
        cluster.write_kubeconfig(tmp_path / "kubeconfig")
        with subprocess.Popen([find_program("coredns")], cwd=tmp_path) as server:
            try:
                anyio.run(until, lambda: is_serving(port))
                theirs = {question: ask(port, *question) for question in questions}
            finally:
                server.kill()
    ours = {}
    for question in questions:
        answer = zone.answer(*question)
        ours[question] = sorted(record.data for record in answer.records) if answer.exists else None
    differences = [(key, ours[key], theirs[key]) for key in ours if ours[key] != theirs[key]]
    assert not differences, "\n".join(map(str, differences))
