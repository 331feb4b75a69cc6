"""API errors for requests that no API server answered.

Each is a ``StatusError``, so one handler covers all failures of a request: 503 if it was not
processed, and 504 if its outcome is unknown. Each is also an instance of the ``ActorError`` that
caused it, which tells it apart from a server's response.
"""

from typing import Any

import attrs

from kube_actors.actor import ActorCrashed, ActorError, DeadlineExceeded, Overloaded, Unreachable
from kube_actors.api import StatusError


class NoResponse(StatusError, ActorError):
    """No API server responded to a request."""

    _cause: ActorError

    def __init__(self, cause: Any) -> None:
        if isinstance(cause, Unreachable | Overloaded):
            super().__init__(503, "ServiceUnavailable", f"no API server is available: {cause}")
        else:
            super().__init__(504, "Timeout", f"the outcome of the request is unknown: {cause}")
        for name, value in attrs.asdict(cause).items():
            object.__setattr__(self, name, value)
        object.__setattr__(self, "_cause", cause)

    def as_message(self) -> ActorError:
        """Return the underlying transport failure, which is a registered message."""
        return self._cause

    def __reduce__(self) -> tuple[Any, ...]:
        return type(self), (self._cause,)


class ConnectionLost(NoResponse, ActorCrashed):
    """The API server stopped or was disconnected while it had the request."""


class RequestTimedOut(NoResponse, DeadlineExceeded):
    """The API server did not respond in time."""


class ServerUnreachable(NoResponse, Unreachable):
    """No API server received the request."""


class ServerOverloaded(NoResponse, Overloaded):
    """The API server's mailbox had no room for the request."""


_BY_CAUSE: dict[type[ActorError], type[NoResponse]] = {
    ActorCrashed: ConnectionLost,
    DeadlineExceeded: RequestTimedOut,
    Unreachable: ServerUnreachable,
    Overloaded: ServerOverloaded,
}


def api_error(error: ActorError) -> ActorError:
    """Return the API error for a transport failure; other errors, such as ``ActorEnded``, stay."""
    kind = _BY_CAUSE.get(type(error))
    return error if kind is None else kind(error)
