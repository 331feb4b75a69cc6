"""The front-proxy CA and client certificate that identify us to extension API servers.

The CA is derived from the masters' shared token key, so each master builds the same one and nothing
is stored. It signs nothing else: trusting it for the name ``front-proxy-client`` trusts only the
masters.
"""

import hashlib
import hmac
from itertools import count

from kube_actors.apiserver.auth.pki import KeyPair, create_authority, issue_client
from kube_actors.apiserver.config import ApiServerConfig

NAME = "front-proxy-client"
SUBJECT = "kube-actors-front-proxy-ca"


def front_proxy_authority(config: ApiServerConfig) -> KeyPair | None:
    """Return the front-proxy CA, the same on every master; None without a shared key or CA."""
    if not config.service_account_key_pem or not config.authority_pem:
        return None
    numbers = count()

    def entropy(size: int) -> bytes:
        text = f"{SUBJECT}/{next(numbers)}".encode()
        return hmac.digest(config.service_account_key_pem, text, hashlib.sha512)[:size]

    begun = KeyPair(config.authority_pem, b"").certificate().not_valid_before_utc.timestamp()
    return create_authority(SUBJECT, now_s=begun, entropy=entropy)


def front_proxy_client(config: ApiServerConfig, now_s: float) -> KeyPair | None:
    """Issue the client certificate with which the apiserver proxies to extension API servers.

    Returns it with its key, or None if the cluster has no front-proxy CA.
    """
    authority = front_proxy_authority(config)
    if authority is None:
        return None

    def entropy(size: int) -> bytes:
        text = f"{NAME}/{now_s}/{size}".encode()
        return hmac.digest(config.service_account_key_pem, text, hashlib.sha512)[:size]

    return issue_client(authority, NAME, now_s=now_s, entropy=entropy)
