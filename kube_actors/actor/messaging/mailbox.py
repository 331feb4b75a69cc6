"""Mailbox: the bounded queue of messages that an actor has not received yet.

When it is full, ``REJECT`` discards the new message and ``DROP_OLDEST`` discards the oldest. A
discarded call or stream fails immediately with ``Overloaded``; a discarded ``tell`` is lost and
counted.
"""

from collections import deque
from enum import Enum

from kube_actors.actor.messaging.delivery import Delivery


class Overflow(Enum):
    """Overflow policy of a full mailbox."""

    REJECT = "reject"
    DROP_OLDEST = "drop_oldest"


class Mailbox:
    """An actor's FIFO queue of incoming messages, holding at most ``size_max`` of them."""

    __slots__ = ("_items", "_overflow", "accepted", "given_up", "size_max")

    def __init__(self, size_max: int, overflow: Overflow) -> None:
        if size_max < 1:
            raise ValueError(f"a mailbox must hold at least 1 message, not {size_max}")
        self.size_max = size_max
        self.accepted = 0
        self.given_up = 0
        self._overflow = overflow
        # Allocated lazily: most actors rarely or never receive a message.
        self._items: deque[Delivery] | None = None

    def __len__(self) -> int:
        return len(self._items) if self._items else 0

    def put(self, delivery: Delivery) -> Delivery | None:
        """Add a delivery; return the delivery discarded on overflow, if any."""
        if self._items is None:
            self._items = deque()
        if len(self._items) < self.size_max:
            self._items.append(delivery)
            self.accepted += 1
            return None
        self.given_up += 1
        if self._overflow is Overflow.REJECT:
            return delivery
        self._items.append(delivery)
        self.accepted += 1
        return self._items.popleft()

    def take(self) -> Delivery | None:
        """Remove the oldest delivery."""
        return self._items.popleft() if self._items else None
