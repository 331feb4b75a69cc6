"""etcd options of the serving commands: expose the store as etcd, or use an external etcd.

The endpoint accepts dedicated client certificates, or this user over a Unix socket. It is open to
all local processes only after an explicit opt-in. If the ``etcd`` extra is missing, the error says
how to install it.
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
