"""Rate-limited and deduplicated warnings.

Redialling a dead peer, or accepting without free file descriptors, repeats the same error often.
"""

import logging
from collections.abc import Callable

import anyio

logger = logging.getLogger(__name__)

LOGGED_MAX = 1000
"""Number of warnings remembered for deduplication."""
REPEAT_INTERVAL_S = 60.0
"""Minimum interval between identical warnings."""


def rate_limited(log: Callable[[str], None]) -> Callable[[str], None]:
    """Wrap the logging callback ``log`` so that it gets each text at most once a minute.

    Every text is remembered, so use it only where there are few distinct ones.
    """
    next_allowed_s: dict[str, float] = {}

    def log_if_due(text: str) -> None:
        now = anyio.current_time()
        if now >= next_allowed_s.get(text, now):
            next_allowed_s[text] = now + REPEAT_INTERVAL_S
            log(text)

    return log_if_due


class RateLimitedLog:
    """Logs each warning about a peer only once, remembering the last ``LOGGED_MAX`` warnings."""

    def __init__(self, name: str) -> None:
        self._name = name
        self._logged: dict[tuple[str, str], None] = {}

    def warn_once(self, peer: str, text: str) -> None:
        """Log a warning about a peer, unless it was logged since the last ``forget``."""
        if (peer, text) not in self._logged:
            self._logged[peer, text] = None
            if len(self._logged) > LOGGED_MAX:
                del self._logged[next(iter(self._logged))]
            logger.warning("%s: %s: %s", self._name, peer, text)

    def forget(self, peer: str) -> None:
        """Allow warnings about a peer to be logged again; called once the peer has connected."""
        for key in [key for key in self._logged if key[0] == peer]:
            del self._logged[key]
