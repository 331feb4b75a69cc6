"""The command line: ``kube-actors up``, ``demo``, ``status``, ``chaos``.

Every command prints what it did, and reports an error in one line with the remedy. Exit codes: 0
success, 1 failure, 2 usage error, 3 cluster read-only or unreachable, 141 the output's reader has
left. All printing goes through ``output``, which escapes control characters.
"""

from kube_actors.cli.command import main

__all__ = ["main"]
