"""Signed auth tokens for etcd users: valid on every member until the user or password changes.

A token covers the user name, the auth revision at which the password was set, and the issue time.
It expires ``TTL_S`` after issue or after its last use on this member, like etcd's simple tokens.
The signing key is generated when authentication is enabled and dropped when it is disabled. A group
restored from a snapshot has no key until the first user authenticates.
"""

import hashlib
import hmac

from kube_actors.store.auth.accounts import Accounts
from kube_actors.store.messages import AccessRefused, OnBehalf, Refusal, User

TTL_S = 300
"""etcd's default."""
SWEEP_AT = 1024
"""Number of tracked tokens at which expired ones are swept."""


class Tokens:
    """Issues and verifies auth tokens, and remembers when each was last used on this member.

    All times are wall-clock seconds.
    """

    def __init__(self) -> None:
        self._last_used_s: dict[str, float] = {}
        self._sweep_at = SWEEP_AT

    def issue(self, accounts: Accounts, name: str, since: int, now_s: float) -> str:
        """Issue a token for a user whose password was just checked.

        ``since`` is the auth revision at which the checked password was set. Raises AccessRefused
        if the password has changed since, or with INVALID_TOKEN if there is no signing key.
        """
        user = accounts.find(name)
        if not accounts.enabled:
            raise AccessRefused(Refusal.NOT_ENABLED)
        if user is None or not user.password or user.since != since:
            raise AccessRefused(Refusal.WRONG_PASSWORD)
        if not accounts.token_key:
            raise AccessRefused(Refusal.INVALID_TOKEN)
        return _sign_token(accounts.token_key, user, int(now_s))

    def authenticate(self, accounts: Accounts, message: OnBehalf, now_s: float) -> tuple[str, int]:
        """Authenticate an etcd request, and return its user name and the current auth revision.

        The result is ``("", 0)`` for an anonymous request. A token takes precedence over a
        certificate. Raises AccessRefused for an invalid token.
        """
        if not accounts.enabled:
            return "", 0
        name = message.certified
        if message.token:
            name = self.verify(accounts, message.token, now_s)
        return name, accounts.revision if name else 0

    def verify(self, accounts: Accounts, token: str, now_s: float) -> str:
        """Verify a token and return its user's name. Raises AccessRefused."""
        payload, _, _ = token.rpartition(".")
        issue_time, _, name = payload.partition(".")
        user = accounts.find(_unhex(name))
        if (
            user is None
            or not issue_time.isdecimal()
            or len(issue_time) > 19
            or not accounts.token_key
        ):
            raise AccessRefused(Refusal.INVALID_TOKEN)
        expected = _sign_token(accounts.token_key, user, int(issue_time))
        expires_s = max(int(issue_time), self._last_used_s.get(token, 0)) + TTL_S
        if not hmac.compare_digest(token.encode(), expected.encode()) or now_s > expires_s:
            raise AccessRefused(Refusal.INVALID_TOKEN)
        self._last_used_s[token] = now_s
        if len(self._last_used_s) >= self._sweep_at:
            self._last_used_s = {
                token: used_s
                for token, used_s in self._last_used_s.items()
                if used_s + TTL_S > now_s
            }
            self._sweep_at = 2 * len(self._last_used_s) + SWEEP_AT
        return user.name


def _sign_token(key: bytes, user: User, issued_s: int) -> str:
    payload = f"{issued_s}.{user.name.encode().hex()}"
    digest = hmac.new(key, f"{payload}.{user.since}".encode(), hashlib.sha256)
    return f"{payload}.{digest.hexdigest()}"


def _unhex(name: str) -> str:
    try:
        return bytes.fromhex(name).decode()
    except ValueError:
        return ""
