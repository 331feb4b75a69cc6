"""Cluster DNS for Services, endpoints and pods, following Kubernetes' DNS specification 1.1.0.

``Zone`` resolves queries and is pure; ``run_dns`` is the actor that watches the API and serves UDP
and TCP. Other names are forwarded to the host's name servers. Only the code that assembles a
cluster imports this package.
"""

from kube_actors.dns.actor import DnsConfig, Resolve, run_dns
from kube_actors.dns.sockets import PORT, DnsSockets, open_sockets
from kube_actors.dns.upstreams import machine_servers

__all__ = [
    "Resolve",
    "PORT",
    "DnsConfig",
    "DnsSockets",
    "machine_servers",
    "open_sockets",
    "run_dns",
]
