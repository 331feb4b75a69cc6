"""Small polling operators that need only the standard library, and their Deployment."""

from pathlib import Path
from textwrap import dedent
from typing import Any

from kube_actors.operators import Program

PRELUDE = """
import json, os, ssl, time, urllib.request

ACCOUNT = "/var/run/secrets/kubernetes.io/serviceaccount/"
SERVER = "https://{KUBERNETES_SERVICE_HOST}:{KUBERNETES_SERVICE_PORT}".format(**os.environ)
MAPS = "/api/v1/namespaces/default/configmaps"
HEADERS = {"Authorization": "Bearer " + open(ACCOUNT + "token").read()}
TLS = ssl.create_default_context(cafile=ACCOUNT + "ca.crt")


def api(path, body=None):
    headers = {**HEADERS, "Content-Type": "application/json"}
    request = urllib.request.Request(SERVER + path, body and json.dumps(body).encode(), headers)
    return json.load(urllib.request.urlopen(request, context=TLS))


def polls():
    while True:
        yield {item["metadata"]["name"] for item in api(MAPS)["items"]} - {"kube-root-ca.crt"}
        time.sleep(1)
"""
ORDER = "{apiVersion: v1, kind: ConfigMap, metadata: {name: order}}"
QUICK: dict[str, Any] = {"settle_s": 5, "schedules": 1, "without": ("idempotent", "no-leak")}


def script(folder: Path, text: str, **options: Any) -> Program:
    (folder / "main.py").write_text(PRELUDE + dedent(text))
    program = Program(folder / "main.py", **options)
    program.linger_s = 3.0
    return program


def manifests(*containers: dict[str, Any], **spec: Any) -> list[dict[str, Any]]:
    spec["containers"] = [{"name": "main", "image": "shop", **fields} for fields in containers]
    template = {"metadata": {"labels": {"app": "shop"}}, "spec": spec}
    group = "rbac.authorization.k8s.io"
    return [
        {
            "apiVersion": "apps/v1",
            "kind": "Deployment",
            "metadata": {"name": "shop"},
            "spec": {"selector": {"matchLabels": {"app": "shop"}}, "template": template},
        },
        {
            "apiVersion": f"{group}/v1",
            "kind": "ClusterRoleBinding",
            "metadata": {"name": "shop"},
            "roleRef": {"apiGroup": group, "kind": "ClusterRole", "name": "cluster-admin"},
            "subjects": [{"kind": "ServiceAccount", "name": "default", "namespace": "default"}],
        },
    ]
