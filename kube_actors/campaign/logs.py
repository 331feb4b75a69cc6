"""Keeps kube_actors' own log off the terminal during a run, since faults cause many errors."""

import logging
from collections.abc import Callable, Iterator
from contextlib import contextmanager


class _Forwarder(logging.Handler):
    def __init__(self, receive: Callable[[logging.LogRecord], None]) -> None:
        super().__init__()
        self._receive = receive

    def emit(self, record: logging.LogRecord) -> None:
        self._receive(record)


@contextmanager
def captured_logs(receive: Callable[[logging.LogRecord], None]) -> Iterator[None]:
    """Pass the records of the ``kube_actors`` logger to ``receive`` instead of printing them."""
    logger = logging.getLogger("kube_actors")
    handler = _Forwarder(receive)
    propagate = logger.propagate
    logger.propagate = False
    logger.addHandler(handler)
    try:
        yield
    finally:
        logger.removeHandler(handler)
        logger.propagate = propagate
