"""What stands for a user and his password: signed, good at every member, and dead with either.

A token says who, since which auth revision he has his password, and when it was issued. It lives
``TTL_S`` after that, or after it was last used at this member, as etcd's simple tokens do. The key
that signs them is drawn when authentication is enabled and forgotten when it is disabled; a group
that was restored from a snapshot has none until the first user comes.
"""

import hashlib
import hmac

from kube_actors.store.access.accounts import Accounts
from kube_actors.store.messages import AccessRefused, OnBehalf, Refusal, User

TTL_S = 300
"""etcd's default."""
SWEEP_AT = 1024
"""So many tokens are remembered before those that are over are looked for."""


class Tokens:
    """The tokens that were used here lately; times are wall-clock seconds."""

    def __init__(self) -> None:
        self._used_s: dict[str, float] = {}
        self._sweep_at = SWEEP_AT

    def issue(self, accounts: Accounts, name: str, since: int, now_s: float) -> str:
        """Make a token. Raises AccessRefused if the password that was checked is his no more, and
        for INVALID_TOKEN while there is no key to sign with.
        """
        user = accounts.find(name)
        if not accounts.enabled:
            raise AccessRefused(Refusal.NOT_ENABLED)
        if user is None or not user.password or user.since != since:
            raise AccessRefused(Refusal.WRONG_PASSWORD)
        if not accounts.token_key:
            raise AccessRefused(Refusal.INVALID_TOKEN)
        return _signed(accounts.token_key, user, int(now_s))

    def asker(self, accounts: Accounts, message: OnBehalf, now_s: float) -> tuple[str, int]:
        """Return who asks and the auth revision at which he is known; nobody is "" and 0.

        A token counts for more than a certificate. Raises AccessRefused for one that is void.
        """
        if not accounts.enabled:
            return "", 0
        name = message.certified
        if message.token:
            name = self.holder(accounts, message.token, now_s)
        return name, accounts.revision if name else 0

    def holder(self, accounts: Accounts, token: str, now_s: float) -> str:
        """Return whom a token stands for. Raises AccessRefused."""
        said, _, _ = token.rpartition(".")
        issued, _, name = said.partition(".")
        user = accounts.find(_unhex(name))
        if user is None or not issued.isdecimal() or len(issued) > 19 or not accounts.token_key:
            raise AccessRefused(Refusal.INVALID_TOKEN)
        expected = _signed(accounts.token_key, user, int(issued))
        alive_s = max(int(issued), self._used_s.get(token, 0)) + TTL_S
        if not hmac.compare_digest(token.encode(), expected.encode()) or now_s > alive_s:
            raise AccessRefused(Refusal.INVALID_TOKEN)
        self._used_s[token] = now_s
        if len(self._used_s) >= self._sweep_at:
            self._used_s = {one: at for one, at in self._used_s.items() if at + TTL_S > now_s}
            self._sweep_at = 2 * len(self._used_s) + SWEEP_AT
        return user.name


def _signed(key: bytes, user: User, issued_s: int) -> str:
    said = f"{issued_s}.{user.name.encode().hex()}"
    digest = hmac.new(key, f"{said}.{user.since}".encode(), hashlib.sha256)
    return f"{said}.{digest.hexdigest()}"


def _unhex(name: str) -> str:
    try:
        return bytes.fromhex(name).decode()
    except ValueError:
        return ""
