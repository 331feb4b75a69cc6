"""Passes the API server's warnings on to the user, as client-go does."""

import logging
from typing import Final

from kube_actors.client.messages import ApiRequest
from kube_actors.serialization import printable

_log = logging.getLogger("kube_actors.client")
_REMEMBERED_MAX: Final = 1000


class WarningLog:
    """Logs each text once, with the first request that it came for.

    It does not use ``warnings``: under ``-W error``, a write that has succeeded would raise.
    """

    def __init__(self) -> None:
        self._seen: dict[str, None] = {}

    def add(self, request: ApiRequest, texts: tuple[str, ...]) -> None:
        """Log those of a response's warnings that are new."""
        self.say(f"{request.method} {request.path}", *texts)

    def say(self, subject: str, *texts: str) -> None:
        """Log the texts that are new, each after ``subject``."""
        for text in texts:
            if text not in self._seen:
                self._seen[text] = None
                _log.warning("%s", printable(f"{subject}: {text}"))
            if len(self._seen) > _REMEMBERED_MAX:
                del self._seen[next(iter(self._seen))]
