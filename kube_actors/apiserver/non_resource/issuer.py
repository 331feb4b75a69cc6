"""Service account issuer discovery: the OpenID configuration and JWKS endpoints.

They let others verify tokens offline. Sources: OpenID Connect Discovery 1.0, section 4; RFC 7517;
the task page "Configure Service Accounts for Pods", "Service account issuer discovery".
"""

import orjson

from kube_actors.api import errors, with_port
from kube_actors.apiserver.auth import Signer
from kube_actors.apiserver.request import JSON, ApiServerResponse, Request
from kube_actors.apiserver.server import Server

CONFIGURATION, KEYS = "/.well-known/openid-configuration", "/openid/v1/jwks"
_CACHED = (("cache-control", "public, max-age=3600"),)


async def configuration(server: Server, request: Request) -> ApiServerResponse:
    """Serve the OIDC discovery document; raises ``StatusError`` 404 without a signing key."""
    config, signer = server.config, _signer(server)
    address = with_port(config.advertise_address or "127.0.0.1", config.advertise_port)
    document = {
        "issuer": signer.issuer,
        "jwks_uri": f"https://{address}{KEYS}",
        "response_types_supported": ["id_token"],
        "subject_types_supported": ["public"],
        "id_token_signing_alg_values_supported": ["ES256"],
    }
    return ApiServerResponse(200, orjson.dumps(document), JSON, headers=_CACHED)


async def keys(server: Server, request: Request) -> ApiServerResponse:
    """Serve the JWKS with our one public key; raises ``StatusError`` 404 without a signing key."""
    body = orjson.dumps({"keys": [_signer(server).public_jwk]})
    return ApiServerResponse(200, body, "application/jwk-set+json", headers=_CACHED)


def _signer(server: Server) -> Signer:
    if server.tokens.signer is None:
        raise errors.no_such_path()
    return server.tokens.signer
