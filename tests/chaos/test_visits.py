"""The default load fetches the pages that a visitor would, and reports what it sent."""

import json
import re
import subprocess
import sys
import time
from os import urandom

import pytest

from kube_actors.apiserver.auth import create_authority
from kube_actors.chaos.plan import (
    Page,
    Visit,
    declared_scheme,
    main_port,
    pages_of,
    public_host,
    public_paths,
)
from tests.chaos.test_verdict import app
from tests.fork_server import offline_module

PUBLIC_NAME = {"name": "Host", "value": "shop.example"}
INGRESS = {
    "apiVersion": "networking.k8s.io/v1",
    "kind": "Ingress",
    "metadata": {"name": "web", "namespace": "shop"},
}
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


def test_the_load_generator_requests_the_root_page_and_the_paths_of_the_pods_probes():
    host = (("Host", "shop.example"),)
    ready = Page("/ready%20now?full=1", host, is_readiness=True, is_probe=True)
    assert pages_of(POD, 8443) == [Page("/", host), ready]
    assert pages_of(POD, 9090) == [Page("/"), Page("/live", is_probe=True)]
    schemes = [declared_scheme(POD, port) for port in (8443, 9090, 6379, 8080)]
    assert schemes == ["HTTPS", "HTTP", "", None]


def test_the_root_page_is_requested_with_the_host_name_of_the_ingress():
    def rule(host, service):
        return {"host": host, "http": {"paths": [{"backend": {"service": {"name": service}}}]}}

    rules = [rule("api.example", "api"), rule("", "web"), rule("*.shop.example", "web")]
    custom = {"apiVersion": "example.com/v1", "spec": {"rules": [{"http": {"paths": [{}]}}]}}
    objects = {"ingresses": [custom, INGRESS | {"spec": {"rules": rules}}]}
    assert public_host("service/default/web", objects) == ""
    host = public_host("service/shop/web", objects)
    assert pages_of(POD, 9090, host)[0] == Page("/", (("Host", "www.shop.example"),))


@pytest.mark.parametrize(
    ("routed", "name"), [({}, "admin"), ({"name": "http"}, "http"), ({"number": 9090}, "metrics")]
)
def test_the_load_generator_uses_the_port_and_the_paths_of_an_ingress(routed, name):
    names = {"metrics": 9090, "admin": 81, "http": 80}
    spec = {"ports": [{"name": n, "port": port, "protocol": "TCP"} for n, port in names.items()]}
    backend = {"service": {"name": "web", "port": routed}}
    paths = [{"path": path, "backend": backend} for path in ("/", "/api", "/v(1|2)/.*")]
    objects = {"ingresses": [INGRESS | {"spec": {"rules": [{"http": {"paths": paths}}]}}]}
    assert main_port("service/shop/web", spec, objects)["name"] == name
    pages = pages_of(POD, 9090, "", public_paths("service/shop/web", objects))
    assert [page.path for page in pages] == ["/", "/api", "/live"]


@pytest.mark.parametrize(
    ("statuses", "is_broken"),
    [
        ({"/": 200, "/healthz": 200}, False),
        ({"/": 404, "/healthz": 200}, False),
        ({"/": 502, "/healthz": 200}, True),
        ({"/": None, "/healthz": 200}, True),
        ({"/": 200, "/healthz": None}, False),
        ({"/": 404}, True),
        ({}, False),
    ],
)
def test_a_site_whose_pages_fail_before_any_fault_is_broken_even_if_its_probe_path_works(
    statuses, is_broken
):
    pages = [Page(path, (), frozenset({status})) for path, status in statuses.items() if status]
    unanswered = tuple(path for path, status in statuses.items() if status is None)
    assert Visit(tuple(pages), unanswered=unanswered).is_broken == is_broken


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
        answer = STATUS
        if isinstance(answer, bytes):
            self.wfile.write(b"HTTP/1.1 " + answer)
            time.sleep(600 if b"event-stream" in answer else 0)
        else:
            self.send_response(answer); self.end_headers()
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
    container = {"image": "python", "command": ["python", "-Suc", code], **container}
    container |= {"ports": [{"containerPort": 8080}]}
    container.setdefault("readinessProbe", {"tcpSocket": {"port": 8080}, "periodSeconds": 2})
    workload, front = app(
        name, replicas, container=container, pod={"terminationGracePeriodSeconds": 8}
    )
    front["spec"] |= {"ports": [{"port": 80, "targetPort": 8080}], **dict(service)}
    return [workload, front]


def site(name, status, **more):
    return real(name, SITE.replace("STATUS", status), **more)


def certificate():
    pair = create_authority("site", now_s=time.time(), entropy=urandom)
    return {"name": "PEM", "value": (pair.certificate_pem + pair.key_pem).decode()}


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
def test_a_site_counts_as_down_while_its_database_is_down_over_http_and_https(tmp_path):
    needs_database = "200 if database_answers() else 500"
    manifests = [
        *real("db", DATABASE),
        # The site is ready before it works, and its early errors must not be taken as normal.
        *site("web", f"500 if time.monotonic() < began + 25 else {needs_database}"),
        *site("secure", needs_database, env=[certificate()], service={"clusterIP": "None"}),
        *site("api", "502"),
    ]
    fault = {"fault": "pause", "targets": ["pod[app=db]"], "for_s": 20}
    code, output = chaos_run(tmp_path, manifests, fault)
    assert code == 1, output
    for expected in (
        "runs failed (reachable)",
        "web is down whenever db is",
        "secure is down whenever db is",
        "requests got status 500",
        "load: web got HTTP GET /\n",
        "load: secure got HTTPS GET /\n",
        "load: api got HTTP GET / (status 502 before any fault too)",
        "FAILED reachable of api before any fault",
        "load: db got only TCP connections, without requests",
    ):
        assert expected in output, output
    assert "api is" not in output
    assert output.count("FAILED reachable") == 1


@pytest.mark.system("nft")
@pytest.mark.parametrize(("failing_path", "counts"), [("/ready", False), ("/", True)])
def test_errors_from_a_stopping_pod_count_as_failures_except_on_its_readiness_path(
    failing_path, counts, tmp_path
):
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
    assert "FAILED start of web:80/health before" in output


def response(status, header, body=""):
    """Return the source of a response that ``SITE`` sends as it is."""
    return repr(f"{status} Any\r\n{header}\r\n\r\n{body}".encode())


def failures(tmp_path, manifests, *options):
    """Pause the database. Returns why requests failed, for each Service of which some did."""
    fault = {"fault": "pause", "targets": ["pod[app=db]"], "for_s": 12}
    code, output = chaos_run(tmp_path, manifests, fault, "--report=out", *options)
    assert code == 0, output
    text = re.sub(r"(<[^>]*>\s*)+", "|", (tmp_path / "out" / "report.html").read_text())
    found = {}
    for name, reason in re.findall(r"\|service/default/([^|]+)\|\d+\|\d+ ([^|]+)", text):
        found.setdefault(name, set()).add(reason)
    return found


CHUNKED = "Transfer-Encoding: chunked"
STREAM = response(200, f"{CHUNKED}\r\nContent-Type: text/event-stream", "2\r\nhi\r\n")


@pytest.mark.system("nft")
def test_a_site_is_down_if_its_body_is_cut_off_or_it_redirects_to_an_error(tmp_path):
    def either(healthy, broken):
        return f"{healthy} if database_answers() else {broken}"

    def redirect(location):
        return f"{response(302, f'Location: {location}')} if self.path == '/' else "

    chunks = (response(200, CHUNKED, body) for body in ("2\r\nhi\r\n0\r\n\r\n", "2\r\nhi\r\n"))
    lengths = (response(200, "Content-Length: 2", body) for body in ("hi", "h"))
    manifests = [
        *real("db", DATABASE),
        *site("chunked", either(*chunks)),
        *site("sized", either(*lengths)),
        *site("login", redirect("/login") + either(200, 500)),
        *site("away", redirect("http://login/login") + either(200, 500)),
        *site("missing", either(200, 404)),
        *site("stream", STREAM),
    ]
    assert failures(tmp_path, manifests) == {
        "db": {"timed out"},
        "chunked": {"got an incomplete response"},
        "sized": {"got an incomplete response"},
        "login": {"got status 500 for /login"},
    }


@pytest.mark.system("nft")
def test_the_probe_option_finds_the_scheme_and_host_header_that_each_site_needs(tmp_path):
    probe = {"httpGet": {"port": 8080, "httpHeaders": [PUBLIC_NAME]}, "periodSeconds": 2}
    is_public = "self.headers['Host'] == 'shop.example'"
    needs_database = "(200 if database_answers() else 500)"
    named = f"{needs_database} if {is_public} and self.path == '/cart' else 200"
    internal = f"200 if self.path == '/' else 404 if {is_public} else {needs_database}"
    manifests = [
        *real("db", DATABASE),
        *site("secure", needs_database, env=[certificate()]),
        *site("named", named, readinessProbe=probe),
        *site("internal", internal, readinessProbe=probe),
        *site("stream", STREAM),
    ]
    probes = (f"--probe={name}:80/cart" for name in ("secure", "named", "internal", "stream"))
    assert failures(tmp_path, manifests, *probes) == {
        "db": {"timed out"},
        "secure:80/cart": {"got status 500"},
        "named:80/cart": {"got status 500"},
        "internal:80/cart": {"got status 500"},
    }


# Kubernetes takes 5 minutes to remove a pod for this probe, so only the load sees it fail.
PATIENT_PROBE = {"httpGet": {"port": 8080, "path": "/ready"}, "failureThreshold": 30}


@pytest.mark.system("nft")
def test_a_static_site_is_down_only_if_every_pod_reports_that_it_is_not_ready(tmp_path):
    def static(name, is_affected):
        status = (
            f"503 if self.path == '/ready' and {is_affected} and not database_answers() else 200"
        )
        workload, front = site(name, status, replicas=2, readinessProbe=PATIENT_PROBE)
        workload["spec"] |= {"serviceName": name, "podManagementPolicy": "Parallel"}
        return [workload | {"kind": "StatefulSet"}, front]

    is_first = "os.environ['HOSTNAME'].endswith('-0')"
    manifests = [*real("db", DATABASE), *static("every", "True"), *static("first", is_first)]
    expected = {"db": {"timed out"}, "every": {"got status 503 for /ready"}}
    assert failures(tmp_path, manifests) == expected


@pytest.mark.system("nft")
def test_a_pod_that_is_briefly_not_ready_while_it_serves_is_no_outage(tmp_path):
    status = "503 if self.path == '/ready' and 20 < time.monotonic() - began < 28 else 200"
    manifests = site("web", status, readinessProbe=PATIENT_PROBE | {"periodSeconds": 2})
    fault = {"fault": "rollout-restart", "targets": ["deployment/default/web"], "at_s": 20}
    code, output = chaos_run(tmp_path, manifests, fault, "--max-outage=3s")
    assert code == 0, output


CRASHING = """
import http.server, os, threading
has_restarted = os.path.exists("/data/started")
open("/data/started", "w").close()
if has_restarted and CONDITION:
    open("/data/crashed", "w").close()
    threading.Timer(LIFE, os._exit, [1]).start()
http.server.HTTPServer(("", 8080), http.server.SimpleHTTPRequestHandler).serve_forever(600)
"""


@pytest.mark.system("nft")
@pytest.mark.parametrize(("condition", "code"), [("True", 1), ("not os.path.exists(CRASHED)", 0)])
def test_a_real_server_that_crashes_after_each_restart_has_not_recovered(condition, code, tmp_path):
    program = CRASHING.replace("CONDITION", condition).replace("LIFE", "45")
    mounts = [{"name": "data", "mountPath": "/data"}]
    manifests = real("web", program.replace("CRASHED", "'/data/crashed'"), volumeMounts=mounts)
    manifests[0]["spec"]["template"]["spec"]["volumes"] = [{"name": "data", "emptyDir": {}}]
    fault = {"fault": "container-exit", "targets": ["pod[app=web]"]}
    found, output = chaos_run(tmp_path, manifests, fault, "--recover=90s")
    assert (found, "recovery: violated" in output) == (code, code == 1), output


GRPC = """
import concurrent.futures, grpc, os, socket
def check(*_):
    try:
        with socket.create_connection(("db", 80), 1) as connection:
            return bytes([8, 1 if connection.recv(1) else 2])
    except OSError:
        return bytes([8, 2])
methods = {"Check": grpc.unary_unary_rpc_method_handler(check)}
health = grpc.method_handlers_generic_handler("grpc.health.v1.Health", methods)
server = grpc.server(concurrent.futures.ThreadPoolExecutor(), [health])
server.add_insecure_port("0.0.0.0:8080"); server.start(); server.wait_for_termination()
"""


@pytest.mark.system("nft")
def test_a_port_with_a_grpc_probe_is_down_while_its_health_check_fails(tmp_path):
    probe = {"grpc": {"port": 8080}, "periodSeconds": 5, "failureThreshold": 30}
    api = real("api", GRPC, command=[sys.executable, "-c", GRPC], readinessProbe=probe)
    found = failures(tmp_path, [*real("db", DATABASE), *api])
    assert found == {"db": {"timed out"}, "api": {"failed the gRPC health check"}}


@pytest.mark.system("nft")
@pytest.mark.parametrize(("is_hanging", "code"), [(False, 0), (True, 1)])
def test_a_slow_site_passes_its_limits_unless_it_hangs_after_a_fault(is_hanging, code, tmp_path):
    delay_s = f"99 if {is_hanging} and {LOST_FOR_GOOD} else 9"
    manifests = [*real("db", DATABASE), *site("web", f"time.sleep({delay_s}) or 200")]
    fault = {"fault": "pod-failure", "targets": ["pod[app=db]"], "for_s": 15}
    limits = ("--max-errors=0", "--rate=1", "--exclude=db", "--recover=40s")
    found, output = chaos_run(tmp_path, manifests, fault, *limits)
    assert (found, "FAILED recovery of web" in output) == (code, is_hanging), output


FLASK = """
import flask, redis
app, store = flask.Flask("shop"), redis.Redis("redis", socket_timeout=0.5, retry=None)
app.get("/")(lambda: str(store.incr("visits")))
app.run("0.0.0.0", 8080)
"""


@pytest.mark.system("nft", "redis-server")
def test_by_default_a_flask_site_is_reported_as_down_while_its_redis_is_down(tmp_path):
    container = {"image": "redis:7", "readinessProbe": {"tcpSocket": {"port": 6379}}}
    store, front = app("redis", container=container)
    front["spec"]["ports"] = [{"port": 6379}]
    web = real("web", FLASK, command=[sys.executable, "-c", FLASK])
    fault = {"fault": "pause", "targets": ["pod[app=redis]"], "for_s": 20}
    code, output = chaos_run(tmp_path, [store, front, *web], fault)
    assert code == 0, output
    assert "web is down whenever redis is" in output, output
    assert "requests got status 500" in output, output
    assert "it needs redis, which was down" in output, output


INSTALLER = response(302, "Location: /install")
LOST_FOR_GOOD = "(stopping if not database_answers() and stopping.append(1) else stopping)"


@pytest.mark.system("nft")
@pytest.mark.parametrize(
    ("status", "exit_code", "text"),
    [
        (f"404 if {LOST_FOR_GOOD} else 200", 1, "got status 404 for /"),
        (f"{INSTALLER} if {LOST_FOR_GOOD} and self.path == '/' else 200", 1, "from / to /install"),
        (f"{INSTALLER} if {LOST_FOR_GOOD} else 200", 1, "were redirected in a loop"),
        (f"500 if {LOST_FOR_GOOD} and int(time.monotonic()) % 16 < 2 else 200", 1, "status 500"),
        ("200 if database_answers() else 404", 0, "web answered differently under the faults"),
        (INSTALLER, 1, "FAILED reachable of web before any fault"),
        (response(301, "Location: https://web/"), 0, "web: no request failed"),
    ],
    ids=["missing", "installer", "loop", "pool", "passing", "always a loop", "to TLS"],
)
def test_a_site_has_recovered_only_if_its_page_works_again(status, exit_code, text, tmp_path):
    fault = {"fault": "pod-failure", "targets": ["pod[app=db]"], "for_s": 8}
    manifests = [*real("db", DATABASE), *site("web", status)]
    code, output = chaos_run(tmp_path, manifests, fault, "--recover=40s")
    has_not_recovered = exit_code == 1 and status != INSTALLER
    assert (code, "FAILED recovery of web" in output) == (exit_code, has_not_recovered), output
    assert text in output, output
