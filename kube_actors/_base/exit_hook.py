"""The hook with which a test runner reads a cluster before an exception shuts it down."""

from collections.abc import Awaitable, Callable
from contextvars import ContextVar
from typing import Final

BEFORE_FAILED_EXIT: Final[ContextVar[Callable[[object, BaseException], Awaitable[None]] | None]] = (
    ContextVar("before_failed_exit", default=None)
)
"""Awaited with the cluster and the exception that leaves its ``async with`` block."""
