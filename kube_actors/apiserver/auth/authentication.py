"""Authentication by client certificate, or by static, service account, bootstrap or OIDC token.

An invalid credential, including an empty token, gets a 401. A request without one is
``system:anonymous``, which authorization mostly denies (403).
"""

import hmac
from collections.abc import Awaitable, Callable
from typing import TYPE_CHECKING, Any

from kube_actors._base.frozen import frozen
from kube_actors.api import aggregate, errors
from kube_actors.apiserver.auth.accounts import user_of_token
from kube_actors.apiserver.auth.bootstrap_tokens import bootstrap_user
from kube_actors.apiserver.auth.tokens import InvalidToken, Signer
from kube_actors.apiserver.cache import WatchCache
from kube_actors.apiserver.config import ApiServerConfig
from kube_actors.apiserver.request import ANONYMOUS, Credentials, User

if TYPE_CHECKING:
    from kube_actors.apiserver.oidc import IdTokens

AUTHENTICATED = "system:authenticated"
_API_AUDIENCE = "https://kubernetes.default.svc"


def audiences(config: ApiServerConfig) -> tuple[str, ...]:
    """Return the audiences whose tokens this API accepts."""
    return config.api_audiences or (config.issuer, _API_AUDIENCE)


@frozen
class Verified:
    """The result of verifying a bearer token: its user, and the requested audiences it is for."""

    user: User
    audiences: tuple[str, ...]


@frozen
class Tokens:
    """Bearer token authenticator, using the keys in ``config`` and the objects in ``cache``."""

    config: ApiServerConfig
    signer: Signer | None
    cache: WatchCache
    others: "tuple[IdTokens, ...]" = ()

    async def verify(
        self,
        token: str,
        now_s: float,
        catch_up: Callable[[], Awaitable[object]],
        wanted: tuple[str, ...] = (),
    ) -> Verified | None:
        """Return the token's user and audiences, or None if it is invalid.

        ``wanted`` are the audiences to accept, by default the API server's. A service account token
        may name an account or pod that is not in the watch cache yet, because another apiserver
        issued it and this one lags behind. Such a token is checked again after awaiting
        ``catch_up``, which brings the cache up to date.
        """
        own = audiences(self.config)
        claims = self._claims(token, now_s, wanted or own)
        if claims is None:
            # Other token types are valid only for the API server's own audiences.
            meant = _common(wanted or own, own)
            owner = await self._owner(token, now_s) if meant else None
            return Verified(_authenticated(owner), meant) if owner is not None else None
        account = self._account(claims, token, now_s)
        if account is None:
            await catch_up()
            account = self._account(claims, token, now_s)
        meant = _common(wanted or own, claims.get("aud") or own)
        if account is None or not meant:
            return None
        return Verified(_authenticated(account), meant)

    def fault(self, token: str, now_s: float, wanted: tuple[str, ...]) -> str:
        """Return the TokenReview error message for a token that ``verify`` rejected."""
        reasons = ["invalid bearer token"]
        if self.signer is not None and token.count(".") == 2:
            try:
                self.signer.verify(token, now_s=now_s, audiences=wanted or audiences(self.config))
                reasons.append("service account token has been invalidated")
            except InvalidToken as error:
                reasons.append(str(error))
        return aggregate(reasons)

    async def _owner(self, token: str, now_s: float) -> User | None:
        """Return the user of a static, bootstrap or OIDC token, or None."""
        owner = self._static_owner(token)
        if owner is None and self.config.bootstrap_tokens:
            owner = bootstrap_user(token, self.cache, now_s)
        for issuer in () if owner is not None else self.others:
            found = await issuer.owner_of(token, now_s)
            if found is not None:
                return User(*found)
        return owner

    def _static_owner(self, token: str) -> User | None:
        for known, owner in self.config.static_tokens.items():
            if token and hmac.compare_digest(known.encode(), token.encode()):
                return User(owner.user, owner.groups)
        return None

    def _claims(self, token: str, now_s: float, wanted: tuple[str, ...]) -> dict[str, Any] | None:
        if self.signer is None or token.count(".") != 2:
            return None
        try:
            return self.signer.verify(token, now_s=now_s, audiences=wanted)
        except InvalidToken:
            return None

    def _account(self, claims: dict[str, Any], token: str, now_s: float) -> User | None:
        try:
            return user_of_token(claims, token, self.cache, now_s)
        except KeyError, TypeError, AttributeError:
            return None


async def authenticate(
    credentials: Credentials,
    tokens: Tokens,
    now_s: float,
    catch_up: Callable[[], Awaitable[object]],
) -> User:
    """Return the user that a request's credentials identify; raises ``StatusError`` 401.

    ``catch_up`` waits until the watch cache is current. It is called before a token is rejected
    because its service account or pod is missing.
    """
    if credentials.bearer is not None:
        verified = await tokens.verify(credentials.bearer, now_s, catch_up)
        if verified is None:
            raise errors.unauthorized()
        return verified.user
    if credentials.user is not None:
        return _authenticated(credentials.user)
    if not tokens.config.anonymous:
        raise errors.unauthorized()
    return ANONYMOUS


def _common(wanted: tuple[str, ...], given: str | list[str] | tuple[str, ...]) -> tuple[str, ...]:
    given = [given] if isinstance(given, str) else given
    return tuple(each for each in wanted if each in given)


def _authenticated(user: User) -> User:
    if AUTHENTICATED in user.groups or user.name == ANONYMOUS.name:
        return user
    return User(user.name, (*user.groups, AUTHENTICATED), user.uid, user.extra, user.grants)
