"""Chooses the API server that a client uses: the same one until it fails, then the next.

A server that did not respond is skipped for a while, unless all are failing. The first choice is a
hash of the client's name, which spreads clients across the servers.
"""

from collections.abc import Sequence
from zlib import crc32

from kube_actors.actor import Address

GONE_S = 5.0
"""How long to skip an unreachable server; it may be starting."""
SILENT_S = 30.0
"""How long to skip a server that timed out; it is probably partitioned."""


class ServerList(list[Address]):
    """API server addresses that clients share instead of copying: all use one that is appended."""


class ServerSelector:
    """A client's order of preference among API servers. Times are local clock seconds."""

    def __init__(self, addresses: Sequence[Address], name: str) -> None:
        if not addresses:
            raise ValueError("a client needs at least one API server")
        self.addresses = addresses if isinstance(addresses, ServerList) else tuple(addresses)
        self._first = crc32(name.encode()) % len(self.addresses)
        self._doubt_until_s: dict[Address, float] = {}

    def _ring(self) -> list[Address]:
        return [*self.addresses[self._first :], *self.addresses[: self._first]]

    def order(self, now_s: float) -> list[Address]:
        """Return the servers to try, preferred first; all of them if all have failed recently."""
        ring = self._ring()
        trusted = [each for each in ring if self._doubt_until_s.get(each, now_s) <= now_s]
        return trusted or ring

    def preferred(self, now_s: float) -> Address:
        """Return the server to try first, even if all have failed recently."""
        return self.order(now_s)[0]

    def avoid(self, address: Address, now_s: float, doubt_s: float = 0.0) -> None:
        """Stop preferring an API server, and skip it entirely for ``doubt_s`` seconds.

        Pass 0 for a server that did respond, so that it remains a fallback.
        """
        if doubt_s > 0:
            self._doubt_until_s[address] = now_s + doubt_s
        if self.addresses[self._first] == address:
            self._first = (self._first + 1) % len(self.addresses)
