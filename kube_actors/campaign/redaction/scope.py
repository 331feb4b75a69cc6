"""The redactor of one search, which learns the Secrets of all runs, in whichever process."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Any, Final

from kube_actors.campaign.redaction.redactor import Redactor

_CURRENT: Final[ContextVar[Redactor | None]] = ContextVar("redactor", default=None)


def current_redactor() -> Redactor:
    """Return the redactor of the enclosing ``redacting`` block, or else a new, empty one."""
    return _CURRENT.get() or Redactor()


@contextmanager
def redacting() -> Iterator[Redactor]:
    """Collect the Secrets of the block's runs, and redact the message of its exception.

    Nested blocks share one redactor.
    """
    redactor = current_redactor()
    token = _CURRENT.set(redactor)
    try:
        yield redactor
    except Exception as error:
        redactor.error(error)
        raise
    finally:
        _CURRENT.reset(token)


class WithSecrets:
    """Wraps a worker's result, so that the process that unpickles it learns the worker's Secrets.

    That process gets the bare result.
    """

    def __init__(self, result: object) -> None:
        self._result = result

    def __reduce__(self) -> tuple[Callable[..., Any], tuple[Redactor, object]]:
        return _unwrap, (current_redactor(), self._result)


def _unwrap(redactor: Redactor, result: object) -> object:
    current_redactor().update(redactor)
    return result
