"""OpenID Connect authentication: the trusted issuers, and verification of their ID tokens.

Only public keys are requested from an issuer.
"""

from typing import TYPE_CHECKING

from kube_actors._base.lazy import lazy_exports
from kube_actors.apiserver.oidc.issuers import TokenIssuer, load_issuers

if TYPE_CHECKING:
    from kube_actors.apiserver.oidc.verification import IdTokens, id_tokens
else:
    __getattr__, __dir__ = lazy_exports(
        __name__, {"kube_actors.apiserver.oidc.verification": ["IdTokens", "id_tokens"]}
    )

__all__ = ["IdTokens", "TokenIssuer", "id_tokens", "load_issuers"]
