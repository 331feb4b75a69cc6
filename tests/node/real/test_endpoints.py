"""Where a Service leads, and the other ways to a pod's port; see docs/differences.md."""

import os
from functools import partial

import pytest

from tests.node.real.site import SERVE, Site, box
from tests.node.real.test_network import ASK, ECHO, node_address

pytestmark = pytest.mark.system

OWNER = "kubernetes.io/service-name"
MIRROR = """exec python -c "import http.server as h
class H(h.BaseHTTPRequestHandler):
    def __getattr__(s, name):
        if name[:3] != 'do_': raise AttributeError(name)
        return s.answer
    def answer(s):
        body = s.rfile.read(int(s.headers['content-length'] or 0))
        s.send_response(200); s.send_header('asked', s.command + s.path); s.end_headers()
        s.wfile.write(body)
h.HTTPServer.server_bind = lambda s: s.socket.bind(s.server_address)
h.ThreadingHTTPServer(('', 81), H).serve_forever()" """

Targets = dict[str, set[tuple[str, int]]]


@pytest.fixture(scope="module")
def controllers() -> list[str]:
    return ["*"]


def targets(site: Site, namespace: str = "") -> tuple[Targets, Targets]:
    """Return the ready addresses and ports by Service: as Endpoints say, and as slices do."""
    plain = {
        each["metadata"]["name"]: {
            (address["ip"], port["port"])
            for subset in each.get("subsets", ())
            for address in subset.get("addresses", ())
            for port in subset["ports"]
        }
        for each in site.cluster.items("endpoints", namespace or site.namespace)
    }
    sliced: Targets = {}
    for each in site.cluster.items("endpointslices", namespace or site.namespace):
        sliced.setdefault(each["metadata"]["labels"][OWNER], set()).update(
            (endpoint["addresses"][0], port["port"])
            for endpoint in each.get("endpoints") or ()
            for port in each.get("ports") or ()
            if endpoint["conditions"]["ready"]
        )
    return plain, sliced


def both_say(site: Site, wanted: Targets) -> None:
    site.comes(partial(targets, site), (wanted, wanted))


def test_the_api_is_a_service_with_endpoints(site: Site) -> None:
    site.running("a")
    site.comes(
        lambda: [len(each.get("kubernetes", ())) for each in targets(site, "default")], [1, 1]
    )
    with site.https() as https:
        every = https.get("/api/v1/services").json()["items"]
    [service] = (each for each in every if each["metadata"]["name"] == "kubernetes")
    [secure] = service["spec"]["ports"]
    assert (service["metadata"]["namespace"], secure["name"], secure["port"]) == (
        "default",
        "https",
        443,
    )
    plain, sliced = targets(site, "default")
    assert plain == sliced
    [(address, port)] = plain["kubernetes"]
    site.comes(lambda: site.exec("a", f"nc {address} {port} -e echo -n; echo $?"), "0")


def test_the_api_proves_to_be_the_issuer_of_its_tokens(site: Site) -> None:
    with site.https() as https:
        issuer = https.get("/.well-known/openid-configuration").json()["issuer"]
    with site.https() as https:
        named = {"sni_hostname": issuer.removeprefix("https://")}
        assert https.get("/openid/v1/jwks", extensions=named).json()["keys"]


def test_endpoints_come_and_go_with_pods_and_services(site: Site) -> None:
    for name, app, port in (("number", "web", 80), ("named", "web", "p"), ("none", "none", 80)):
        site.make(
            "Service",
            name,
            f"spec: {{selector: {{app: {app}}}, ports: [{{port: 1, targetPort: {port}}}]}}",
        )
    both_say(site, {"number": set(), "named": set(), "none": set()})
    a, b = (
        site.running(f"web-{n}", "exec sleep 999", f"ports: [{{name: p, containerPort: {n}}}]")[
            "status"
        ]["podIP"]
        for n in (5, 6)
    )
    both_say(site, {"number": {(a, 80), (b, 80)}, "named": {(a, 5), (b, 6)}, "none": set()})
    site.cluster.delete("pods", "web-5", site.namespace)
    both_say(site, {"number": {(b, 80)}, "named": {(b, 6)}, "none": set()})
    site.cluster.run(site.client.delete_collection, "services", site.namespace)
    both_say(site, {})


def test_endpoints_written_by_hand_are_mirrored(site: Site) -> None:
    site.make("Service", "s", "spec: {ports: [{port: 80}]}")
    for address in ("192.0.2.1", "192.0.2.2"):
        site.make(
            "Endpoints", "s", f"subsets: [{{addresses: [{{ip: {address}}}], ports: [{{port: 8}}]}}]"
        )
        both_say(site, {"s": {(address, 8)}})
    site.cluster.delete("endpoints", "s", site.namespace)
    both_say(site, {})


def test_slices_written_by_hand_lead_each_port_its_own_way(site: Site) -> None:
    script = f"mkdir /tmp/2; echo `hostname`2 > /tmp/2/index.html; httpd -p 81 -h /tmp/2; {SERVE}"
    a, b = (site.running(name, script)["status"]["podIP"] for name in "ab")
    site.make("Service", "s", "spec: {ports: [{name: p80, port: 1}, {name: p81, port: 2}]}")
    for second, wanted in ((a, ["a", "a2"]), (b, ["a", "b2"])):
        for address, port in ((a, 80), (second, 81)):
            fields = f"""metadata: {{labels: {{{OWNER}: s}}}}, addressType: IPv4,
                endpoints: [{{addresses: [{address}]}}], ports: [{{name: p{port}, port: {port}}}]"""
            site.make("EndpointSlice", f"s{port}", fields)
        site.comes(lambda: [site.fetch("b", f"s:{port}", 5) for port in (1, 2)], wanted)
    assert site.names("endpoints") == []


def test_one_number_is_a_port_of_either_protocol_or_both(site: Site) -> None:
    site.running("web", SERVE, "", "", box("d", ECHO))
    site.running("client")
    tcp = {"name": "t", "port": 9, "targetPort": 80, "protocol": "TCP"}
    udp = {"name": "u", "port": 9, "protocol": "UDP"}
    for ports in ([tcp, udp], [tcp], [udp]):
        site.make("Service", "s", spec={"selector": {"app": "web"}, "ports": ports})
        site.comes(
            lambda: (
                site.fetch("client", "s:9") == "web",
                site.exec("client", ASK.format("s")) == "web",
            ),
            (tcp in ports, udp in ports),
        )


def test_a_nodes_port_is_shared_by_address_and_protocol(site: Site) -> None:
    there, address = "nodeSelector: {kubernetes.io/hostname: node-2}", node_address(site, 2)
    for name, script, port in (
        ("a", SERVE, "containerPort: 80, hostIP: 127.0.0.1"),
        ("b", SERVE, f"containerPort: 80, hostIP: {address}"),
        ("c", ECHO, f"containerPort: 9, hostIP: {address}, protocol: UDP"),
    ):
        site.running(name, script, f"ports: [{{hostPort: 9, {port}}}]", there)
    site.running("host", "exec sleep 999", "", f"{there}, hostNetwork: true")
    site.comes(lambda: site.exec("host", ASK.format(address)), "c")
    site.comes(
        lambda: [site.fetch("host", f"{each}:9") for each in ("127.0.0.1", address)], ["a", "b"]
    )
    if os.geteuid() == 0:
        site.running("spy", "exec sleep 999", "securityContext: {privileged: true}", there)
        outwards = "sysctl -qw net.ipv4.conf.all.route_localnet=1; ip address flush lo"
        assert (site.exec("spy", outwards), site.fetch("spy", "127.0.0.1:9")) == ("", "-")


def test_the_api_passes_every_method_on_to_pods_and_services(site: Site) -> None:
    probe = "readinessProbe: {tcpSocket: {port: %d}, periodSeconds: 1}"
    first = f"ports: [{{containerPort: 81}}], {probe % 81}"
    address = site.running("a", MIRROR, first, "", box("d", SERVE, probe % 80))["status"]["podIP"]
    named = "{name: m, port: 1, targetPort: 81}, {name: w, port: 2, targetPort: 80}"
    for name, ports in (("s", "{port: 1, targetPort: 81}"), ("two", named)):
        site.make("Service", name, f"spec: {{selector: {{app: a}}, ports: [{ports}]}}")
    both_say(site, {"s": {(address, 81)}, "two": {(address, 80), (address, 81)}})
    root = f"/api/v1/namespaces/{site.namespace}"
    with site.https() as https:
        for target in ("pods/a:80", "pods/http:a:80", "services/two:w", "services/http:two:2"):
            assert https.get(f"{root}/{target}/proxy/").text == "a\n"
        for target in ("pods/a", "services/s"):
            for method in ("GET", "HEAD", "OPTIONS", "DELETE", "POST", "PUT", "PATCH"):
                url, body = f"{root}/{target}/proxy", b"words" * method.startswith("P")
                deep = https.request(method, f"{url}/x/y?q=1", content=body)
                assert deep.status_code == 200, deep.text
                assert (deep.headers["asked"], deep.content) == (f"{method}/x/y?q=1", body)
                bare = https.request(method, f"{url}?q=1", follow_redirects=True)
                assert bare.headers["asked"] == f"{method}/?q=1"
                assert [each.status_code for each in bare.history] == [301] * (
                    method in ("GET", "HEAD")
                )


def test_a_hundred_services_get_their_endpoints(site: Site) -> None:
    address, names = site.running("a")["status"]["podIP"], [f"s{n}" for n in range(100)]
    for name in names:
        site.make("Service", name, "spec: {selector: {app: a}, ports: [{port: 80}]}")
    both_say(site, {name: {(address, 80)} for name in names})
