"""Password hashing off the event loop, one at a time, as untrusted clients can trigger it."""

from collections.abc import Callable
from functools import partial
from typing import TypeVar

import anyio

from kube_actors.actor import Overloaded
from kube_actors.actor.loop import run_in_thread
from kube_actors.store.auth import SALT_BYTES, hash_password, password_matches

Entropy = Callable[[int], bytes]
"""Returns the given number of cryptographically random bytes, like ``os.urandom``."""
T = TypeVar("T")

WAITING_MAX = 100
"""Maximum number of queued hashing requests; further ones raise ``Overloaded``."""


class Passwords:
    """Hashes and verifies passwords in a worker thread, one at a time per etcd server."""

    def __init__(self, entropy: Entropy) -> None:
        self._entropy = entropy
        self._limiter: anyio.CapacityLimiter | None = None

    async def hashed(self, password: str) -> bytes:
        """Return the salted hash to store for a password."""
        return await self._aside(partial(hash_password, password, self._entropy(SALT_BYTES)))

    async def matches(self, password: str, kept: bytes) -> bool:
        """Check a password against the stored hash ``kept``."""
        return await self._aside(partial(password_matches, password, kept))

    async def _aside(self, work: Callable[[], T]) -> T:
        if self._limiter is None:
            self._limiter = anyio.CapacityLimiter(1)
        if self._limiter.statistics().tasks_waiting >= WAITING_MAX:
            raise Overloaded("passwords")
        return await run_in_thread(work, limiter=self._limiter)
