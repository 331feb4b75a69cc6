"""Bootstrap token controllers: the token cleaner and the ``cluster-info`` signer.

``cluster-info`` in kube-public publishes the cluster's address. A joining node trusts it if it is
signed with the node's token: for each signing token the ConfigMap carries a detached JWS of its
kubeconfig (pkg/controller/bootstrap).
"""

import base64
import binascii
import hmac
from collections.abc import Mapping, Sequence

import orjson

from kube_actors._base.frozen import frozen
from kube_actors.api import Object
from kube_actors.controllers.loop import (
    CachedObject,
    Controller,
    Delete,
    Effect,
    RequeueAfter,
    Round,
    View,
    Watch,
    identity,
    own_key,
    seconds,
    split_key,
)

SYSTEM, PUBLIC, CLUSTER_INFO = "kube-system", "kube-public", "cluster-info"
KUBECONFIG, SIGNATURE = "kubeconfig", "jws-kubeconfig-"
_TOKENS = "type=bootstrap.kubernetes.io/token"


@frozen
class BootstrapToken(CachedObject):
    """A bootstrap token Secret. ``ends_s`` is its expiry: None for never, 0 if unparsable."""

    id: str
    ends_s: float | None
    signs: bool
    secret: str

    def over(self, now_s: float) -> bool:
        """Check whether the token has expired."""
        return self.ends_s is not None and self.ends_s <= now_s


@frozen
class ClusterInfo(CachedObject):
    """The ``cluster-info`` ConfigMap: its kubeconfig, and its signatures by ``data`` key."""

    kubeconfig: str
    signatures: Mapping[str, str]


@frozen
class Signing:
    """The input for signing the ``cluster-info`` ConfigMap: the object and all bootstrap tokens."""

    info: ClusterInfo
    tokens: Sequence[BootstrapToken]


def bootstrap_token(obj: Object) -> BootstrapToken:
    """Build the cache record of a bootstrap token Secret."""

    def text(member: str) -> str:
        try:
            return base64.b64decode((obj.get("data") or {}).get(member) or "").decode()
        except binascii.Error, UnicodeDecodeError:
            return ""

    until = text("expiration")
    ends_s = seconds(until) or 0.0 if until else None
    signs = text("usage-bootstrap-signing") == "true"
    return BootstrapToken(*identity(obj), text("token-id"), ends_s, signs, text("token-secret"))


def cluster_info(obj: Object) -> ClusterInfo:
    """Build the cache record of the ``cluster-info`` ConfigMap."""
    data = obj.get("data") or {}
    known = {key: text for key, text in data.items() if key.startswith(SIGNATURE)}
    return ClusterInfo(*identity(obj), data.get(KUBECONFIG, ""), known)


def signature(content: str, token: BootstrapToken) -> str:
    """Sign ``content`` with a bootstrap token and return the detached JWS.

    The result must equal kubeadm's exactly, because kubeadm compares signatures as strings.
    """

    def encoded(data: bytes) -> str:
        return base64.urlsafe_b64encode(data).decode().rstrip("=")

    header = encoded(orjson.dumps({"alg": "HS256", "kid": token.id}))
    signed = f"{header}.{encoded(content.encode())}".encode()
    return f"{header}..{encoded(hmac.digest(token.secret.encode(), signed, 'sha256'))}"


def clean(token: BootstrapToken, round_: Round) -> tuple[Effect, ...]:
    """Delete a bootstrap token Secret if it has expired, or else requeue it for its expiry."""
    if token.over(round_.now_s):
        return (Delete("Secret", token.namespace, token.name, token.uid),)
    return () if token.ends_s is None else (RequeueAfter(token.ends_s - round_.now_s),)


def sign(state: Signing, round_: Round) -> tuple[Effect, ...]:
    """Patch ``cluster-info`` so that it has one signature for each unexpired signing token."""
    info = state.info
    good = [one for one in state.tokens if one.signs and one.id and not one.over(round_.now_s)]
    wanted = {f"{SIGNATURE}{one.id}": signature(info.kubeconfig, one) for one in good}
    if not info.kubeconfig or wanted == info.signatures:
        return ()
    gone = dict.fromkeys(key for key in info.signatures if key not in wanted)
    return (info.patch("ConfigMap", data={**gone, **wanted}),)


def _token(view: View, key: str) -> BootstrapToken | None:
    found: BootstrapToken | None = view.get("secrets", *split_key(key))
    return found


def _signing(view: View, _key: str) -> Signing | None:
    info = view.get("configmaps", PUBLIC, CLUSTER_INFO)
    return None if info is None else Signing(info, view.values("secrets"))


def _always(_view: View, _old: object, _new: object) -> tuple[str, ...]:
    return (f"{PUBLIC}/{CLUSTER_INFO}",)


TOKEN_CLEANER: Controller[BootstrapToken] = Controller(
    name="token-cleaner",
    account="token-cleaner",
    watches=(Watch("secrets", bootstrap_token, own_key, namespace=SYSTEM, field_selector=_TOKENS),),
    gather=_token,
    reconcile=clean,
    workers=1,
)
BOOTSTRAP_SIGNER: Controller[Signing] = Controller(
    name="bootstrap-signer",
    account="bootstrap-signer",
    watches=(
        Watch(
            "configmaps",
            cluster_info,
            _always,
            namespace=PUBLIC,
            field_selector=f"metadata.name={CLUSTER_INFO}",
            updated=True,
        ),
        Watch("secrets", bootstrap_token, _always, namespace=SYSTEM, field_selector=_TOKENS),
    ),
    gather=_signing,
    reconcile=sign,
    idle_without="configmaps",
    workers=1,
)
