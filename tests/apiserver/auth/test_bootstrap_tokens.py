"""Bootstrap tokens let new nodes ask for a certificate, as long as their Secret says so."""

from typing import Any

import pytest

from tests.apiserver.auth.test_tokens import review
from tests.apiserver.world import world

TOKEN = "abcdef.0123456789abcdef"
SAID = {
    "token-id": "abcdef",
    "token-secret": "0123456789abcdef",
    "usage-bootstrap-authentication": "true",
    "auth-extra-groups": "system:bootstrappers:kubeadm:default-node-token",
    "expiration": "2100-01-01T00:00:00Z",
}


@pytest.mark.anyio
@pytest.mark.parametrize(
    ("change", "type_", "good"),
    [
        ({}, "bootstrap.kubernetes.io/token", True),
        ({}, "Opaque", False),
        ({"token-secret": "0123456789abcdeg"}, "bootstrap.kubernetes.io/token", False),
        ({"token-id": "abcdeg"}, "bootstrap.kubernetes.io/token", False),
        ({"usage-bootstrap-authentication": ""}, "bootstrap.kubernetes.io/token", False),
        ({"expiration": "2020-01-01T00:00:00Z"}, "bootstrap.kubernetes.io/token", False),
        ({"expiration": "soon"}, "bootstrap.kubernetes.io/token", False),
        # Whoever writes Secrets in kube-system makes no administrators.
        ({"auth-extra-groups": "system:masters"}, "bootstrap.kubernetes.io/token", False),
    ],
)
async def test_a_bootstrap_token_is_what_its_secret_says(
    change: dict[str, str], type_: str, good: bool
) -> None:
    async with world() as w:
        named: Any = {"metadata": {"name": "bootstrap-token-abcdef"}, "type": type_}
        secrets = "/api/v1/namespaces/kube-system/secrets"
        await w.ok("POST", secrets, {**named, "stringData": {**SAID, **change}})
        status = await review(w, TOKEN)
        assert status.get("authenticated", False) == good
        if good:
            groups = ["system:bootstrappers", SAID["auth-extra-groups"], "system:authenticated"]
            assert status["user"] == {"username": "system:bootstrap:abcdef", "groups": groups}
