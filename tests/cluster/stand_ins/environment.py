"""Starts a control plane from two programs, with the flags and the order that envtest uses."""

import os
import subprocess
import time
from contextlib import asynccontextmanager
from pathlib import Path

import anyio
import httpx

from kube_actors.apiserver.auth import (
    create_authority,
    create_key,
    encode_key,
    issue_client,
    issue_server,
)
from kube_actors.apiserver.auth.pki import client_context
from tests.support.polling import NotYet, eventually
from tests.support.ports import free_ports


class Environment:
    """One envtest environment: its certificates, its ports, and its two programs."""

    def __init__(self, directory: Path, etcd: str, apiserver: str):
        self.directory, self._etcd, self._apiserver = directory, etcd, apiserver
        self.etcd_port, self._peer_port, self.port = free_ports(3)
        self._sources = {"now_s": time.time() - 60, "entropy": os.urandom}
        self._server_authority = create_authority("envtest-server", **self._sources)
        self._client_authority = create_authority("envtest-clients", **self._sources)
        server = issue_server(self._server_authority, "api", ["127.0.0.1"], **self._sources)
        directory.mkdir()
        (directory / "apiserver.crt").write_bytes(server.certificate_pem)
        (directory / "apiserver.key").write_bytes(server.key_pem)
        (directory / "clients.crt").write_bytes(self._client_authority.certificate_pem)
        (directory / "sa.key").write_bytes(encode_key(create_key(os.urandom)))

    def flags(self):
        return [
            *("--allow-privileged=true", "--authorization-mode=RBAC", "--bind-address=127.0.0.1"),
            f"--cert-dir={self.directory}",
            f"--client-ca-file={self.directory}/clients.crt",
            "--disable-admission-plugins=ServiceAccount",
            f"--etcd-servers=http://127.0.0.1:{self.etcd_port}",
            f"--secure-port={self.port}",
            f"--service-account-issuer=https://127.0.0.1:{self.port}/",
            f"--service-account-key-file={self.directory}/sa.key",
            f"--service-account-signing-key-file={self.directory}/sa.key",
            "--service-cluster-ip-range=10.0.0.0/24",
        ]

    def client(self, user="admin", groups=("system:masters",), trusted_by=None, http2=False):
        """Return a client with a certificate of this environment, or of ``trusted_by``."""
        authority = (trusted_by or self)._client_authority
        pair = issue_client(authority, user, groups, **self._sources) if user else None
        tls = client_context(self._server_authority.certificate_pem, pair)
        url = f"https://127.0.0.1:{self.port}"
        return httpx.AsyncClient(base_url=url, verify=tls, trust_env=False, timeout=60, http2=http2)

    @asynccontextmanager
    async def etcd(self):
        url = f"http://127.0.0.1:{self.etcd_port}"
        flags = [f"--listen-client-urls={url}", f"--advertise-client-urls={url}"]
        flags += [f"--listen-peer-urls=http://127.0.0.1:{self._peer_port}"]
        async with (
            httpx.AsyncClient(base_url=url, trust_env=False) as client,
            _running([self._etcd, *flags, f"--data-dir={self.directory}/etcd"], client, "/health"),
        ):
            yield

    @asynccontextmanager
    async def apiserver(self, *more_flags):
        """Run the API server, and yield its process."""
        command = [self._apiserver, *self.flags(), *more_flags]
        async with self.client(None) as client, _running(command, client, "/healthz") as process:
            yield process

    @asynccontextmanager
    async def running(self, *more_flags):
        """Run both programs, and yield the administrator's client."""
        async with self.etcd(), self.apiserver(*more_flags), self.client() as client:
            yield client


@asynccontextmanager
async def _running(command, client, health_path):
    async def check_health():
        assert process.returncode is None, f"{command[0]} has exited"
        if (await client.get(health_path)).status_code != 200:
            raise NotYet

    async with await anyio.open_process(command, stdout=subprocess.DEVNULL, stderr=None) as process:
        try:
            await eventually(check_health, httpx.TransportError)
            yield process
        finally:
            if process.returncode is None:
                process.terminate()
