"""OpenID Connect authentication: the trusted issuers, and verification of their ID tokens.

Only public keys are requested from an issuer.
"""

from kube_actors.apiserver.oidc.id_tokens import IdTokens, id_tokens
from kube_actors.apiserver.oidc.issuers import TokenIssuer, load_issuers

__all__ = ["IdTokens", "TokenIssuer", "id_tokens", "load_issuers"]
