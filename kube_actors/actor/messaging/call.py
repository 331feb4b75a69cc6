"""An outstanding call: the future for its reply, and its deadline.

The call is itself the deadline timer, so it costs one object and one heap push.
"""

import math
from typing import Protocol

from kube_actors.actor.address import Address
from kube_actors.actor.loop import Library, Timer, Timers


class Caller(Protocol):
    """The interface through which a pending call reports its timeout to the caller's ``Port``."""

    library: Library
    timers: Timers

    def expire(self, call: "Call") -> None:
        """Fail a call because its deadline has passed."""


class Call(Timer):
    """A request that is waiting for its reply, and also the timer for its deadline.

    ``number`` is its ID. It never expires if ``timeout_s`` is infinite.
    """

    __slots__ = ("number", "port", "slot", "target", "timeout_s")

    def __init__(self, port: Caller, target: Address, number: int, timeout_s: float) -> None:
        self.timers = port.timers
        self.live = timeout_s != math.inf
        self.port = port
        self.target = target
        self.number = number
        self.timeout_s = timeout_s
        self.slot = port.library.slot()

    def fire(self) -> None:
        """Fail the call with a timeout; the timer heap calls this at the deadline."""
        self.port.expire(self)
