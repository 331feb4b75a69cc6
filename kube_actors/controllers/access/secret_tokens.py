"""Tokens controller: populates ``kubernetes.io/service-account-token`` Secrets.

Each Secret names its account in an annotation, and gets the CA certificate, its namespace and a
token valid for the Secret's lifetime. It is deleted with its account, after a live lookup because
the cache may be stale. Source: ``pkg/controller/serviceaccount``.
"""

import base64
from typing import Any

from kube_actors._base.frozen import frozen
from kube_actors.api import Object
from kube_actors.controllers.config import SignToken
from kube_actors.controllers.loop import (
    CachedObject,
    Controller,
    Delete,
    Effect,
    Look,
    Patch,
    Round,
    View,
    Watch,
    attribute_index,
    bare,
    identity,
    key_of,
    own_key,
    split_key,
)

TYPE = "kubernetes.io/service-account-token"
ACCOUNT, UID = "kubernetes.io/service-account.name", "kubernetes.io/service-account.uid"


@frozen
class TokenSecret(CachedObject):
    """A token Secret: its account, its non-secret data, and whether it holds a token."""

    account: str
    account_uid: str
    certificate: str
    space: str
    has_token: bool

    @property
    def account_key(self) -> str:
        """The ``namespace/name`` key of the Secret's ServiceAccount."""
        return key_of(self.namespace, self.account)


@frozen
class TokenSecretState:
    """The input for reconciling one service account token Secret.

    ``uid`` is the cached UID of the Secret's ServiceAccount, or "" if that is not cached.
    ``certificate`` is the cluster's CA certificate, and ``sign`` is the function that issues
    tokens.
    """

    secret: TokenSecret
    uid: str
    certificate: str
    sign: SignToken | None


def token_secret(obj: Object) -> TokenSecret:
    """Build the cache record of a token Secret, without the token itself."""
    annotations = obj["metadata"].get("annotations") or {}
    data = obj.get("data") or {}
    return TokenSecret(
        *identity(obj),
        account=annotations.get(ACCOUNT, ""),
        account_uid=annotations.get(UID, ""),
        certificate=data.get("ca.crt") or "",
        space=data.get("namespace") or "",
        has_token=bool(data.get("token")),
    )


def reconcile(state: TokenSecretState, round_: Round) -> tuple[Effect, ...]:
    """Populate a token Secret, or delete it if its ServiceAccount no longer exists."""
    secret, uid = state.secret, state.uid
    if not uid or secret.account_uid not in ("", uid):
        (found,) = round_.need(Look("ServiceAccount", secret.namespace, secret.account))
        uid = found["metadata"]["uid"] if found is not None else ""
        if not uid or secret.account_uid not in ("", uid):
            return (Delete("Secret", secret.namespace, secret.name, secret.uid),)
    wanted = {"ca.crt": _encoded(state.certificate), "namespace": _encoded(secret.namespace)}
    has = {"ca.crt": secret.certificate, "namespace": secret.space}
    data = {key: value for key, value in wanted.items() if value and has[key] != value}
    if not secret.has_token and state.sign is not None:
        where = {"namespace": secret.namespace, "secret": secret.name}
        data["token"] = _encoded(state.sign(**where, account=secret.account, uid=uid))
    if not data and secret.account_uid:
        return ()
    body = {"metadata": {"annotations": {UID: uid}}, "data": data}
    return (Patch("Secret", secret.namespace, secret.name, body, gone_ok=True),)


def _encoded(text: str) -> str:
    return base64.b64encode(text.encode()).decode("ascii")


def _keys_of_account(view: View, old: CachedObject | None, new: CachedObject | None) -> list[str]:
    account = new if new is not None else old
    if account is None or old == new:
        return []
    found: Any = view.indexed("secrets", "account", key_of(account.namespace, account.name))
    return [key_of(secret.namespace, secret.name) for secret in found]


def secret_tokens(sign: SignToken | None, certificate: str) -> Controller[TokenSecretState]:
    """Create the controller; ``certificate`` is the cluster's CA as PEM."""

    def gather(view: View, key: str) -> TokenSecretState | None:
        secret = view.get("secrets", *split_key(key))
        if secret is None:
            return None
        account = view.get("serviceaccounts", secret.namespace, secret.account)
        return TokenSecretState(
            secret, account.uid if account is not None else "", certificate, sign
        )

    return Controller(
        name="serviceaccount-token",
        account="",
        watches=(
            Watch(
                "secrets",
                token_secret,
                own_key,
                indexes={"account": attribute_index("account_key")},
                field_selector=f"type={TYPE}",
                updated=True,
            ),
            Watch("serviceaccounts", bare, _keys_of_account),
        ),
        gather=gather,
        reconcile=reconcile,
        idle_without="secrets",
    )
