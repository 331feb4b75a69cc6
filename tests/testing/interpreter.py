"""A ``python`` that has already imported the package, for tests whose subject is not its start."""

import atexit
import functools
import sys
from contextlib import ExitStack
from pathlib import Path

from tests.examples.preloaded import preloaded_programs
from tests.namespaces import offline


@functools.cache
def preloaded_python():
    """Return its path. It takes a file or ``-m MODULE``, and no other option."""
    stack = ExitStack()
    atexit.register(stack.close)
    return str(stack.enter_context(preloaded_programs()) / "python")


def preloaded_pytest():
    """Return the command for pytest, without the warnings about imported and frozen modules."""
    ignored = ("Module already imported", "It looks like `register_random`")
    return [preloaded_python(), "-m", "pytest", *(f"-Wignore:{text}" for text in ignored)]


def offline_module(name):
    """Return the command that runs a module in a network with only loopback."""
    if "-n" not in offline():  # It takes a user namespace too.
        return [*offline(), sys.executable, "-m", name]
    return [preloaded_python(), str(Path(__file__).with_name("run_offline.py")), name]
