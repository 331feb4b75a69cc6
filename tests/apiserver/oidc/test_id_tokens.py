"""Users of another issuer: whose token is good, and how often its keys are asked for."""

import warnings
from typing import Any

import attrs
import jwt
import pytest
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from jwt.algorithms import ECAlgorithm, RSAAlgorithm

from kube_actors.api.manifest import InvalidConfiguration
from kube_actors.apiserver.oidc import IdTokens
from kube_actors.apiserver.oidc.issuers import read_issuers

pytestmark = pytest.mark.anyio
URL, NOW_S = "https://login.example.com", 1_000_000.0
FILE = """
apiVersion: apiserver.config.k8s.io/v1
kind: AuthenticationConfiguration
jwt:
- issuer: {url: "https://login.example.com", audiences: [kube]}
  claimMappings:
    username: {claim: email, prefix: "oidc:"}
    groups: {claim: groups, prefix: "oidc:"}
    uid: {claim: sub}
  claimValidationRules: [{claim: hd, requiredValue: example.com}]
"""
KEYS = [ec.derive_private_key(number, ec.SECP256R1()) for number in (7, 8)]
CLAIMS = {
    "iss": URL,
    "aud": "kube",
    "sub": "7",
    "exp": NOW_S + 600,
    "hd": "example.com",
    "email": "jane@example.com",
    "email_verified": True,
    "groups": ["devs", "ops"],
}
JANE = ("oidc:jane@example.com", ("oidc:devs", "oidc:ops"), "7")


@attrs.define
class Provider:
    """An issuer's pages; ``asked`` counts how often its keys were read."""

    keys: tuple[int, ...] = (0,)
    asked: int = 0
    away: bool = False

    async def fetch(self, url: str) -> Any:
        if self.away:
            raise OSError("nobody there")
        if url == f"{URL}/.well-known/openid-configuration":
            return {"issuer": URL, "jwks_uri": f"{URL}/keys"}
        assert url == f"{URL}/keys"
        self.asked += 1
        known = (
            (each, ECAlgorithm.to_jwk(KEYS[each].public_key(), as_dict=True)) for each in self.keys
        )
        return {"keys": [{**key, "kid": str(each), "alg": "ES256"} for each, key in known]}


def encode(claims: Any, key: Any, algorithm: str, header: Any = None) -> str:
    """Make a token as an issuer would. PyJWT warns of bare keys, which only this test may use."""
    with warnings.catch_warnings(action="ignore", category=DeprecationWarning):
        return jwt.encode(claims, key, algorithm, header)


def signed(key: int = 0, name: str = "", **claims: Any) -> str:
    told = {name: value for name, value in {**CLAIMS, **claims}.items() if value is not None}
    return encode(told, KEYS[key], "ES256", {"kid": name or str(key)})


def known_to(provider: Provider) -> IdTokens:
    (config,) = read_issuers(FILE.encode())
    return IdTokens(config, provider.fetch)


@pytest.mark.parametrize(
    ("claims", "owner"),
    [
        ({}, JANE),
        ({"aud": ["other", "kube"]}, JANE),
        ({"groups": "devs"}, (JANE[0], ("oidc:devs",), "7")),
        ({"groups": None}, (JANE[0], (), "7")),
        ({"aud": "other"}, None),
        ({"aud": None}, None),
        ({"exp": NOW_S}, None),
        ({"exp": None}, None),
        ({"nbf": NOW_S + 600}, None),
        ({"iss": "https://other.example.com"}, None),
        ({"hd": "evil.example.com"}, None),
        ({"email": None}, None),
        ({"email_verified": False}, None),
        ({"groups": [1]}, None),
    ],
)
async def test_a_token_is_its_owner_by_the_rules_of_the_file(claims: Any, owner: Any) -> None:
    assert await known_to(Provider()).owner_of(signed(**claims), NOW_S) == owner


async def test_a_token_that_the_issuer_did_not_sign_is_nobodys() -> None:
    tokens = known_to(Provider())
    forged = signed(1, name="0")
    unsigned = encode(CLAIMS, None, "none", {"kid": "0"})
    shared = encode(CLAIMS, "a" * 64, "HS256", {"kid": "0"})
    for token in (forged, unsigned, shared, "a.b.c", "", signed() + "A"):
        assert await tokens.owner_of(token, NOW_S) is None


async def test_a_token_that_names_no_key_may_be_of_any_of_the_issuers() -> None:
    nameless = encode(CLAIMS, KEYS[1], "ES256")
    assert await known_to(Provider(keys=(0, 1))).owner_of(nameless, NOW_S) == JANE
    assert await known_to(Provider()).owner_of(nameless, NOW_S) is None


async def test_keys_are_read_when_they_change_and_not_as_often_as_strangers_like() -> None:
    provider = Provider()
    tokens = known_to(provider)
    assert await tokens.owner_of(signed(), NOW_S) == JANE
    for _ in range(5):
        assert await tokens.owner_of(signed(1), NOW_S + 1) is None
    assert provider.asked == 1
    provider.keys = (1,)
    assert await tokens.owner_of(signed(1), NOW_S + 11) == JANE
    # The old key was taken back.
    assert await tokens.owner_of(signed(), NOW_S + 12) is None
    assert provider.asked == 2
    provider.away = True
    assert await tokens.owner_of(signed(1, exp=NOW_S + 9999), NOW_S + 4000) == JANE


@pytest.mark.parametrize(
    ("old", "new", "said"),
    [
        ("https://login", "http://login", "jwt[0].issuer.url: expected an https:// URL"),
        ("audiences: [kube]", "audiences: []", "jwt[0].issuer.audiences: at least one is needed"),
        ("[kube]", "[kube, b]", "jwt[0].issuer.audienceMatchPolicy: must be MatchAny"),
        ("claim: email,", "expression: claims.email,", "jwt[0].claimMappings.username"),
        ("requiredValue", "required", "jwt[0].claimValidationRules[0]"),
    ],
)
def test_what_is_wrong_in_the_file_is_named_with_its_place(old: str, new: str, said: str) -> None:
    with pytest.raises(InvalidConfiguration) as refused:
        read_issuers(FILE.replace(old, new).encode())
    assert said in str(refused.value)


@pytest.fixture(scope="module")
def rsa_key() -> rsa.RSAPrivateKey:
    return rsa.generate_private_key(65537, 2048)


def jwk(key: Any, **members: str) -> dict[str, Any]:
    writer = RSAAlgorithm if isinstance(key, rsa.RSAPrivateKey) else ECAlgorithm
    return writer.to_jwk(key.public_key(), as_dict=True) | members


def trusting(keys: list[Any]) -> IdTokens:
    async def fetch(url: str) -> Any:
        return {"issuer": URL, "jwks_uri": f"{URL}/keys", "keys": keys}

    return IdTokens(read_issuers(FILE.encode())[0], fetch)


@pytest.mark.parametrize("members", [{}, {"alg": "RS256"}, {"alg": "RSA-OAEP", "use": "enc"}])
async def test_an_rsa_key_verifies_every_rsa_algorithm(rsa_key: Any, members: Any) -> None:
    tokens = trusting([jwk(rsa_key, kid="a", **members)])
    for algorithm in ("RS256", "RS384", "RS512", "PS256", "PS384", "PS512"):
        token = encode(CLAIMS, rsa_key, algorithm, {"kid": "a"})
        assert await tokens.owner_of(token, NOW_S) == JANE


@pytest.mark.parametrize("header", [{}, {"kid": ""}, {"kid": "a"}])
async def test_a_token_finds_its_key_among_others_of_any_type(rsa_key: Any, header: Any) -> None:
    curves = {"ES256": ec.SECP256R1(), "ES384": ec.SECP384R1(), "ES512": ec.SECP521R1()}
    signers = {name: ec.derive_private_key(9, curve) for name, curve in curves.items()}
    signers["PS256"] = rsa_key
    secret = {"kty": "oct", "kid": "a", "k": "YWFh" * 22, "alg": "HS256"}
    unusable = [None, {}, {"kty": "AKP"}, {"kty": "RSA", "n": "!", "e": ""}, {"kty": "EC"}, secret]
    tokens = trusting([*unusable, *(jwk(key, kid="a") for key in signers.values())])
    for algorithm, key in signers.items():
        assert await tokens.owner_of(encode(CLAIMS, key, algorithm, header), NOW_S) == JANE
    assert await tokens.owner_of(encode(CLAIMS, "a" * 66, "HS256", header), NOW_S) is None


@pytest.mark.parametrize("header", [{}, {"kid": "a"}])
async def test_a_key_rotated_without_a_new_id_is_fetched(header: Any) -> None:
    published = [jwk(KEYS[0], **header)]
    tokens = trusting(published)
    old, new = (encode(CLAIMS, key, "ES256", header) for key in KEYS)
    assert await tokens.owner_of(old, NOW_S) == JANE
    published[:] = [jwk(KEYS[1], **header)]
    assert await tokens.owner_of(new, NOW_S + 10) == JANE
    assert await tokens.owner_of(old, NOW_S + 10) is None
