"""HTTP through the API server to what listens in pods, behind services and on nodes."""

import base64
import http.client
import json
import ssl
from contextlib import closing
from pathlib import Path
from urllib.parse import urlsplit

import anyio
import pytest
import websocket

from tests.kubectl.conftest import Kubectl
from tests.support.polling import until

pytestmark = pytest.mark.system("kubectl")

MIRROR = """
import gzip, http.server, os

class Mirror(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        said = self.rfile.read(int(self.headers.get("content-length") or 0)).decode()
        text = f"{self.command} {self.path} {said}\\\\n{self.headers}".encode()
        if self.path.startswith("/page"):
            return self.page(b'<a href="/x">' + bytes(int(self.path[6:])))
        self.send_response(302 if self.path == "/door" else 299)
        self.send_header("Location", "/elsewhere")
        self.send_header("Set-Cookie", "a=1")
        self.send_header("Set-Cookie", "b=2")
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(text)

    def page(self, html):
        self.send_response(200)
        self.send_header("Content-Type", "text/html; charset=utf-8")
        if self.headers["Accept-Encoding"] == "gzip":
            self.send_header("Content-Encoding", "gzip")
            html = gzip.compress(html)
        self.send_header("Content-Length", str(len(html)))
        self.end_headers()
        self.wfile.write(html)

    do_POST = do_PATCH = do_HEAD = do_GET

http.server.HTTPServer((os.environ["POD_IP"], 8080), Mirror).serve_forever()
""".replace("\\\\", "\\")
POD = {
    "apiVersion": "v1",
    "kind": "Pod",
    "metadata": {"name": "mirror", "labels": {"app": "mirror"}},
    "spec": {
        "terminationGracePeriodSeconds": 0,
        "containers": [
            {
                "name": "main",
                "image": "any",
                "command": ["python", "-c", MIRROR],
                "ports": [{"containerPort": 8080}],
                "readinessProbe": {"tcpSocket": {"port": 8080}, "periodSeconds": 1},
            }
        ],
    },
}
SERVICE = {
    "apiVersion": "v1",
    "kind": "Service",
    "metadata": {"name": "mirror"},
    "spec": {
        "selector": {"app": "mirror"},
        "ports": [{"name": "web", "port": 9090, "targetPort": 8080}],
    },
}


class Api:
    """HTTP as the kubeconfig's user."""

    def __init__(self, kubectl: Kubectl, directory: Path) -> None:
        config = json.loads(kubectl("config", "view", "--raw", "-o", "json"))
        user, cluster = config["users"][0]["user"], config["clusters"][0]["cluster"]
        pair = directory / "pair.pem"
        names = ("client-certificate-data", "client-key-data")
        pair.write_bytes(b"\n".join(base64.b64decode(user[name]) for name in names))
        authority = base64.b64decode(cluster["certificate-authority-data"]).decode()
        self._context = ssl.create_default_context(cadata=authority)
        self._context.load_cert_chain(pair)
        self._server = urlsplit(cluster["server"]).netloc

    def ask(
        self, method: str, path: str, body: str = "", **headers: str
    ) -> tuple[int, list[tuple[str, str]], str]:
        """Return status, headers and body."""
        connection = http.client.HTTPSConnection(self._server, context=self._context, timeout=100)
        try:
            connection.request(method, path, body or None, headers)
            answer = connection.getresponse()
            return answer.status, answer.getheaders(), answer.read().decode()
        finally:
            connection.close()

    def socket(self, path: str, *protocols: str) -> websocket.WebSocket:
        """Open a WebSocket."""
        return websocket.create_connection(
            f"wss://{self._server}{path}",
            timeout=100,
            sslopt={"context": self._context},
            subprotocols=protocols,
            http_no_proxy=["*"],
        )


ECHO = """
import os
from aiohttp import web

async def echo(request):
    socket = web.WebSocketResponse(protocols=["chat"])
    await socket.prepare(request)
    await socket.send_str(request.headers["sec-websocket-protocol"])
    async for message in socket:
        if message.data == "bye":
            await socket.close(code=4000, message=b"enough")
        else:
            await socket.ping()
            await (socket.send_str if message.type == 1 else socket.send_bytes)(message.data * 2)
    print("closed", socket.close_code, flush=True)
    return socket

(app := web.Application()).router.add_get("/", echo)
web.run_app(app, host=os.environ["POD_IP"], port=8080)
"""


def test_a_websocket_goes_to_a_pod_without_the_token(kubectl: Kubectl, tmp_path: Path) -> None:
    pod = json.dumps(POD).replace(json.dumps(MIRROR), json.dumps(ECHO))
    kubectl.prepare(pod)
    kubectl("wait", "--for=condition=Ready", "pod/mirror", "--timeout=120s")
    api, path = Api(kubectl, tmp_path), f"/api/v1/namespaces/{kubectl.namespace}/pods/mirror/proxy"
    with closing(api.socket(path, "base64url.bearer.authorization.k8s.io.eA", "chat")) as socket:
        assert (socket.getsubprotocol(), socket.recv()) == ("chat", "chat")
        socket.send("é")
        socket.send_binary(bytes(300_000))
        assert (socket.recv(), socket.recv()) == ("éé", bytes(600_000))
        socket.send("bye")
        assert socket.recv_data() == (websocket.ABNF.OPCODE_CLOSE, (4000).to_bytes(2) + b"enough")
        socket.shutdown()
    api.socket(path, "chat").close(4001)
    anyio.run(until, lambda: "closed 4001" in kubectl("logs", "mirror"))
    with pytest.raises(websocket.WebSocketBadStatusException, match="404"):
        api.socket(f"{path}/none", "chat")


def test_http_goes_to_pods_services_and_nodes(kubectl: Kubectl, tmp_path: Path) -> None:
    kubectl.prepare(json.dumps(POD) + "\n---\n" + json.dumps(SERVICE))
    kubectl("wait", "--for=condition=Ready", "pod/mirror", "--timeout=120s")
    api, here = Api(kubectl, tmp_path), f"/api/v1/namespaces/{kubectl.namespace}"

    pod = f"{here}/pods/mirror/proxy"
    status, headers, text = api.ask(
        "POST", f"{pod}/a/b%20c/?dryRun=x&q=1", "hello", Accept="image/png", Authorization="Basic x"
    )
    assert (status, text.splitlines()[0]) == (299, "POST /a/b%20c/?dryRun=x&q=1 hello")
    assert [value for name, value in headers if name.lower() == "set-cookie"] == ["a=1", "b=2"]
    asked = text.lower()
    assert "accept: image/png" in asked
    assert "authorization" not in asked
    # Links and redirects lead back through the same door.
    status, headers, _ = api.ask("GET", pod)
    assert (status, dict(headers)["location"]) == (301, f"{pod}/")
    status, headers, _ = api.ask("GET", f"{pod}/door")
    assert (status, dict(headers)["Location".lower()]) == (302, f"{pod}/elsewhere")
    for encoding in ("identity", "gzip"):
        page = api.ask("GET", f"{pod}/page/0", **{"Accept-Encoding": encoding})[2]
        assert page == f'<a href="{pod}/x">'
    assert api.ask("GET", f"{pod}/page/5000000")[2] == '<a href="/x">' + "\0" * 5_000_000
    assert api.ask("HEAD", f"{pod}/")[::2] == (299, "")

    for name in ("mirror:web", "mirror:9090", "http:mirror:web"):
        assert api.ask("GET", f"{here}/services/{name}/proxy/x")[2].startswith("GET /x ")
    assert 'no service port 1 found for service \\"mirror\\"' in kubectl.fails(
        "get", "--raw", f"{here}/services/mirror:1/proxy/"
    ).replace('"', '\\"')
    assert "connect: connection refused" in api.ask("GET", f"{here}/pods/mirror:1/proxy/")[2]
    assert api.ask("GET", f"{here}/pods/a:b:c/proxy/")[0] == 400

    node = kubectl("get", "pod", "mirror", "-o", "jsonpath={.spec.nodeName}")
    assert kubectl("get", "--raw", f"/api/v1/nodes/{node}/proxy/healthz") == "ok"
    told = json.loads(kubectl("get", "--raw", f"/api/v1/nodes/{node}/proxy/pods"))
    assert (told["kind"], {each["spec"]["nodeName"] for each in told["items"]}) == (
        "PodList",
        {node},
    )
    assert "mirror" in [each["metadata"]["name"] for each in told["items"]]
    assert "kubelet_" in kubectl("get", "--raw", f"/api/v1/nodes/{node}:10250/proxy/metrics")
