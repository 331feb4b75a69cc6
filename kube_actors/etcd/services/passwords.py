"""Password hashing off the event loop, one at a time, as untrusted clients can trigger it."""

from collections.abc import Callable
from functools import partial
from typing import TypeVar

import anyio
from anyio import to_thread

from kube_actors.actor import Overloaded
from kube_actors.store.auth import SALT_BYTES, hash_password, is_password

Entropy = Callable[[int], bytes]
"""So many bytes that nobody can guess, as ``os.urandom`` gives."""
T = TypeVar("T")

WAITING_MAX = 100
"""So many wait for their turn; to the next it is said that they are too many."""


class Passwords:
    """One per door."""

    def __init__(self, entropy: Entropy) -> None:
        self._entropy = entropy
        self._limiter: anyio.CapacityLimiter | None = None

    async def hashed(self, password: str) -> bytes:
        """Return what to keep of a password."""
        return await self._aside(partial(hash_password, password, self._entropy(SALT_BYTES)))

    async def matches(self, password: str, kept: bytes) -> bool:
        """Compare a password with what was kept of one."""
        return await self._aside(partial(is_password, password, kept))

    async def _aside(self, work: Callable[[], T]) -> T:
        if self._limiter is None:
            self._limiter = anyio.CapacityLimiter(1)
        if self._limiter.statistics().tasks_waiting >= WAITING_MAX:
            raise Overloaded("passwords")
        return await to_thread.run_sync(work, limiter=self._limiter)
