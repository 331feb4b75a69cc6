"""Stock servers: the machine's PostgreSQL, Redis, Valkey, memcached and nginx as official images.

``SERVERS`` holds what each official image promises: its user, paths, arguments and stop signal.
``locate`` finds the program on this machine, and ``lay_out`` writes the files that a container gets
beside it. The version is the machine's, whatever the tag says: ``describe`` names it.
"""

from kube_actors.node.images.stock.files import STOCK_DIRECTORY, Layout, lay_out
from kube_actors.node.images.stock.programs import (
    describe,
    locate,
    missing_program,
    other_version,
    version_clause,
)
from kube_actors.node.images.stock.servers import SERVERS, Server, for_mounts, server_for

__all__ = [
    "SERVERS",
    "STOCK_DIRECTORY",
    "Layout",
    "Server",
    "describe",
    "for_mounts",
    "lay_out",
    "locate",
    "missing_program",
    "other_version",
    "server_for",
    "version_clause",
]
