"""Runs Python in forks of a server that has run a cluster, for tests whose subject is not a start.

Imports and generated code are most of a start. A fork gets its own arguments, directory,
environment and standard streams, and a network namespace on request. Its parent, its hash seed and
its other namespaces are the server's. Each pytest worker starts one server, when it first needs it.
"""

from tests.fork_server.commands import (
    offline_module,
    preloaded_programs,
    preloaded_pytest,
    preloaded_python,
)
from tests.fork_server.forked import Forked, run_forked

__all__ = [
    "Forked",
    "offline_module",
    "preloaded_programs",
    "preloaded_pytest",
    "preloaded_python",
    "run_forked",
]
