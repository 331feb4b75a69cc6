"""A real kube-apiserver on a real etcd, without controllers or nodes."""

import json
import ssl
import subprocess
import time
import urllib.error
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

import pytest
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec

from tests.etcd.real_etcd import START_S, free_port, real_etcd
from tests.support.programs import find_program


@contextmanager
def real_apiserver(directory: Path, *flags: str, program: str | None = None) -> Iterator[Path]:
    """Yield an administrator's kubeconfig; skip the test if the program is not installed."""
    program = program or find_program("kube-apiserver")
    if program is None:
        pytest.skip("kube-apiserver is not installed (conda-forge: kubernetes-server)")
    key = ec.generate_private_key(ec.SECP256R1()).private_bytes(
        serialization.Encoding.PEM,
        serialization.PrivateFormat.TraditionalOpenSSL,
        serialization.NoEncryption(),
    )
    (directory / "key").write_bytes(key)
    (directory / "tokens").write_text("admin,admin,,system:masters\n")
    port = free_port()
    url = f"https://127.0.0.1:{port}"
    with real_etcd(directory / "etcd") as etcd, (directory / "log").open("wb") as log:
        options = {
            "etcd-servers": etcd.url,
            "cert-dir": directory,
            "secure-port": port,
            "bind-address": "127.0.0.1",
            "advertise-address": "127.0.0.1",
            "endpoint-reconciler-type": "none",
            "token-auth-file": directory / "tokens",
            "authorization-mode": "RBAC",
            "service-cluster-ip-range": "127.9.0.0/24",
            "service-account-issuer": url,
            "service-account-key-file": directory / "key",
            "service-account-signing-key-file": directory / "key",
        }
        command = [program, *(f"--{name}={value}" for name, value in options.items()), *flags]
        with subprocess.Popen(command, stdout=log, stderr=log) as process:
            try:
                _wait_ready(process, url, directory)
                cluster = {"server": url, "certificate-authority": "apiserver.crt"}
                config = {
                    "current-context": "real",
                    "clusters": [{"name": "real", "cluster": cluster}],
                    "users": [{"name": "real", "user": {"token": "admin"}}],
                    "contexts": [{"name": "real", "context": {"cluster": "real", "user": "real"}}],
                }
                (directory / "config").write_text(json.dumps(config))
                yield directory / "config"
            finally:
                process.kill()


def _wait_ready(process: "subprocess.Popen[bytes]", url: str, directory: Path) -> None:
    deadline_s = time.monotonic() + START_S
    request = urllib.request.Request(f"{url}/readyz", headers={"Authorization": "Bearer admin"})
    while process.poll() is None and time.monotonic() < deadline_s:
        with suppress(OSError):
            tls = ssl.create_default_context(cafile=directory / "apiserver.crt")
            handlers = (urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=tls))
            try:
                urllib.request.build_opener(*handlers).open(request, timeout=10).close()
                return
            except urllib.error.HTTPError as not_ready:
                not_ready.close()
        with suppress(subprocess.TimeoutExpired):
            process.wait(0.2)
    raise RuntimeError(f"kube-apiserver did not start: {(directory / 'log').read_text()[-3000:]}")
