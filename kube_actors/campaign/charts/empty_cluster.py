"""A stub API server on the loopback interface, which Helm queries while it renders a chart."""

import json
import threading
from base64 import b64encode
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

from kube_actors.api import BUILTIN, Object

Resource = tuple[str, str, str]
"""The API version, kind and plural of a resource."""


def discovery(resources: Sequence[Resource], version: str) -> dict[str, Any]:
    """Return the discovery documents by URL path, for a Kubernetes ``version`` such as 1.37.0."""
    major, minor, _ = version.split(".")
    groups: dict[str, list[dict[str, str]]] = {}
    documents: dict[str, Any] = {
        "/version": {"major": major, "minor": minor, "gitVersion": f"v{version}"},
        "/api": {"kind": "APIVersions", "versions": ["v1"]},
    }
    for api_version, kind, plural in resources:
        group, _, name = api_version.rpartition("/")
        if (path := f"/apis/{api_version}" if group else f"/api/{name}") not in documents:
            listing = {"kind": "APIResourceList", "groupVersion": api_version, "resources": []}
            documents[path] = listing
            groups.setdefault(group, []).append({"groupVersion": api_version, "version": name})
        # The scope decides only the path of a request.
        resource = {"name": plural, "kind": kind, "namespaced": True, "verbs": ["get", "list"]}
        documents[path]["resources"].append(resource)
    listed = [
        {"name": group, "versions": versions, "preferredVersion": versions[0]}
        for group, versions in groups.items()
        if group
    ]
    return documents | {"/apis": {"kind": "APIGroupList", "apiVersion": "v1", "groups": listed}}


def contents(
    resources: Sequence[Resource], objects: Sequence[Object], namespace: str
) -> dict[str, Any]:
    """Return the stub API server's responses by URL path: objects, lists and default namespaces.

    ``namespace`` is the default for objects that have no namespace.
    """
    plurals = {(version, kind): plural for version, kind, plural in resources}
    unscoped = {(kind.api_version, kind.kind) for kind in BUILTIN.all() if not kind.namespaced}
    names = dict.fromkeys(("default", "kube-system", "kube-public", namespace))
    first = [{"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": n}} for n in names]
    documents: dict[str, Any] = {}
    for obj in (*first, *objects):
        version, kind = key = str(obj.get("apiVersion")), str(obj.get("kind"))
        metadata = {"uid": "00000000-0000-0000-0000-000000000000", **(obj.get("metadata") or {})}
        if key not in plurals or "name" not in metadata:
            continue
        stored = {**obj, "metadata": metadata}
        if isinstance(texts := stored.pop("stringData", None), dict):
            encoded = {name: b64encode(str(text).encode()).decode() for name, text in texts.items()}
            stored["data"] = (stored.get("data") or {}) | encoded
        root = f"/apis/{version}" if "/" in version else f"/api/{version}"
        folders = [f"{root}/{plurals[key]}"]
        if key not in unscoped:
            metadata["namespace"] = metadata.get("namespace") or namespace
            folders.append(f"{root}/namespaces/{metadata['namespace']}/{plurals[key]}")
        documents[f"{folders[-1]}/{metadata['name']}"] = stored
        for folder in folders:
            listing = {"apiVersion": version, "kind": f"{kind}List", "items": []}
            documents.setdefault(folder, listing)["items"].append(stored)
    return documents


@contextmanager
def serving(documents: dict[str, Any]) -> Iterator[str]:
    """Serve JSON ``documents`` by URL path on loopback, and 404 otherwise. Yields the base URL."""
    missing = {"kind": "Status", "apiVersion": "v1", "status": "Failure", "reason": "NotFound"}

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            found = documents.get(self.path.partition("?")[0])
            self.send_response(200 if found else 404)
            self.send_header("Content-Type", "application/json")
            self.end_headers()
            self.wfile.write(json.dumps(found or missing | {"code": 404}).encode())

        def log_message(self, format: str, *args: Any) -> None:
            pass

    class Server(ThreadingHTTPServer):
        daemon_threads = False  # Join the threads, or this process could not fork runs.
        request_queue_size = 128

    with Server(("127.0.0.1", 0), Handler) as server:
        thread = threading.Thread(target=server.serve_forever, args=(0.05,))
        thread.start()
        try:
            yield f"http://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()
            thread.join()
