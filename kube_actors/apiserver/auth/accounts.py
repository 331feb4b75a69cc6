"""Validate service account tokens against the account and the objects they are bound to.

A token is invalid once its account or its bound pod, secret or node is gone: each is looked up by
name and must have the claimed uid. An object marked for deletion counts a little longer, to allow
for clock skew. Source: the concepts page "Bound service account tokens".
"""

import base64
import hmac
from collections.abc import Iterator
from datetime import datetime
from typing import Any

from kube_actors.api import Object
from kube_actors.apiserver.auth.tokens import SECRET_CLAIM, SECRET_ISSUER
from kube_actors.apiserver.cache import WatchCache
from kube_actors.apiserver.request import User

LEEWAY_S = 60.0
_EXTRA = "authentication.kubernetes.io/"
_BOUND = (("pod", "pods"), ("secret", "secrets"), ("node", "nodes"))


def account_groups(namespace: str) -> tuple[str, ...]:
    """Return the groups of every service account of a namespace."""
    return ("system:serviceaccounts", f"system:serviceaccounts:{namespace}")


def user_of_claims(claims: dict[str, Any], cache: WatchCache, now_s: float) -> User | None:
    """Return the service account's user, or None if the account or a bound object is gone.

    Raises ``KeyError``, ``TypeError`` or ``AttributeError`` for malformed claims.
    """
    bound = claims["kubernetes.io"]
    namespace, account = bound["namespace"], bound["serviceaccount"]
    if not _lives(cache, "serviceaccounts", namespace, account, now_s):
        return None
    for claim, plural in _BOUND:
        reference = bound.get(claim)
        # In a pod-bound token the node is informational: validity depends on the pod.
        is_informational = claim == "node" and bound.get("pod") is not None
        where = "" if claim == "node" else namespace
        if (
            reference
            and not is_informational
            and not _lives(cache, plural, where, reference, now_s)
        ):
            return None
    name = f"system:serviceaccount:{namespace}:{account['name']}"
    extra = tuple((_EXTRA + key, (value,)) for key, value in _extra(claims, bound))
    return User(name, account_groups(namespace), account["uid"], extra)


def user_of_token(
    claims: dict[str, Any], token: str, cache: WatchCache, now_s: float
) -> User | None:
    """Return the user of a verified bound or legacy token; see ``user_of_claims``.

    A legacy token is valid only while its Secret still contains it.
    """
    if claims["iss"] != SECRET_ISSUER:
        return user_of_claims(claims, cache, now_s)
    namespace = claims[f"{SECRET_CLAIM}namespace"]
    name, uid = (claims[f"{SECRET_CLAIM}service-account.{part}"] for part in ("name", "uid"))
    account = {"name": name, "uid": uid}
    entry = cache.resource("", "secrets").get(namespace, claims[f"{SECRET_CLAIM}secret.name"])
    if entry is None or not _lives(cache, "serviceaccounts", namespace, account, now_s):
        return None
    secret = entry.decode()
    kept = base64.b64decode((secret.get("data") or {}).get("token") or "")
    if secret["metadata"].get("deletionTimestamp") or not hmac.compare_digest(kept, token.encode()):
        return None
    user = f"system:serviceaccount:{namespace}:{name}"
    return User(user, account_groups(namespace), uid)


def _lives(
    cache: WatchCache, plural: str, namespace: str, reference: dict[str, str], now_s: float
) -> bool:
    entry = cache.resource("", plural).get(namespace, reference["name"])
    if entry is None:
        return False
    metadata: Object = entry.decode()["metadata"]
    deleted = metadata.get("deletionTimestamp")
    if deleted and datetime.fromisoformat(deleted).timestamp() < now_s - LEEWAY_S:
        return False
    return bool(metadata.get("uid") == reference["uid"])


def _extra(claims: dict[str, Any], bound: dict[str, Any]) -> Iterator[tuple[str, str]]:
    if claims.get("jti"):
        yield "credential-id", f"JTI={claims['jti']}"
    for claim in ("node", "pod"):
        reference = bound.get(claim) or {}
        for field in ("name", "uid"):
            if reference.get(field):
                yield f"{claim}-{field}", reference[field]
