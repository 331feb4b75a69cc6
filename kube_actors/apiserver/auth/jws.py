"""ES256 JSON Web Signatures for service account tokens, made and checked by PyJWT.

PyJWT is slow to import, so ``tokens`` loads this file when it first signs or verifies.
"""

from typing import Any

from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.asymmetric.utils import decode_dss_signature
from jwt import PyJWK, PyJWS, PyJWTError
from jwt.algorithms import ECAlgorithm

_ALGORITHM = "ES256"


class _Repeatable(ECAlgorithm):
    """ES256 with deterministic signatures (RFC 6979), so seeded runs produce the same tokens."""

    def sign(self, msg: bytes, key: ec.EllipticCurvePrivateKey) -> bytes:
        """Return the signature as r and s, 32 bytes each."""
        der = key.sign(msg, ec.ECDSA(hashes.SHA256(), deterministic_signing=True))
        r, s = decode_dss_signature(der)
        return r.to_bytes(32) + s.to_bytes(32)


_JWS = PyJWS(algorithms=())
_JWS.register_algorithm(_ALGORITHM, _Repeatable(hashes.SHA256))


def _bound(key: ec.EllipticCurvePrivateKey | ec.EllipticCurvePublicKey) -> PyJWK:
    """Bind a key to ES256. Since version 2.16, PyJWT warns of a key without an algorithm."""
    return PyJWK(ECAlgorithm.to_jwk(key, as_dict=True), _ALGORITHM)


def public_jwk(key: ec.EllipticCurvePublicKey, key_id: str) -> dict[str, Any]:
    """Return a public key as a JSON Web Key (RFC 7517, RFC 7518 6.2)."""
    return {**ECAlgorithm.to_jwk(key, as_dict=True), "kid": key_id, "alg": _ALGORITHM, "use": "sig"}


def sign_payload(payload: bytes, key: ec.EllipticCurvePrivateKey, key_id: str) -> str:
    """Return a signed payload in the compact serialization."""
    return _JWS.encode(payload, _bound(key), _ALGORITHM, {"kid": key_id, "typ": None})


def verified_payload(token: str, key: ec.EllipticCurvePublicKey) -> bytes:
    """Return a token's payload. Raises ValueError if it is malformed or not signed by ``key``."""
    try:
        payload: bytes = _JWS.decode(token, _bound(key), [_ALGORITHM])
    except PyJWTError as error:
        raise ValueError(str(error)) from None
    return payload
