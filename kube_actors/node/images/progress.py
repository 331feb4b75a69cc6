"""Progress reports for copying or pulling an image. Commands print them; the library does not."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Literal, NamedTuple

Meter = Callable[[int, int], None]
"""A progress callback, which gets the number of bytes transferred and the total."""


class Transfer(NamedTuple):
    """An image that is being copied into the store, from the engine or registry ``source``."""

    image: str
    kind: Literal["copy", "pull"]
    source: str
    done_bytes: int = 0
    total_bytes: int = 0
    state: Literal["running", "stored", "failed"] = "running"


_observers: list[Callable[[Transfer], None]] = []


@contextmanager
def observing_transfers(observer: Callable[[Transfer], None]) -> Iterator[None]:
    """Call ``observer`` with the progress of this process's image transfers during the block.

    The observer is called in the transfer's thread. An image that is already stored has no
    transfer.
    """
    _observers.append(observer)
    try:
        yield
    finally:
        _observers.remove(observer)


@contextmanager
def metering(transfer: Transfer, meter: Meter | None) -> Iterator[Meter]:
    """Yield a progress callback that reports to ``meter`` and to the observers.

    The observers are also notified when the transfer ends.
    """
    latest: Transfer | None = None

    def publish(step: Transfer) -> None:
        for observer in tuple(_observers):
            observer(step)

    def report(done_bytes: int, total_bytes: int) -> None:
        nonlocal latest
        if meter:
            meter(done_bytes, total_bytes)
        latest = transfer._replace(done_bytes=done_bytes, total_bytes=total_bytes)
        publish(latest)

    try:
        yield report
    except BaseException:
        if latest:
            publish(latest._replace(state="failed"))
        raise
    if latest:
        publish(latest._replace(state="stored"))
