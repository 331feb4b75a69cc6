"""An operator that copies each Widget's spec into a ConfigMap, and serves its own webhooks.

It uses in-cluster configuration only. $BUG selects a defect. With $REPAIRS it also reconciles
when its ConfigMaps change.
"""

import base64
import json
import os
import ssl
import sys
import threading
from contextlib import suppress
from http.client import HTTPException, HTTPSConnection
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from typing import Any

ACCOUNT = Path("/var/run/secrets/kubernetes.io/serviceaccount")
CERTIFICATES = Path("/etc/widgets/tls")
BUG = os.environ.get("BUG", "")
NAMESPACE = (ACCOUNT / "namespace").read_text()
MAPS = f"/api/v1/namespaces/{NAMESPACE}/configmaps"
SIZES: dict[str, int] = {}
TRUST = ssl.create_default_context(cafile=ACCOUNT / "ca.crt")


class Rejected(Exception):
    pass


def request(method: str, path: str, body: Any = None, kind: str = "json") -> Any:
    host = os.environ["KUBERNETES_SERVICE_HOST"]
    port = int(os.environ["KUBERNETES_SERVICE_PORT"])
    token = (ACCOUNT / "token").read_text()
    headers = {"Authorization": f"Bearer {token}", "Content-Type": f"application/{kind}"}
    connection = HTTPSConnection(host, port, context=TRUST)
    try:
        connection.request(method, path, body and json.dumps(body), headers)
        response = connection.getresponse()
        if response.status >= 400:
            raise Rejected(response.status)
        return json.load(response)
    finally:
        connection.close()


class Webhooks(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        review = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        review_request = review.pop("request")
        response = (
            convert(review_request)
            if self.path.startswith("/convert")
            else admit(review_request["object"])
        )
        body = json.dumps(
            {**review, "response": {"uid": review_request["uid"], **response}}
        ).encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


def admit(widget: Any) -> Any:
    if widget["spec"]["size"] == 4:
        return {"allowed": False, "status": {"message": "four is unlucky"}}
    patch = [{"op": "add", "path": "/metadata/labels", "value": {"admitted": "yes"}}]
    encoded = base64.b64encode(json.dumps(patch).encode()).decode()
    return {"allowed": True, "patchType": "JSONPatch", "patch": encoded}


def convert(review_request: Any) -> Any:
    version = review_request["desiredAPIVersion"]
    old, new = ("count", "size") if version.endswith("v1") else ("size", "count")
    objects = [
        {**obj, "apiVersion": version, "spec": {new: obj["spec"][old]}}
        for obj in review_request["objects"]
    ]
    return {"result": {"status": "Success"}, "convertedObjects": objects}


def reconcile(widget: Any) -> None:
    name = widget["metadata"]["name"]
    spec = widget["spec"]
    owner = {"apiVersion": "example.com/v1", "kind": "Widget", "name": name}
    metadata = {
        "name": name,
        "labels": {"colour": spec.get("colour", "none")},
        "ownerReferences": [{**owner, "uid": widget["metadata"]["uid"]}],
    }
    data = {key: str(value) for key, value in spec.items()}
    if BUG == "skips-colour" and SIZES.get(name) == spec["size"]:
        return
    if BUG == "asks-database" and SIZES.get(name) == spec["size"]:
        HTTPSConnection("database").connect()
    SIZES[name] = spec["size"]
    if "GREETING" in os.environ:
        data["pod"] = f"{os.environ['GREETING']} {sys.argv[1:]} {Path('/widgets.conf').read_text()}"
    config_map = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": data}
    if BUG == "adopts-late":
        with suppress(Rejected):
            request("POST", MAPS, {"metadata": {"name": name}})
        request("GET", f"/apis/example.com/v1/namespaces/{NAMESPACE}/widgets/{name}")
    # With a manager for each version, no field is ever removed.
    manager = widget["metadata"]["resourceVersion"] if BUG == "keeps-fields" else "widgets"
    request(
        "PATCH", f"{MAPS}/{name}?fieldManager=m{manager}&force=true", config_map, "apply-patch+yaml"
    )


def main() -> None:
    if CERTIFICATES.exists() and BUG != "no-webhooks":
        server = HTTPServer(("127.0.0.1", 9443), Webhooks)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(CERTIFICATES / "tls.crt", CERTIFICATES / "tls.key")
        server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, daemon=True).start()
    done = set()
    seen = set()
    while not threading.Event().wait(float(os.environ.get("PERIOD_S", "1.5"))):
        try:
            if "REPAIRS" in os.environ:
                versions = {
                    each["metadata"]["resourceVersion"] for each in request("GET", MAPS)["items"]
                }
                if versions != seen:
                    seen = versions
                    done.clear()
            widgets = request("GET", f"/apis/example.com/v1/namespaces/{NAMESPACE}/widgets")
            for widget in widgets["items"]:
                metadata = widget["metadata"]
                if not done & {metadata["resourceVersion"], metadata["uid"]}:
                    reconcile(widget)
                    done.add(metadata["uid" if BUG == "creates-only" else "resourceVersion"])
        except (Rejected, OSError, HTTPException) as error:
            if BUG == "gives-up" and error.args == (422,):
                done.add(metadata["uid"])
                with suppress(Rejected):
                    request("DELETE", f"{MAPS}/{metadata['name']}")


if __name__ == "__main__":
    main()
