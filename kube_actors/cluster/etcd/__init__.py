"""Wires etcd's API to listeners: for the store of a cluster, or for a store without Kubernetes.

Every listener follows the same rules: TLS with client certificates, a Unix socket for this user,
or plain TCP on loopback after an explicit opt-in.
"""

from kube_actors.cluster.etcd.address import CannotListen, EtcdListen
from kube_actors.cluster.etcd.endpoints import (
    client_certificates,
    issue_certificates,
    serve_endpoint,
    serve_members,
)
from kube_actors.cluster.etcd.standalone import StoreServer

__all__ = [
    "CannotListen",
    "EtcdListen",
    "StoreServer",
    "client_certificates",
    "issue_certificates",
    "serve_endpoint",
    "serve_members",
]
