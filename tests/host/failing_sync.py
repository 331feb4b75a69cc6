"""Replaces the system call that syncs the log on this platform, so that tests can make it fail."""

import fcntl
import os


def replace_sync(monkeypatch, function):
    """Call ``function`` with the descriptor, in place of ``fdatasync`` or ``F_FULLFSYNC``."""
    if not hasattr(fcntl, "F_FULLFSYNC"):
        monkeypatch.setattr(os, "fdatasync", function)
        return
    real = fcntl.fcntl

    def control(descriptor, command, *rest):
        is_sync = command == fcntl.F_FULLFSYNC
        return function(descriptor) if is_sync else real(descriptor, command, *rest)

    monkeypatch.setattr(fcntl, "fcntl", control)
