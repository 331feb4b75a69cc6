"""The default load asks real pods what a visitor would ask, and says what it has sent."""

import json
import subprocess
import time
from os import urandom

import pytest

from kube_actors.apiserver.auth import create_authority
from kube_actors.chaos.plan import Page, declared_scheme, pages_of, public_host
from tests.chaos.test_verdict import app
from tests.fork_server import offline_module

PUBLIC_NAME = {"name": "Host", "value": "shop.example"}
POD = {
    "spec": {
        "containers": [
            {
                "ports": [{"name": "web", "containerPort": 8443}],
                "readinessProbe": {
                    "httpGet": {
                        "port": "web",
                        "path": "ready now?full=1",
                        "scheme": "HTTPS",
                        "httpHeaders": [PUBLIC_NAME, {"name": "Split", "value": "a\r\nb"}],
                    }
                },
                "livenessProbe": {"httpGet": {"port": 9090, "path": "/live"}},
                "startupProbe": {"httpGet": {"port": 8443, "path": "/other", "host": "elsewhere"}},
            }
        ]
    }
}


def test_a_port_gets_the_root_and_its_own_probes_under_their_host_name():
    host = (("Host", "shop.example"),)
    assert pages_of(POD, 8443) == [Page("/", host), Page("/ready%20now?full=1", host)]
    assert pages_of(POD, 9090) == [Page("/"), Page("/live")]
    schemes = [declared_scheme(POD, port) for port in (8443, 9090, 6379, 8080)]
    assert schemes == ["HTTPS", "HTTP", "", None]


def test_the_root_is_asked_for_under_the_host_name_of_its_ingress():
    def rule(host, service):
        return {"host": host, "http": {"paths": [{"backend": {"service": {"name": service}}}]}}

    rules = [rule("api.example", "api"), rule("", "web"), rule("*.shop.example", "web")]
    ingress = {"apiVersion": "networking.k8s.io/v1", "metadata": {"namespace": "shop"}}
    custom = {"apiVersion": "example.com/v1", "spec": {"rules": [{"http": {"paths": [{}]}}]}}
    objects = {"ingresses": [custom, ingress | {"spec": {"rules": rules}}]}
    assert public_host("service/default/web", objects) == ""
    host = public_host("service/shop/web", objects)
    assert pages_of(POD, 9090, host)[0] == Page("/", (("Host", "www.shop.example"),))


DATABASE = """
import socket
server = socket.create_server(("", 8080))
while True:
    with server.accept()[0] as connection:
        connection.send(b"this is another protocol")
"""
SITE = """
import http.server, os, signal, socket, ssl, time
began, stopping = time.monotonic(), []
signal.signal(signal.SIGTERM, lambda *_: stopping.append(True))
def database_answers():
    try:
        with socket.create_connection(("db", 80), 1) as connection:
            return bool(connection.recv(1))
    except OSError:
        return False
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(STATUS); self.end_headers()
    def log_message(self, *_): pass
server = http.server.ThreadingHTTPServer(("", 8080), Handler)
if "PEM" in os.environ:
    open("/tmp/pem", "w").write(os.environ["PEM"])
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain("/tmp/pem")
    server.socket = context.wrap_socket(server.socket, server_side=True)
server.serve_forever(600)
"""


def real(name, code, replicas=1, service=(), **container):
    container |= {"image": "python", "command": ["python", "-Suc", code]}
    container |= {"ports": [{"containerPort": 8080}]}
    container.setdefault("readinessProbe", {"tcpSocket": {"port": 8080}, "periodSeconds": 2})
    workload, front = app(
        name, replicas, container=container, pod={"terminationGracePeriodSeconds": 8}
    )
    front["spec"] |= {"ports": [{"port": 80, "targetPort": 8080}], **dict(service)}
    return [workload, front]


def site(name, status, **more):
    return real(name, SITE.replace("STATUS", status), **more)


def chaos_run(tmp_path, manifests, fault, *options):
    (tmp_path / "app.yaml").write_text("\n---\n".join(map(json.dumps, manifests)))
    words = "chaos run -f app.yaml --skip-idle --masters 1 --nodes 1 --repeats 0 --no-remedies"
    done = subprocess.run(
        [*offline_module("kube_actors"), *words.split(), "--schedule=-", *options],
        input=json.dumps({"format": 1, "faults": [{"at_s": 2, **fault}]}),
        cwd=tmp_path,
        capture_output=True,
        text=True,
        check=False,
    )
    return done.returncode, done.stdout + done.stderr


@pytest.mark.system("nft")
def test_a_site_is_down_with_its_database_over_http_and_https(tmp_path):
    pair = create_authority("site", now_s=time.time(), entropy=urandom)
    pem = {"name": "PEM", "value": (pair.certificate_pem + pair.key_pem).decode()}
    needs_database = "200 if database_answers() else 500"
    manifests = [
        *real("db", DATABASE),
        # It is ready before it works, and that first error must not count as its usual one.
        *site("web", f"500 if time.monotonic() < began + 25 else {needs_database}"),
        *site("secure", needs_database, env=[pem], service={"clusterIP": "None"}),
        *site("api", "502"),
    ]
    fault = {"fault": "pause", "targets": ["pod[app=db]"], "for_s": 20}
    code, output = chaos_run(tmp_path, manifests, fault)
    assert code == 0, output
    for expected in (
        "web is down whenever db is",
        "secure is down whenever db is",
        "requests got status 500",
        "load: web got HTTP GET /\n",
        "load: secure got HTTPS GET /\n",
        "load: api got HTTP GET / (status 502 before any fault too)",
        "warning: api gave only errors before any fault",
        "load: db got only bare connections",
    ):
        assert expected in output, output
    assert "api is" not in output
    assert output.count("gave only errors") == 1


@pytest.mark.system("nft")
@pytest.mark.parametrize(("failing_path", "counts"), [("/ready", False), ("/", True)])
def test_a_stopping_pod_may_fail_its_probe_but_not_its_visitors(failing_path, counts, tmp_path):
    probe = {"httpGet": {"port": 8080, "path": "/ready"}, "periodSeconds": 2}
    status = f"503 if stopping and self.path == {failing_path!r} else 200"
    # This Service keeps a stopping pod as its endpoint, so the load is sure to reach that pod.
    service = {"publishNotReadyAddresses": True}
    manifests = site("web", status, readinessProbe=probe, service=service)
    fault = {"fault": "rollout-restart", "targets": ["deployment/default/web"]}
    code, output = chaos_run(tmp_path, manifests, fault, "--rate=4")
    assert code == 0, output
    assert "load: web got HTTP GET /, /ready" in output
    assert ("got status 503" in output) == counts, output


@pytest.mark.system("nft")
def test_a_probe_reaches_the_pods_of_a_headless_service(tmp_path):
    manifests = site("web", "503", service={"clusterIP": "None"})
    fault = {"fault": "pod-kill", "targets": ["pod[app=web]"]}
    code, output = chaos_run(tmp_path, manifests, fault, "--probe=web:80/health", "--recover=15s")
    assert (code, "requests got status 503" in output) == (1, True), output
