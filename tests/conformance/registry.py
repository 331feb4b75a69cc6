"""A registry on loopback, from which the nodes pull the suite's images."""

import hashlib
import json
import platform
import socket
import subprocess
from contextlib import contextmanager
from urllib.request import ProxyHandler, Request, build_opener

from tests.conformance.images import IMAGES
from tests.support.polling import pause

_HOST, _PORT = "127.0.0.1", 26500
ADDRESS = f"{_HOST}:{_PORT}"
_OCI = "application/vnd.oci.image"
_ARCHITECTURES = {"x86_64": "amd64", "aarch64": "arm64"}
_PATH = "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"


@contextmanager
def running_registry(directory):
    """Run Distribution at ``ADDRESS``, with its files in ``directory``."""
    settings = {
        "version": "0.1",
        "storage": {"filesystem": {"rootdirectory": str(directory / "registry")}},
        "http": {"addr": ADDRESS},
        "log": {"level": "error", "accesslog": {"disabled": True}},
    }
    (file := directory / "registry.json").write_text(json.dumps(settings))
    with subprocess.Popen(["docker-registry", "serve", file]) as process:
        try:
            while not _is_listening():
                if process.poll() is not None:
                    raise SystemExit("the registry did not start")
                pause()
            yield
        finally:
            process.terminate()


def _is_listening():
    with socket.socket() as probe:
        return probe.connect_ex((_HOST, _PORT)) == 0


def _send(method, url, body=b"", content_type="application/octet-stream"):
    request = Request(url, body, {"Content-Type": content_type}, method=method)
    with build_opener(ProxyHandler({})).open(request) as response:
        return response.headers


def _upload(repository, blob, media_type):
    """Upload a blob, and return its descriptor."""
    digest = f"sha256:{hashlib.sha256(blob).hexdigest()}"
    location = _send("POST", f"http://{ADDRESS}/v2/{repository}/blobs/uploads/")["Location"]
    _send("PUT", f"{location}&digest={digest}", blob)
    return {"mediaType": media_type, "digest": digest, "size": len(blob)}


def push_images(references, layers):
    """Push a substitute for each of the suite's image ``references`` that has one.

    ``layers`` is the directory that ``build_layers`` has filled.
    """
    uploaded = {}
    for reference in references:
        path, _, tag = reference.rpartition(":")
        name = path.removeprefix(f"{ADDRESS}/")
        if (image := IMAGES.get(name)) is None:
            continue
        for each in image.layers:
            if each in uploaded:
                origin, descriptor = uploaded[each]
                mount = f"mount={descriptor['digest']}&from={origin}"
                _send("POST", f"http://{ADDRESS}/v2/{name}/blobs/uploads/?{mount}")
            else:
                blob = (layers / f"{each}.tar").read_bytes()
                uploaded[each] = name, _upload(name, blob, f"{_OCI}.layer.v1.tar")
        descriptors = [uploaded[each][1] for each in image.layers]
        config = {
            "architecture": _ARCHITECTURES[platform.machine()],
            "os": "linux",
            # The label gives each tag its own image ID, which tests of updates expect to change.
            "config": {**image.config, "Env": [_PATH], "Labels": {"version": tag}},
            "rootfs": {"type": "layers", "diff_ids": [each["digest"] for each in descriptors]},
        }
        manifest = {
            "schemaVersion": 2,
            "mediaType": f"{_OCI}.manifest.v1+json",
            "config": _upload(name, json.dumps(config).encode(), f"{_OCI}.config.v1+json"),
            "layers": descriptors,
        }
        url = f"http://{ADDRESS}/v2/{name}/manifests/{tag}"
        _send("PUT", url, json.dumps(manifest).encode(), manifest["mediaType"])
