"""Our client by a kubeconfig, over real TLS."""

from base64 import b64decode
from pathlib import Path
from typing import Any

import orjson
import pytest

from kube_actors import Cluster, FaultRule
from kube_actors.api import StatusError
from kube_actors.client.remote import BadKubeconfig, connect
from tests.cluster.few_controllers import DEPLOYMENTS, only

pytestmark = [pytest.mark.anyio, pytest.mark.real_time]
POD = "apiVersion: v1\nkind: Pod\nmetadata: {name: a}\nspec: {containers: [{name: c, image: i}]}"
EXEC = """{current-context: a, contexts: [{name: a, context: {cluster: a, user: a}}],
clusters: [{name: a, cluster: {server: 'https://127.0.0.1:1'}}],
users: [{name: a, user: {exec: {apiVersion: client.authentication.k8s.io/v1beta1, %s}}}]}"""


@pytest.mark.both_loops
async def test_it_applies_waits_and_never_repeats_a_write_of_unknown_fate(tmp_path: Path) -> None:
    async with (
        Cluster(1, 1, runtime="simulated", controllers=only(*DEPLOYMENTS)) as cluster,
        connect(cluster.write_kubeconfig(tmp_path / "config")) as client,
    ):
        await client.wait_for("serviceaccount/default", "create")
        await client.apply(POD)
        await client.wait_for("pod/a", "Ready")
        with cluster.faults.inject(FaultRule("lose-answer")), pytest.raises(StatusError) as unknown:
            await client.create(
                {"apiVersion": "v1", "kind": "Secret", "metadata": {"generateName": "s"}}
            )
        assert unknown.value.code == 504
        assert len((await client.list("secrets", "default"))["items"]) == 1


def with_plugin(cluster: Cluster, directory: Path, **said: Any) -> Path:
    """It prints the file ``status``, and notes in ``runs`` what it was told."""
    script = 'cd "$HERE"; echo "$KUBERNETES_EXEC_INFO" >> runs; cat status'
    (directory / "login").write_text(f"#!/bin/sh\n{script}")
    (directory / "login").chmod(0o700)
    plugin = {
        "apiVersion": "client.authentication.k8s.io/v1",
        "command": "./login",
        "env": [{"name": "HERE", "value": str(directory)}],
        "provideClusterInfo": True,
    }
    config = cluster.kubeconfig
    config["users"][0]["user"] = {"exec": plugin}
    config["clusters"][0]["cluster"] |= said
    (directory / "config").write_bytes(orjson.dumps(config))
    return directory / "config"


async def test_a_plugin_is_asked_again_when_its_word_has_expired_or_is_refused(
    tmp_path: Path,
) -> None:
    def says(**status: str) -> None:
        (tmp_path / "status").write_bytes(orjson.dumps({"status": status}))

    async with Cluster(1, 0, controllers=only(*DEPLOYMENTS)) as cluster:
        user = cluster.kubeconfig["users"][0]["user"]
        says(token=cluster.keys.admin_token, expirationTimestamp="2001-01-01T00:00:00Z")
        async with connect(with_plugin(cluster, tmp_path)) as client:
            await client.get("namespaces", "default")
            for why in ("printed no ExecCredential", "Unauthorized"):
                says(**({"token": "revoked"} if why == "Unauthorized" else {}))
                with pytest.raises(StatusError, match=why):
                    await client.get("namespaces", "default")
            says(
                clientKeyData=b64decode(user["client-key-data"]).decode(),
                clientCertificateData=b64decode(user["client-certificate-data"]).decode(),
            )
            (tmp_path / "runs").unlink()
            for _ in range(3):
                await client.get("namespaces", "default")
        told = orjson.loads((tmp_path / "runs").read_bytes())
        assert (told["kind"], told["spec"]["cluster"]["server"]) == ("ExecCredential", cluster.url)


async def test_the_server_must_be_whom_the_file_names(tmp_path: Path) -> None:
    async with Cluster(1, 0, controllers=only(*DEPLOYMENTS)) as cluster:
        (tmp_path / "status").write_text('{"status": {"token": "any"}}')
        async with connect(with_plugin(cluster, tmp_path, **{"tls-server-name": "x"})) as client:
            with pytest.raises(StatusError, match=r"not valid for .*x"):
                await client.create(
                    {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "s"}}
                )


@pytest.mark.parametrize(
    ("text", "said"),
    [
        ("[", "config, line .*not valid YAML"),
        ("{}", "current-context is not set"),
        (EXEC % "command: none-such, installHint: Get it.", "none-such .*No such file.*Get it."),
        (EXEC % "command: 'false'", "line 3: .* false failed with exit code 1"),
        (EXEC % "command: echo, args: [secret]", "echo printed no ExecCredential$"),
    ],
)
async def test_a_file_that_leads_nowhere_is_named(tmp_path: Path, text: str, said: str) -> None:
    (tmp_path / "config").write_text(text)
    with pytest.raises(BadKubeconfig, match=said):
        await connect(tmp_path / "config").__aenter__()
