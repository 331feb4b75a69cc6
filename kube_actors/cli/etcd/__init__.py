"""etcd's API in front of the store, or a real etcd behind it, and the store without Kubernetes.

The door opens to certificates made for it, over a Unix socket to this user, and to every local
process only when that is asked for in so many words. Without the extra each of them says how to
get it.
"""

from kube_actors.cli.etcd.door import listen_of, serve_cluster, serve_master
from kube_actors.cli.etcd.engine import store_engine
from kube_actors.cli.etcd.extra import load_etcd
from kube_actors.cli.etcd.standalone import run_store_server

__all__ = [
    "listen_of",
    "load_etcd",
    "run_store_server",
    "serve_cluster",
    "serve_master",
    "store_engine",
]
