"""An operator and its pytest suite in one file, with only the standard library and PyYAML.

The operator copies the `size` of each labelled ConfigMap into a Secret's annotation. $FLAW chooses
what is wrong with the operator or with its tests, and $APART runs it as a process or a pod.
"""

import base64
import json
import os
import ssl
import subprocess
import sys
import tempfile
import threading
import time
from contextlib import nullcontext, suppress
from http.client import HTTPException, HTTPSConnection
from pathlib import Path
from urllib.error import HTTPError
from urllib.request import Request, urlopen

FLAW, APART = os.environ.get("FLAW", ""), os.environ.get("APART", "")
BROKEN = OSError, HTTPException, ValueError
"""What a failed request or a cut watch raises."""
ACCOUNT = Path("/var/run/secrets/kubernetes.io/serviceaccount")


def _connect():
    """Return the API server's address, the TLS context and the headers, in a pod or outside."""
    if host := os.environ.get("KUBERNETES_SERVICE_HOST"):
        headers = {"Authorization": f"Bearer {(ACCOUNT / 'token').read_text()}"}
        address = f"{host}:{os.environ['KUBERNETES_SERVICE_PORT']}"
        return address, ssl.create_default_context(cafile=ACCOUNT / "ca.crt"), headers
    import yaml

    if not (config := yaml.safe_load(Path(os.environ["KUBECONFIG"]).read_text())):
        return "", None, {}
    cluster, user = config["clusters"][0]["cluster"], config["users"][0]["user"]
    authority = base64.b64decode(cluster["certificate-authority-data"]).decode()
    context = ssl.create_default_context(cadata=authority)
    with tempfile.NamedTemporaryFile(buffering=0) as file:
        for name in ("certificate", "key"):
            file.write(base64.b64decode(user[f"client-{name}-data"]))
        context.load_cert_chain(file.name)
    return cluster["server"].removeprefix("https://"), context, {}


ADDRESS, TLS, HEADERS = _connect()


def send(method, path, body=None, timeout=None):
    group = "apis/rbac.authorization.k8s.io/v1" if path == "rolebindings" else "api/v1"
    url = f"https://{ADDRESS}/{group}/namespaces/default/{path}"
    kind = "merge-patch+json" if method == "PATCH" else "json"
    data = json.dumps(body).encode() if body else None
    request = Request(url, data, HEADERS | {"Content-Type": f"application/{kind}"}, method=method)
    return urlopen(request, timeout=timeout, context=TLS)


def api(method, path, body=None, timeout=None):
    try:
        with send(method, path, body, timeout) as response:
            return json.load(response)
    except HTTPError as error:
        if error.code not in (404, 409):
            raise
    return None


def write_in_a_loop(path):
    connection = HTTPSConnection(ADDRESS, context=TLS)
    headers = {"Content-Type": "application/merge-patch+json"}
    for number in range(110):
        body = json.dumps({"data": {"checked": str(number)}})
        connection.request("PATCH", f"/api/v1/namespaces/default/{path}", body, headers)
        connection.getresponse().read()


def reconcile(order):
    metadata = order["metadata"]
    path = f"configmaps/{metadata['name']}"
    if "deletionTimestamp" in metadata:
        if api("DELETE", f"secrets/{metadata['name']}") or FLAW != "stuck-finalizer":
            api("PATCH", path, {"metadata": {"finalizers": None}})
        return
    if metadata.get("finalizers"):
        return
    if FLAW == "hot-loop" and "checked" not in order["data"]:
        write_in_a_loop(path)
    event = {"metadata": {"generateName": "e"}, "involvedObject": {"namespace": "default"}}
    api("POST", "events", event)
    name = "generateName" if FLAW == "not-idempotent" else "name"
    secret = {"metadata": {name: metadata["name"], "annotations": order["data"]}}
    with suppress(HTTPError) if FLAW == "drops-error" else nullcontext():
        api("POST", "secrets", secret)
    api("PATCH", path, {"metadata": {"finalizers": ["example.com/secret"]}})


def operate():
    while True:
        with suppress(*BROKEN), send("GET", "configmaps?labelSelector=order&watch=1") as events:
            for event in map(json.loads, events):
                if event["type"] in ("ADDED", "MODIFIED"):
                    reconcile(event["object"])
        time.sleep(100 if FLAW == "slow-retry" else 0.5)


def deploy():
    role = {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "cluster-admin"}
    subjects = [{"kind": "ServiceAccount", "name": "default", "namespace": "default"}]
    api("POST", "rolebindings", {"metadata": {"name": "a"}, "roleRef": role, "subjects": subjects})
    command = ["python3", "-c", Path(__file__).read_text()]
    variables = [{"name": "FLAW", "value": FLAW}]
    container = {"name": "operator", "image": "python", "command": command, "env": variables}
    api("POST", "pods", {"metadata": {"name": "operator"}, "spec": {"containers": [container]}})


class TestOrder:
    def setup_method(self):
        self.process = None
        if APART == "pod":
            deploy()
        elif APART:
            self.process = subprocess.Popen([sys.executable, __file__])
        else:
            threading.Thread(target=operate, daemon=True).start()
        time.sleep(1)
        order = {"metadata": {"name": "a", "labels": {"order": ""}}, "data": {"size": "1"}}
        with suppress(HTTPError):  # As in a test whose assertion does not quote the error.
            api("POST", "configmaps", order)

    def teardown_method(self):
        if self.process:
            self.process.kill()
            self.process.wait()

    def wait_for_secrets(self):
        # An operator in a process of its own gets its time even if the test's client gives up.
        timeout = 5 if self.process else None
        for _ in range(10):
            time.sleep(1)
            with suppress(HTTPError):
                if secrets := api("GET", "secrets", timeout=timeout)["items"]:
                    return secrets
        return []

    def test_secret(self):
        assert self.wait_for_secrets()
        time.sleep(30 if APART == "pod" else 3)
        assert len(self.wait_for_secrets()) == 1

    def test_events(self):
        assert self.wait_for_secrets()
        time.sleep(3)
        assert len(api("GET", "events?fieldSelector=reason=")["items"]) == 1

    def test_deletion(self):
        assert self.wait_for_secrets()
        api("DELETE", "configmaps/a")
        time.sleep(3)

    def test_broken(self):
        assert self.wait_for_secrets() == "<b>never</b>"

    def test_skipped(self):
        import pytest

        pytest.skip()

    def test_alternates(self):
        with Path("runs").open("a") as runs:
            runs.write("x")
        assert self.wait_for_secrets()
        assert len(Path("runs").read_text()) % 2


class TestInOrder:
    """The second test needs the first."""

    def test_step_creates(self):
        threading.Thread(target=operate, daemon=True).start()
        api(
            "POST",
            "configmaps",
            {"metadata": {"name": "b", "labels": {"order": ""}}, "data": {"a": ""}},
        )

    def test_step_waits(self):
        time.sleep(5)
        assert api("GET", "secrets/b")


if __name__ == "__main__":
    operate()
