"""Turns the library's exceptions into the one-line errors of a command."""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import click


@contextmanager
def as_usage_error(*kinds: type[Exception], prefix: str = "") -> Iterator[None]:
    """Report these exceptions of the block as bad input, with the exit code 2."""
    try:
        yield
    except BrokenPipeError:
        raise  # The reader left, as `head` does; the command ends quietly.
    except kinds as error:
        raise click.UsageError(f"{prefix}{error}") from None


@contextmanager
def as_failure(*kinds: type[Exception], prefix: str = "") -> Iterator[None]:
    """Report these exceptions of the block as a failure, with the exit code 1."""
    try:
        yield
    except kinds as error:
        raise click.ClickException(f"{prefix}{error}") from None


@contextmanager
def server_errors(*kinds: type[Exception], hint: str) -> Iterator[None]:
    """Report what ends a server's event loop, also from inside an exception group.

    The message of one of ``kinds`` is shown as it is. Any other OSError, such as for an address in
    use, gets ``hint`` as advice.
    """
    from kube_actors.actor import Escalated
    from kube_actors.cluster import DataDirectoryError, InvalidConfig
    from kube_actors.host import raising_helper_death
    from kube_actors.serialization import OutputError

    with_own_advice = (click.ClickException, DataDirectoryError, Escalated, OutputError)
    plain: tuple[type[Exception], ...] = (*with_own_advice, *kinds)
    expected: tuple[type[Exception], ...] = (InvalidConfig, MemoryError, OSError, *plain)
    try:
        with raising_helper_death():
            yield
    except Exception as error:
        group = ExceptionGroup("", [error])
        if group.split(expected)[1]:
            raise
        if refused := group.subgroup((InvalidConfig, click.UsageError)):
            raise click.UsageError(first_error(refused)) from None
        if failed := group.subgroup(plain):
            raise click.ClickException(first_error(failed)) from None
        if group.subgroup(MemoryError):
            raise click.ClickException("the process ran out of memory") from None
        raise click.ClickException(f"{first_error(group)} ({hint})") from None


def first_error(group: BaseExceptionGroup[Any]) -> str:
    """Return the message of the first exception in a group, however deeply it is nested."""
    error: BaseException = group
    while isinstance(error, BaseExceptionGroup):
        error = error.exceptions[0]
    return str(error)
