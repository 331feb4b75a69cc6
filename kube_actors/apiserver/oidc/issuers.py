"""Who else's tokens are good: kube-apiserver's ``--authentication-config`` file, read strictly.

Of ``AuthenticationConfiguration`` it takes the OpenID Connect issuers (``jwt``) with claims,
prefixes and required values. What is not served, expressions among it, is refused by its place in
the file: a rule that is left out lets somebody in.
"""

from pathlib import Path
from typing import Any, Literal
from urllib.parse import urlsplit

import attrs

from kube_actors.api.manifest import load_configuration, read_configuration
from kube_actors.boundary import Boundary, Malformed, shown


@attrs.frozen(kw_only=True)
class Issuer:
    """``url`` is the ``iss`` of its tokens; ``certificate_authority`` PEM, "" for the machine's."""

    url: str
    audiences: tuple[str, ...]
    discovery_url: str = ""
    certificate_authority: str = ""
    audience_match_policy: Literal["", "MatchAny"] = ""


@attrs.frozen(kw_only=True)
class Mapping:
    """Takes a name from a claim; ``prefix`` keeps it apart from the cluster's own, "" does not."""

    claim: str
    prefix: str


@attrs.frozen(kw_only=True)
class Claim:
    """Takes a text from a claim as it is."""

    claim: str


@attrs.frozen(kw_only=True)
class Mappings:
    """How a token's owner is called here."""

    username: Mapping
    groups: Mapping | None = None
    uid: Claim | None = None


@attrs.frozen(kw_only=True)
class RequiredClaim:
    """A claim that must be there with this very text."""

    claim: str
    required_value: str = ""


@attrs.frozen(kw_only=True)
class TokenIssuer:
    """One OpenID Connect provider, and what its tokens make of their owners."""

    issuer: Issuer
    claim_mappings: Mappings
    claim_validation_rules: tuple[RequiredClaim, ...] = ()


@attrs.frozen(kw_only=True)
class _File:
    api_version: Literal["apiserver.config.k8s.io/v1", "apiserver.config.k8s.io/v1beta1"]
    kind: Literal["AuthenticationConfiguration"]
    jwt: tuple[TokenIssuer, ...]


_FILES = Boundary(camel=True, spelled={"discovery_url": "discoveryURL"})


def load_issuers(path: Path) -> tuple[TokenIssuer, ...]:
    """Read a file; raises InvalidConfiguration naming it and the place in it."""
    return load_configuration(path, _issuers)


def read_issuers(text: bytes) -> tuple[TokenIssuer, ...]:
    """Read the configuration from YAML or JSON; raises InvalidConfiguration."""
    return read_configuration(text, _issuers)


def _issuers(value: Any) -> tuple[TokenIssuer, ...]:
    found = _FILES.read(_File, value).jwt
    _check(found)
    return found


def _check(found: tuple[TokenIssuer, ...]) -> None:
    urls: set[str] = set()
    for number, each in enumerate(found):
        here, issuer = f"jwt[{number}].issuer", each.issuer
        for field, url in (("url", issuer.url), ("discoveryURL", issuer.discovery_url)):
            if (url or field == "url") and urlsplit(url)[:1] != ("https",):
                raise Malformed(f"{here}.{field}", f"expected an https:// URL, got {shown(url)}")
        if issuer.url in urls:
            raise Malformed(f"{here}.url", f"{issuer.url} is there twice")
        urls.add(issuer.url)
        if not issuer.audiences or "" in issuer.audiences:
            raise Malformed(f"{here}.audiences", "at least one is needed, and none may be empty")
        if len(issuer.audiences) > 1 and not issuer.audience_match_policy:
            text = "must be MatchAny for multiple audiences"
            raise Malformed(f"{here}.audienceMatchPolicy", text)
