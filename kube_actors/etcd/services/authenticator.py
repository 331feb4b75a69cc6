"""Whoever calls, before the store: each request is asked on behalf of the user that he is.

A token in the call's headers says who, else the common name of his certificate, as in etcd with
``--client-cert-auth``. While authentication is off nobody is asked.
"""

from typing import Any

from kube_actors.grpc import Peer
from kube_actors.store import StoreClient
from kube_actors.store.messages import MayAdminister, MayEnter, OnBehalf

_TOKENS = (b"token", b"authorization")
_GATEWAY = b"grpcgateway-accept"
"""A proxy's certificate says who the proxy is."""


class Authenticator:
    """Asks ``store`` for them. Every method raises AccessRefused for who may not."""

    def __init__(self, store: StoreClient) -> None:
        self._store = store

    async def ask(self, peer: Peer, request: Any) -> Any:
        """Ask what ``OnBehalf`` may carry; raises what the store does as well."""
        headers = dict(peer.headers)
        token = next((headers[name] for name in _TOKENS if name in headers), b"")
        certified = "" if _GATEWAY in headers else peer.certified
        text = token.decode("latin-1").removeprefix("Bearer ")
        return await self._store.on_behalf(OnBehalf(request, text, certified))

    async def check_known(self, peer: Peer) -> None:
        """Refuse who has not said who he is."""
        await self.ask(peer, MayEnter())

    async def check_administrator(self, peer: Peer) -> None:
        """Refuse who has not the role root."""
        await self.ask(peer, MayAdminister())
