"""Checks the arguments of the public API against their annotations, when a call is made.

A value that does not fit is refused, with the argument's name and the remedy.
Every argument in seconds also takes a duration such as ``"5m"``, or a ``timedelta``.
"""
