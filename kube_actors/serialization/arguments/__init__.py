"""Checks the arguments of the public API against their annotations, when a call is made.

A value that cannot work is refused with the argument's name and the remedy. One that may have
worked in a released program, such as ``"yes"`` for a flag, gets a warning and is passed on.
Every argument in seconds also takes a duration such as ``"5m"``, or a ``timedelta``.
"""

from kube_actors.serialization.arguments.calls import (
    BadArgument,
    checked,
    checked_as,
    warn_caller,
    warn_ignored,
)

__all__ = ["BadArgument", "checked", "checked_as", "warn_caller", "warn_ignored"]
