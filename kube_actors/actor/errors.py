"""Errors of calls and streams between actors, serializable as messages.

Everything a call or stream raises is an ``ActorError``: either one of the runtime errors below, or
one that a component declares with ``@message`` and returns with ``Delivery.fail``. After
``DeadlineExceeded`` or ``ActorCrashed`` the outcome of the call is unknown. After ``Unreachable``
or ``Overloaded`` the call was not executed.
"""

import attrs

from kube_actors.actor.message import message


class ActorError(Exception):
    """Base of everything that can be raised through a call or a stream."""

    def as_message(self) -> "ActorError":
        """Return the error that another actor receives when a request is failed with this one."""
        return self

    def __str__(self) -> str:
        cls: type = type(self)
        if not attrs.has(cls):
            return super().__str__()
        fields = [field.name for field in attrs.fields(cls)]
        if fields == ["text"]:
            return str(getattr(self, fields[0]))
        return ", ".join(f"{name}={getattr(self, name)!r}" for name in fields)


class ExternalError(Exception):
    """Base class for actor crashes caused by the environment, such as a full disk, not by a bug.

    The supervisor logs it in one line without a traceback, and only once if restarts keep hitting
    the same error.
    """


@message("actor.malformed")
class MalformedMessage(ActorError, ValueError):
    """A message is invalid: unknown tag, wrong fields, wrong types or bad msgpack."""

    text: str


@message("actor.unreachable")
class Unreachable(ActorError):
    """No actor has this address; the message was not received."""

    address: str

    def __str__(self) -> str:
        return f"no actor is reachable at {self.address}"


@message("actor.deadline_exceeded")
class DeadlineExceeded(ActorError):
    """No reply arrived in time; the message may or may not have been processed."""

    text: str


@message("actor.overloaded")
class Overloaded(ActorError):
    """The mailbox of ``address`` is full; the message was not received."""

    address: str

    def __str__(self) -> str:
        return f"{self.address} is overloaded: its mailbox is full"


@message("actor.crashed")
class ActorCrashed(ActorError):
    """The actor at ``address`` exited, or its link broke, while the call or stream was open."""

    address: str

    def __str__(self) -> str:
        return f"{self.address} exited or was disconnected before it replied"


@message("actor.ended")
class ActorEnded(ActorCrashed):
    """The calling actor itself has exited, so all its new calls and streams fail immediately."""

    def __str__(self) -> str:
        return (
            f"{self.address} has ended and can no longer send requests; its cluster may have "
            "stopped"
        )
