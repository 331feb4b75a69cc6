"""The etcd v3 API: a gRPC server for the built-in store, and a client for an external etcd.

``serve_etcd`` is the server; ``engine`` lets a cluster keep its data in an external etcd.
"""

from kube_actors.etcd.addresses import InvalidAddress
from kube_actors.etcd.client_certificates import ClientCertificates
from kube_actors.etcd.etcd_store import EtcdStore, engine
from kube_actors.etcd.private_socket import listen_privately
from kube_actors.etcd.serving import serve_etcd

__all__ = ["EtcdStore", "engine", "serve_etcd"]
