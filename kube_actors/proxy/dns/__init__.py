"""Cluster DNS for Services, endpoints and pods, following Kubernetes' DNS specification 1.1.0.

``Zone`` resolves queries and is pure; ``run_dns`` is the actor that watches the API and serves UDP
and TCP. Other names are forwarded to the host's name servers. Only the code that assembles a
cluster imports this package.

The server binds its Service's address itself, like a node-local cache; through a proxy, every query
would open a socket. The label ``service.kubernetes.io/service-proxy-name`` tells the proxies to
skip that Service. The port is bound outside the ``dns`` actor, and survives the actor's restarts.
Masters in separate processes each run a server on a shared port, because a node may not list
namespaces. dnspython parses messages, and repeated queries are served from cached bytes.
"""

from kube_actors.proxy.dns.actor import DnsConfig, Resolve, run_dns
from kube_actors.proxy.dns.records import ServiceRecord, SliceRecord, record_service, record_slice
from kube_actors.proxy.dns.sockets import PORT, DnsSockets, open_sockets
from kube_actors.proxy.dns.upstreams import machine_servers
from kube_actors.proxy.dns.zone import Zone

__all__ = [
    "Resolve",
    "PORT",
    "DnsConfig",
    "DnsSockets",
    "ServiceRecord",
    "SliceRecord",
    "Zone",
    "machine_servers",
    "open_sockets",
    "record_service",
    "record_slice",
    "run_dns",
]
