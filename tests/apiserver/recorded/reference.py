"""The reference for this API server: the kube-apiserver that ``make conformance`` builds."""

import json
import ssl
import tempfile
from contextlib import asynccontextmanager
from pathlib import Path

import httpx

from tests.apiserver.recorded.asking import HEADERS
from tests.client.real_apiserver import real_apiserver
from tests.conformance.suite import PROGRAMS

APISERVER = PROGRAMS / "kube-apiserver"
_FLAGS = (
    "--allow-privileged",
    "--authorization-mode=Node",  # In addition to RBAC.
    "--enable-admission-plugins=NodeRestriction",
    "--service-cluster-ip-range=10.96.0.0/16",
)


@asynccontextmanager
async def reference_client():
    """Start a new kube-apiserver without controllers, and yield an administrator's client."""
    with (
        tempfile.TemporaryDirectory() as directory,
        real_apiserver(Path(directory), *_FLAGS, program=str(APISERVER)) as kubeconfig,
    ):
        async with httpx.AsyncClient(
            base_url=json.loads(kubeconfig.read_text())["clusters"][0]["cluster"]["server"],
            verify=ssl.create_default_context(cafile=kubeconfig.with_name("apiserver.crt")),
            headers=HEADERS | {"authorization": "Bearer admin"},
            timeout=60,
            trust_env=False,
        ) as client:
            yield client
