"""The CLI and ``connect()`` reach the cluster that the kubeconfig selects, by its route."""

import json
import os
import ssl
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import click
import pytest
from click.testing import CliRunner

from kube_actors.cli import main
from kube_actors.cli.default_directory import Kubeconfig
from kube_actors.cli.remote import request_json
from kube_actors.client.remote import connect
from kube_actors.testing import BlockingCluster
from tests.client.http_peers import proxy, scripted

pytestmark = pytest.mark.real_time


@pytest.fixture(scope="module")
def running() -> Iterator[BlockingCluster]:
    with BlockingCluster(masters=1, nodes=0, dns=False) as cluster:
        yield cluster


def write(path: Path, running: BlockingCluster, user: Any = None, **cluster: str) -> str:
    """Write the cluster's kubeconfig with a dead cluster in front of it."""
    config = running.cluster.kubeconfig
    config["clusters"][0]["cluster"] |= cluster
    config["users"][0]["user"] = user or config["users"][0]["user"]
    config["clusters"].insert(0, {"name": "dead", "cluster": {"server": "https://127.0.0.1:1"}})
    config["contexts"].insert(0, {"name": "dead", "context": {"cluster": "dead"}})
    path.write_text(json.dumps(config))
    return str(path)


def test_a_command_uses_the_current_or_the_named_context(
    tmp_path: Path, running: BlockingCluster
) -> None:
    runner = CliRunner(env={"KUBECONFIG": os.pathsep + write(tmp_path / "config", running)})
    assert runner.invoke(main, ["chaos", "heal"]).exit_code == 0
    for context, error in (("dead", "127.0.0.1:1 does not answer"), ("x", "'x' does not exist")):
        result = runner.invoke(main, ["chaos", "heal", "--context", context])
        assert (result.exit_code, error in result.output) == (3, True)


def test_every_command_that_reads_a_kubeconfig_takes_a_context() -> None:
    def lacking(command: click.Command) -> Iterator[str | None]:
        names = {each.name for each in command.params}
        if "kubeconfig" in names and "context" not in names:
            yield command.name
        for below in getattr(command, "commands", {}).values():
            yield from lacking(below)

    assert sorted(map(str, lacking(main))) == ["master", "run", "up"], "these write one"


def test_a_running_command_keeps_its_context(tmp_path: Path, running: BlockingCluster) -> None:
    path = Path(write(tmp_path / "config", running))
    kubeconfig = Kubeconfig(path)
    request_json(kubeconfig, "status")
    path.write_text(json.dumps(json.loads(path.read_text()) | {"current-context": "dead"}))
    kubeconfig.loaded = None
    assert "store" in request_json(kubeconfig, "status")


def test_a_command_runs_an_exec_plugin_and_impersonates(
    tmp_path: Path, running: BlockingCluster
) -> None:
    printed = json.dumps({"status": {"token": running.cluster.keys.admin_token}})
    plugin = {"apiVersion": "client.authentication.k8s.io/v1", "command": "echo", "args": [printed]}
    assert "store" in request_json(
        Kubeconfig(write(tmp_path / "a", running, {"exec": plugin})), "status"
    )
    with pytest.raises(click.ClickException, match='User "nobody" cannot list'):
        request_json(
            Kubeconfig(write(tmp_path / "b", running, {"exec": plugin, "as": "nobody"})),
            "/api/v1/pods",
        )


def test_a_command_keeps_the_servers_prefix_and_says_when_it_is_another_product(
    tmp_path: Path,
) -> None:
    with scripted(tmp_path) as (config, seen):
        result = CliRunner().invoke(main, ["status", "--kubeconfig", str(config)])
    assert seen == ["GET /prefix/debug/kube-actors/status"]
    assert "is this a cluster of `kube-actors up`?" in result.output


def test_a_command_needs_neither_httpx_nor_an_event_loop() -> None:
    code = "import sys, kube_actors.cli.remote; print({'httpx', 'anyio'} & set(sys.modules))"
    assert subprocess.check_output([sys.executable, "-c", code], text=True) == "set()\n"


@pytest.mark.anyio
@pytest.mark.parametrize("scheme", ["http", "https", "socks5"])
async def test_a_proxy_carries_tls_to_the_named_server(
    tmp_path: Path, running: BlockingCluster, monkeypatch: pytest.MonkeyPatch, scheme: str
) -> None:
    tls, keys = None, running.cluster.keys
    if scheme == "https":
        (tmp_path / "roots").write_bytes(keys.authority.certificate_pem)
        (tmp_path / "pair").write_bytes(keys.server.key_pem + keys.server.certificate_pem)
        monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "roots"))
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(tmp_path / "pair")
    with proxy(urlsplit(running.cluster.url).port or 0, tls) as (port, seen):
        route = {"proxy-url": f"{scheme}://u:p@127.0.0.1:{port}", "tls-server-name": "127.0.0.1"}
        path = write(tmp_path / "config", running, server="https://api.invalid:7", **route)
        assert "store" in request_json(Kubeconfig(path), "status")
        if scheme == "socks5":
            assert seen == [b"\5\2\0\2" + b"\1\1u\1p" + b"\5\1\0\3\13api.invalid\0\7"]
            return
        async with connect(path) as client:
            await client.get("namespaces", "default")
    assert [b"CONNECT api.invalid:7 " in each and b"Basic dTpw" in each for each in seen] == [
        True
    ] * 2
