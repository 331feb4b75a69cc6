"""Authentication of etcd clients: each store request runs as the calling user.

The user is identified by a token in the call's headers or else by the common name of the client
certificate, as in etcd with ``--client-cert-auth``. Nothing is checked while auth is disabled.
"""

from typing import Any

from kube_actors.net.grpc import Peer
from kube_actors.store import StoreClient
from kube_actors.store.messages import MayAdminister, MayEnter, OnBehalf

_TOKENS = (b"token", b"authorization")
_GATEWAY = b"grpcgateway-accept"
"""Header that marks a proxied call, whose certificate identifies the proxy and not the user."""


class Authenticator:
    """Sends requests to ``store`` as the calling user. Methods raise AccessRefused if denied."""

    def __init__(self, store: StoreClient) -> None:
        self._store = store

    async def ask(self, peer: Peer, request: Any) -> Any:
        """Send a request to the store with the permissions of the gRPC caller; return the response.

        The caller is identified by the auth token in its headers, or else by its client
        certificate. Raises AccessRefused if permission is denied, and the store's other errors.
        """
        headers = dict(peer.headers)
        token = next((headers[name] for name in _TOKENS if name in headers), b"")
        certified = "" if _GATEWAY in headers else peer.certified
        text = token.decode("latin-1").removeprefix("Bearer ")
        return await self._store.on_behalf(OnBehalf(request, text, certified))

    async def check_known(self, peer: Peer) -> None:
        """Reject a caller that is not authenticated."""
        await self.ask(peer, MayEnter())

    async def check_administrator(self, peer: Peer) -> None:
        """Reject a caller that does not have the ``root`` role."""
        await self.ask(peer, MayAdminister())
