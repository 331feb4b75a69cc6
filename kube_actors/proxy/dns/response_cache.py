"""DNS response cache, keyed by the query's bytes. Pure.

The key is the whole query except its ID: name, type, letter case and the client's options. An entry
lasts until it expires or the Service that it describes changes.
"""

from collections.abc import Callable
from itertools import islice

QUESTIONS_MAX = 10_000
ORDERS_MAX = 8
"""Maximum number of record orders to rotate through, since many clients use the first address."""


class _Known:
    __slots__ = ("about", "orders", "turn", "until_s", "wires")

    def __init__(self, about: str, orders: int, until_s: float) -> None:
        self.about = about
        self.orders = orders
        self.until_s = until_s
        self.turn = 0
        self.wires: list[bytes] = []


class ResponseCache:
    """A bounded cache of encoded responses; the oldest entries are evicted first."""

    def __init__(self, clock: Callable[[], float]) -> None:
        self._clock = clock
        self._known: dict[bytes, _Known] = {}
        self._about: dict[str, dict[bytes, None]] = {}
        self.query_count = 0
        self.found = 0
        self.changes = 0
        """Count of invalidations: data read before one may be stale."""

    def __len__(self) -> int:
        return len(self._known)

    def find(self, question: bytes) -> bytes | None:
        """Return the cached response to a DNS query, or None on a cache miss.

        For round-robin DNS, a response is cached once for each order of its records, and the orders
        are served in rotation. An entry is a miss if it has expired or does not have all its orders
        yet.
        """
        self.query_count += 1
        known = self._known.get(question[2:])
        if known is None or len(known.wires) < known.orders:
            return None
        if known.until_s and known.until_s <= self._clock():
            self._drop(question[2:])
            return None
        self.found += 1
        known.turn = turn = (known.turn + 1) % known.orders
        return question[:2] + known.wires[turn]

    def next_order(self, question: bytes) -> int:
        """Return how many orderings of this query's records are cached already.

        For round-robin DNS, the caller uses that number to choose the ordering to encode next.
        """
        known = self._known.get(question[2:])
        return len(known.wires) if known is not None else 0

    def keep(
        self, question: bytes, answer: bytes, about: str, *, orders: int = 1, for_s: float = 0.0
    ) -> None:
        """Cache the encoded response to a DNS query.

        ``about`` names the Service (``namespace/name``) whose change invalidates the response, or
        is "" if any change does. ``orders`` is how many orderings of the records to collect for
        round-robin DNS. The entry expires after ``for_s`` seconds; with 0, it stays until it is
        invalidated.
        """
        key = question[2:]
        known = self._known.get(key)
        if known is None:
            if len(self._known) >= QUESTIONS_MAX:
                for oldest in list(islice(self._known, QUESTIONS_MAX // 10)):
                    self._drop(oldest)
            until_s = self._clock() + for_s if for_s else 0.0
            known = self._known[key] = _Known(about, min(orders, ORDERS_MAX), until_s)
            self._about.setdefault(about, {})[key] = None
        if len(known.wires) < known.orders:
            known.wires.append(answer[2:])

    def forget(self, about: str) -> None:
        """Invalidate the cached responses for the Service ``about`` (``namespace/name``).

        Responses that are not tied to a single Service are invalidated too.
        """
        self.changes += 1
        for each in (about, ""):
            for key in self._about.pop(each, ()):
                self._known.pop(key, None)

    def clear(self) -> None:
        """Invalidate all cached responses."""
        self.changes += 1
        self._known.clear()
        self._about.clear()

    def _drop(self, key: bytes) -> None:
        about = self._known.pop(key).about
        keys = self._about[about]
        del keys[key]
        if not keys:
            del self._about[about]
