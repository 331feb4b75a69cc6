"""Unwrapping of exception groups that contain a single exception.

A task group raises a group even for a single failure, but users of our context managers expect the
exception itself. Groups of several exceptions are left as they are.
"""


def unwrap_single(group: BaseException) -> BaseException:
    """Unwrap nested exception groups that contain exactly one exception."""
    error = group
    while isinstance(error, BaseExceptionGroup) and len(error.exceptions) == 1:
        error = error.exceptions[0]
    return error
