"""Secrets that are to hold a service account's token."""

import base64
from typing import Any

from kube_actors.controllers.access.secret_tokens import secret_tokens
from tests.controllers.world import World

ACCOUNT = "kubernetes.io/service-account.name"


def sign(*, namespace: str, secret: str, account: str, uid: str) -> str:
    return f"{namespace} {secret} {account} {uid}"


TOKENS = secret_tokens(sign, "PEM")


def account(name: str) -> dict[str, Any]:
    metadata = {"name": name, "uid": f"uid-of-{name}"}
    return {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": metadata}


def secret(name: str, owner: str) -> dict[str, Any]:
    return {
        "apiVersion": "v1",
        "kind": "Secret",
        "metadata": {"name": name, "annotations": {ACCOUNT: owner}},
        "type": "kubernetes.io/service-account-token",
    }


def data(world: World, name: str) -> dict[str, str]:
    found = world.get("secrets", name)["data"]
    return {key: base64.b64decode(value).decode() for key, value in found.items()}


def test_a_secret_gets_token_certificate_and_namespace_once():
    world = World(account("a"), secret("s", "a"))
    world.settle(TOKENS)
    assert data(world, "s") == {
        "ca.crt": "PEM",
        "namespace": "default",
        "token": "default s a uid-of-a",
    }
    told = world.get("secrets", "s")["metadata"]["annotations"]
    assert told["kubernetes.io/service-account.uid"] == "uid-of-a"
    before = world.revision
    world.settle(TOKENS)
    assert world.revision == before


def test_a_secret_goes_with_its_account():
    world = World(account("a"), secret("s", "a"), secret("t", "nobody"))
    world.settle(TOKENS)
    assert [one["metadata"]["name"] for one in world.all("secrets")] == ["s"]
    world.delete("sa", "a")
    world.create({**account("a"), "metadata": {"name": "a", "uid": "another"}})
    world.settle(TOKENS)
    assert world.all("secrets") == []
