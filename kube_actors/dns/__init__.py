"""Cluster DNS: names for Services, their endpoints and pods, by Kubernetes' specification 1.1.0.

``Zone`` decides, purely, what a question's answer is; ``run_dns`` is the actor that watches what
has names and answers on UDP and TCP. Other names are asked of the machine's own servers. Nothing
else of ours imports this package but the wiring.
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
