"""The kube-proxy equivalent: pod addresses (IPAM), Service virtual IPs and load balancing.

``make_routes`` and ``Balancer`` are pure; ``run_proxy`` is the actor ``proxy/<node>``. Only the
code that assembles a cluster imports this package. Cluster DNS is in ``dns``.
"""

from kube_actors.proxy.actor import ProxyConfig, run_proxy
from kube_actors.proxy.addresses import AddressesExhausted, PodAddresses
from kube_actors.proxy.balancer import Balancer
from kube_actors.proxy.limits import Limits
from kube_actors.proxy.load_balancer import (
    on_loopback,
    run_load_balancer,
    run_simulated_load_balancer,
)
from kube_actors.proxy.nftables import Nftables, try_nftables
from kube_actors.proxy.port_mapping import forward_port, run_host_ports
from kube_actors.proxy.resolver import ServiceResolver, by_service, draw_lag_s
from kube_actors.proxy.router import route_services
from kube_actors.proxy.routing import Frontend, Route, make_routes, project_service, project_slice

__all__ = [
    "route_services",
    "AddressesExhausted",
    "Balancer",
    "Frontend",
    "Limits",
    "Nftables",
    "PodAddresses",
    "ProxyConfig",
    "Route",
    "ServiceResolver",
    "by_service",
    "draw_lag_s",
    "forward_port",
    "make_routes",
    "on_loopback",
    "project_service",
    "project_slice",
    "run_host_ports",
    "run_load_balancer",
    "run_proxy",
    "run_simulated_load_balancer",
    "try_nftables",
]
