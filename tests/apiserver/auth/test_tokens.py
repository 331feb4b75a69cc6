"""Service-account tokens: what they are bound to, whom they are for, and when they die."""

import base64
import json
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

import attrs
import pytest
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.asymmetric.utils import encode_dss_signature
from cryptography.hazmat.primitives.hashes import SHA256

from kube_actors.api import errors
from kube_actors.apiserver import StaticToken
from kube_actors.apiserver.auth import (
    Signer,
    create_key,
    encode_key,
    load_key,
    sign_secret_token,
)
from kube_actors.apiserver.cache import WatchCache
from tests.apiserver.world import PODS, Answered, World, pod, world

pytestmark = pytest.mark.anyio

KEY = encode_key(create_key(lambda count: bytes(range(1, count + 1))))
SPACE = "/api/v1/namespaces/default"
ACCOUNTS = f"{SPACE}/serviceaccounts"
REVIEWS = "/apis/authentication.k8s.io/v1/tokenreviews"
ROBOT = "system:serviceaccount:default:robot"


@asynccontextmanager
async def robots(**options: Any) -> AsyncIterator[World]:
    """A world with the accounts robot and other, and a token key."""
    async with world(service_account_key_pem=KEY, **options) as w:
        for name in ("robot", "other"):
            await w.ok("POST", ACCOUNTS, {"metadata": {"name": name}})
        yield w


async def ask(w: World, bound: Any = None, account: str = "robot", **spec: Any) -> Answered:
    if bound is not None:
        spec["boundObjectRef"] = bound
    return await w.ask("POST", f"{ACCOUNTS}/{account}/token", {"spec": spec})


async def token(w: World, bound: Any = None, **spec: Any) -> str:
    answered = await ask(w, bound, **spec)
    assert answered.status == 201, answered.body
    return str(answered.body["status"]["token"])


async def review(w: World, given: str, *audiences: str) -> dict[str, Any]:
    spec: dict[str, Any] = {"token": given}
    if audiences:
        spec["audiences"] = list(audiences)
    status: dict[str, Any] = (await w.ok("POST", REVIEWS, {"spec": spec}))["status"]
    return status


def runs_as(name: str, account: str = "robot", node: str = "") -> dict[str, Any]:
    made = pod(name, node)
    made["spec"]["serviceAccountName"] = account
    return made


def reference(kind: str, obj: dict[str, Any], **changes: str) -> dict[str, str]:
    metadata = obj["metadata"]
    found = {"apiVersion": "v1", "kind": kind, "name": metadata["name"], "uid": metadata["uid"]}
    return {**found, **changes}


async def test_a_token_is_its_account_until_that_one_is_gone() -> None:
    async with robots() as w:
        given = await token(w, expirationSeconds=600)
        status = await review(w, given)
        assert status["user"]["username"] == ROBOT
        assert "system:serviceaccounts:default" in status["user"]["groups"]
        last = "AA" if given[-2:] != "AA" else "BB"
        assert "error" in await review(w, given[:-2] + last)
        tokens, now_s = w.server.tokens, w.server.clock.now()
        wait = w.server.read_index.wait
        assert await tokens.verify(given, now_s + 600, wait) is not None
        assert await tokens.verify(given, now_s + 1000, wait) is None
        await w.ok("DELETE", f"{ACCOUNTS}/robot")
        assert "error" in await review(w, given)
        # One of the same name is another account.
        await w.ok("POST", ACCOUNTS, {"metadata": {"name": "robot"}})
        assert "error" in await review(w, given)


@pytest.mark.parametrize("kind", ["Pod", "Secret", "Node"])
async def test_a_bound_token_dies_with_what_it_is_bound_to(kind: str) -> None:
    async with robots() as w:
        path, body = {
            "Pod": (PODS, runs_as("b")),
            "Secret": (f"{SPACE}/secrets", {"metadata": {"name": "b"}}),
            "Node": ("/api/v1/nodes", {"metadata": {"name": "b"}}),
        }[kind]
        made = await w.ok("POST", path, body)
        given = await token(w, reference(kind, made))
        unspecified = await token(w, {**reference(kind, made), "uid": ""})
        assert (await review(w, given))["authenticated"]
        assert (await review(w, unspecified))["authenticated"]
        await w.ok("DELETE", f"{path}/b")
        await w.ok("POST", path, body)
        for each in (given, unspecified):
            assert (await review(w, each))["user"] == {}


async def test_a_token_is_not_bound_to_what_is_not_meant() -> None:
    async with robots() as w:
        mine = await w.ok("POST", PODS, runs_as("mine"))
        theirs = await w.ok("POST", PODS, runs_as("theirs", "other"))
        refusals = [
            (reference("Pod", mine, name="nobody"), 404, 'pods "nobody" not found'),
            (reference("Pod", mine, uid="x"), 409, "does not match the UID in record"),
            (reference("Pod", theirs), 400, 'running with serviceaccount name "other"'),
            (reference("Secret", mine), 404, 'secrets "mine" not found'),
            (reference("Node", mine), 404, 'nodes "mine" not found'),
            (reference("ConfigMap", mine), 400, "of type /v1, Kind=ConfigMap"),
            (reference("Pod", mine, apiVersion="a/v1"), 400, "of type a/v1, Kind=Pod"),
        ]
        for bound, status, text in refusals:
            answered = await ask(w, bound)
            assert (answered.status, text in answered.body["message"]) == (status, True), answered
        assert (await ask(w, account="nobody")).status == 404


async def test_a_token_tells_what_it_is_bound_to() -> None:
    async with robots() as w:
        node = await w.ok("POST", "/api/v1/nodes", {"metadata": {"name": "n1"}})
        made = await w.ok("POST", PODS, runs_as("web", node="n1"))
        given = await token(w, reference("Pod", made))
        user = (await review(w, given))["user"]
        prefix = "authentication.kubernetes.io/"
        credential = user["extra"].pop(f"{prefix}credential-id")
        assert credential[0].startswith("JTI=")
        assert user["extra"] == {
            f"{prefix}node-name": ["n1"],
            f"{prefix}node-uid": [node["metadata"]["uid"]],
            f"{prefix}pod-name": ["web"],
            f"{prefix}pod-uid": [made["metadata"]["uid"]],
        }
        assert user["uid"] == (await w.ok("GET", f"{ACCOUNTS}/robot"))["metadata"]["uid"]
        # The node is only told: the token goes with the pod, and a node may not be there yet.
        await w.ok("DELETE", "/api/v1/nodes/n1")
        assert (await review(w, given))["authenticated"]
        assert (await review(w, await token(w, reference("Pod", made))))["authenticated"]


async def test_a_token_is_for_its_audiences_and_for_no_other() -> None:
    async with robots(static_tokens={"static": StaticToken("bob")}) as w:
        own = "https://kubernetes.default.svc"
        vault = await token(w, audiences=["vault", "bank"])
        assert "error" in await review(w, vault)
        assert (await review(w, vault, "x", "bank", "vault"))["audiences"] == ["bank", "vault"]
        assert "error" in await review(w, vault, "x")
        usual = await token(w)
        issuer = w.server.config.issuer
        assert (await review(w, usual))["audiences"] == [issuer, own]
        assert (await review(w, usual, own, "x"))["audiences"] == [own]
        assert "error" in await review(w, usual, "vault")
        assert (await review(w, "static", own))["audiences"] == [own]
        assert "error" in await review(w, "static", "vault")


@pytest.mark.parametrize(
    ("seconds", "why"),
    [
        (0, "less than 10 minutes"),
        (599, "less than 10 minutes"),
        (2**32 + 1, "larger than 2^32 seconds"),
    ],
)
async def test_a_token_is_for_ten_minutes_at_least(seconds: int, why: str) -> None:
    async with robots() as w:
        answered = await ask(w, expirationSeconds=seconds)
        assert (answered.status, why in answered.body["message"]) == (422, True)
        assert (await ask(w)).body["spec"]["expirationSeconds"] == 3600
        other = {"metadata": {"name": "other"}, "spec": {}}
        answered = await w.ask("POST", f"{ACCOUNTS}/robot/token", other)
        assert (answered.status, "must match" in answered.body["message"]) == (422, True)


async def test_an_empty_static_token_is_refused() -> None:
    with pytest.raises(ValueError, match="the static token of 'bob' is empty"):
        async with world(static_tokens={"": StaticToken("bob")}):
            pass


async def test_a_token_is_good_where_its_pod_is_still_news() -> None:
    async with robots() as w:
        made = await w.ok("POST", PODS, runs_as("p"))
        given = await token(w, reference("Pod", made))
        tokens = w.server.tokens
        empty = WatchCache(errors.Resource, ring_max=9, buffer_max=9)
        behind = attrs.evolve(tokens, cache=empty)
        now_s, waited = w.server.clock.now(), []

        async def catch_up() -> None:
            waited.append(1)
            for name in ("serviceaccounts", "pods"):
                for entry in tokens.cache.resource("", name).entries("default"):
                    empty.resource("", name).put(entry, {})

        assert await behind.verify("nonsense", now_s, catch_up) is None
        assert waited == []
        assert await behind.verify(given, now_s, catch_up) is not None
        assert waited == [1]


def decoded(text: str) -> bytes:
    return base64.urlsafe_b64decode(text + "==")


async def test_whoever_reads_the_issuers_key_can_verify_a_token() -> None:
    async with robots() as w:
        given = await token(w)
        whoever: Any = {"user": ROBOT, "groups": ("system:serviceaccounts",)}
        found = await w.ok("GET", "/.well-known/openid-configuration", **whoever)
        path = found["jwks_uri"].removeprefix("https://127.0.0.1:6443")
        (key,) = (await w.ok("GET", path, **whoever))["keys"]
        signed, _, signature = given.rpartition(".")
        head, payload = (json.loads(decoded(part)) for part in signed.split("."))
        assert (payload["iss"], head["kid"]) == (found["issuer"], key["kid"])
        x, y = (int.from_bytes(decoded(key[each])) for each in "xy")
        r, s = (int.from_bytes(half) for half in (decoded(signature)[:32], decoded(signature)[32:]))
        public = ec.EllipticCurvePublicNumbers(x, y, ec.SECP256R1()).public_key()
        public.verify(encode_dss_signature(r, s), signed.encode(), ec.ECDSA(SHA256()))
    async with world() as w:
        assert (await w.ask("GET", "/openid/v1/jwks")).status == 404


async def test_a_secrets_token_counts_while_it_lies_there() -> None:
    async with robots() as w:
        uid = (await w.ok("GET", f"{ACCOUNTS}/robot"))["metadata"]["uid"]
        signer = Signer(load_key(KEY), w.server.config.issuer)
        where = {"namespace": "default", "secret": "s"}
        token = sign_secret_token(signer, **where, account="robot", uid=uid)
        early = (await w.ok("POST", REVIEWS, {"spec": {"token": token}}))["status"]
        assert "authenticated" not in early
        body = {
            "metadata": {
                "name": "s",
                "annotations": {"kubernetes.io/service-account.name": "robot"},
            },
            "type": "kubernetes.io/service-account-token",
            "data": {"token": base64.b64encode(token.encode()).decode()},
        }
        await w.ok("POST", f"{SPACE}/secrets", body)
        status = (await w.ok("POST", REVIEWS, {"spec": {"token": token}}))["status"]
        assert (status["authenticated"], status["user"]["username"]) == (True, ROBOT)
        other = {"spec": {"token": token, "audiences": ["vault"]}}
        assert "authenticated" not in (await w.ok("POST", REVIEWS, other))["status"]
        await w.ok("DELETE", f"{SPACE}/secrets/s")
        status = (await w.ok("POST", REVIEWS, {"spec": {"token": token}}))["status"]
        assert "authenticated" not in status


async def test_the_mounted_token_outlasts_its_hour_and_a_review_says_why_one_is_refused() -> None:
    async with robots() as w:
        runs = pod("p")
        runs["spec"]["serviceAccountName"] = "robot"
        await w.ok("POST", PODS, runs)
        bound = {"kind": "Pod", "apiVersion": "v1", "name": "p"}
        for audiences, lasts_s in ((["x"], 3607), ([], 365 * 24 * 3600)):
            given = await token(w, bound, expirationSeconds=3607, audiences=audiences)
            claims = json.loads(base64.urlsafe_b64decode(given.split(".")[1] + "=="))
            assert claims["exp"] - claims["iat"] == lasts_s
        assert claims["kubernetes.io"]["warnafter"] == claims["iat"] + 3607
        assert (await review(w, given, "z"))["error"].endswith('for the target audiences ["z"]]')
        await w.ok("DELETE", f"{PODS}/p")
        said = "[invalid bearer token, service account token has been invalidated]"
        assert (await review(w, given))["error"] == said
