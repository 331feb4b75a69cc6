"""A person's certificate from request to use, by kubectl: asked for, approved, signed, let in."""

import base64
import json
import subprocess
from functools import partial
from pathlib import Path

import anyio.to_thread
import pytest

from kube_actors import Cluster
from kube_actors.apiserver.auth import KeyPair, encode_key, kubeconfig
from tests.controllers.certificates.test_requests import CLIENT, KEY, request
from tests.support.polling import NotYet, eventually
from tests.support.programs import KUBECTL

pytestmark = [pytest.mark.anyio, pytest.mark.real_time, pytest.mark.system("kubectl")]


async def kubectl(config: Path, *arguments: str, text: str = "") -> str:
    command = [KUBECTL, "--kubeconfig", str(config)]
    run = partial(subprocess.run, input=text, capture_output=True, text=True, check=True)
    return str((await anyio.to_thread.run_sync(run, [*command, *arguments])).stdout)


async def test_an_approved_certificate_lets_its_owner_in(tmp_path: Path) -> None:
    admin, jane = tmp_path / "admin", tmp_path / "jane"
    async with Cluster(masters=1, nodes=0) as cluster:
        admin.write_text(json.dumps(cluster.kubeconfig))
        asked = json.dumps(request(CLIENT, "jane", "devs"))
        await kubectl(admin, "create", "-f", "-", text=asked)
        await kubectl(admin, "certificate", "approve", "mine")

        async def issued() -> bytes:
            status = (await cluster.client.get("csr", "mine"))["status"]
            if "certificate" not in status:
                raise NotYet
            return str(status["certificate"]).encode()

        pair = KeyPair(base64.b64decode(await eventually(issued, timeout_s=60)), encode_key(KEY))
        authority = cluster.keys.authority.certificate_pem
        jane.write_text(json.dumps(kubeconfig(cluster.url, authority, client=pair, user="jane")))
        who = json.loads(await kubectl(jane, "auth", "whoami", "-o", "json"))["status"]["userInfo"]
        assert (who["username"], who["groups"]) == ("jane", ["devs", "system:authenticated"])
