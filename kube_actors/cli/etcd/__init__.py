"""etcd's API in front of the store, or a real etcd behind it, for the commands that serve.

The door opens to certificates made for it, over a Unix socket to this user, and to every local
process only when that is asked for in so many words. Without the extra each of them says how to
get it.
"""

from kube_actors.cli.etcd.engine import store_engine
from kube_actors.cli.etcd.extra import load_etcd
from kube_actors.cli.etcd.listener import listen_of, serve_cluster, serve_master, usage_lines

__all__ = [
    "listen_of",
    "load_etcd",
    "serve_cluster",
    "serve_master",
    "store_engine",
    "usage_lines",
]
