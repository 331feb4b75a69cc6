"""Token manager: requests, caches and renews pods' service account tokens.

As in pkg/kubelet/token, a token is renewed after 80% of its lifetime or after one day. If renewal
fails, the old token is used until it expires.
"""

from collections.abc import Callable, Iterable
from typing import Any

import anyio
import orjson
from attrs import field

from kube_actors._base.frozen import define, frozen
from kube_actors.actor import ActorError, Blob, Tasks
from kube_actors.api import Object, StatusError, from_status
from kube_actors.client import ApiRequest, Client
from kube_actors.node.volumes import Token

TOKEN_AGE_S_MAX = 86_400.0
RENEW_AT_FRACTION = 0.8
RETRY_S = 10.0


class TokenUnavailable(Exception):
    """A pod has no valid token, and the request for one failed."""


@frozen
class _IssuedToken:
    text: str = field(repr=False)
    renew_s: float
    ends_s: float


@define(eq=False)
class _PodTokenCache:
    """One pod's tokens, and the cancel scope of its renewal timer."""

    tokens: dict[Token, _IssuedToken] = field(factory=dict)
    renewal: anyio.CancelScope = field(factory=anyio.CancelScope)


class PodTokens:
    """Caches and renews the service account tokens of a node's pods.

    The callback ``changed`` gets a pod's UID when its token files have to be rewritten.
    """

    def __init__(self, client: Client, tasks: Tasks, changed: Callable[[str], None]) -> None:
        self._client = client
        self._tasks = tasks
        self._changed = changed
        self._by_pod: dict[str, _PodTokenCache] = {}

    async def issue(self, pod: Object, tokens: Iterable[Token]) -> dict[Token, str]:
        """Return the pod's service account tokens, requesting those that are missing or due.

        ``tokens`` describes the ones that its projected volumes ask for. Raises TokenUnavailable.
        """
        uid, clock = pod["metadata"]["uid"], self._client.actor.clock
        cached = self._by_pod.setdefault(uid, _PodTokenCache())
        for token in tokens:
            known = cached.tokens.get(token)
            if known is not None and clock.now() < known.renew_s:
                continue
            try:
                cached.tokens[token] = await self._request_token(pod, token)
            except (StatusError, ActorError) as error:
                if known is None or clock.now() >= known.ends_s:
                    self._renew_at(uid, cached, clock.now())
                    raise TokenUnavailable(f"failed to fetch token: {error}") from error
        self._renew_at(uid, cached, min(issued.renew_s for issued in cached.tokens.values()))
        return {token: issued.text for token, issued in cached.tokens.items()}

    def forget(self, uid: str) -> None:
        """Drop a pod's tokens and stop renewing them."""
        cached = self._by_pod.pop(uid, None)
        if cached is not None:
            cached.renewal.cancel()

    def _renew_at(self, uid: str, cached: _PodTokenCache, due_s: float) -> None:
        cached.renewal.cancel()
        cached.renewal = anyio.CancelScope()
        delay_s = max(due_s - self._client.actor.clock.now(), RETRY_S)
        self._tasks.start_soon(self._renew, uid, cached.renewal, delay_s)

    async def _renew(self, uid: str, scope: anyio.CancelScope, delay_s: float) -> None:
        with scope:
            await anyio.sleep(delay_s)
            self._changed(uid)

    async def _request_token(self, pod: Object, token: Token) -> _IssuedToken:
        metadata = pod["metadata"]
        account = pod["spec"].get("serviceAccountName") or "default"
        path = f"/api/v1/namespaces/{metadata['namespace']}/serviceaccounts/{account}/token"
        bound = {
            "kind": "Pod",
            "apiVersion": "v1",
            "name": metadata["name"],
            "uid": metadata["uid"],
        }
        spec: dict[str, Any] = {
            "audiences": [token.audience] if token.audience else [],
            "expirationSeconds": token.expiration_s,
            "boundObjectRef": bound,
        }
        body = {"apiVersion": "authentication.k8s.io/v1", "kind": "TokenRequest", "spec": spec}
        requested_s = self._client.actor.clock.now()
        response = await self._client.raw(ApiRequest("POST", path, body=Blob(orjson.dumps(body))))
        answer = orjson.loads(response.body)
        if response.status >= 300:
            raise from_status(answer, response.status)
        life_s = float(answer["spec"]["expirationSeconds"])
        renew_s = requested_s + min(RENEW_AT_FRACTION * life_s, TOKEN_AGE_S_MAX)
        return _IssuedToken(answer["status"]["token"], renew_s, requested_s + life_s)
