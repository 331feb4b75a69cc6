"""Cluster DNS: its sockets, its objects in ``kube-system``, and the server actor.

The actor binds the Service's address itself, like a node-local DNS cache, because a proxy in
between would open a socket per query. The ``service-proxy-name`` label makes proxies skip it.
"""

import logging
import socket
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, suppress

import anyio

from kube_actors.actor import Actor, ActorError, Child, Supervisor
from kube_actors.api import Object, StatusError, ip_family, with_port
from kube_actors.client import Client
from kube_actors.cluster.addresses.plan import AddressPlan
from kube_actors.proxy.dns import (
    PORT,
    DnsConfig,
    DnsSockets,
    machine_servers,
    open_sockets,
    run_dns,
)

NAME = "kube-dns"
AGAIN_S = 1.0
logger = logging.getLogger(__name__)


@contextmanager
def dns_sockets(
    plan: AddressPlan, make: Callable[[int], socket.socket] | None = None, *, wanted: bool
) -> Iterator[DnsSockets | None]:
    """Open the sockets of the cluster DNS server, and keep them open inside the block.

    Yields None if DNS is turned off, the addresses are simulated, or binding fails.
    """
    if not wanted or not plan.real:
        yield None
        return
    try:
        sockets = open_sockets(plan.dns_address, make)
    except OSError as error:
        logger.warning("cluster DNS is not available: %s: %s", plan.dns_address, error)
        yield None
        return
    try:
        yield sockets
    finally:
        sockets.close()


def shared_socket(kind: int) -> socket.socket:
    """Create a SO_REUSEPORT socket, so that DNS survives the death of one master on a host."""
    made = socket.socket(socket.AF_INET, kind)
    made.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEPORT, 1)
    return made


async def probe_cluster_dns(plan: AddressPlan) -> tuple[str, ...]:
    """Return the pods' nameservers if another process on this host serves cluster DNS."""
    try:
        await (await anyio.connect_tcp(plan.dns_address, PORT)).aclose()
    except OSError:
        return ()
    return (plan.dns_address,)


def pods_dns(sockets: DnsSockets | None) -> tuple[str, ...]:
    """Return the nameservers to put in the pods' resolv.conf.

    The result is empty if cluster DNS is not on port 53, because that file cannot name a port.
    """
    return (sockets.address,) if sockets is not None and sockets.port == PORT else ()


def dns_endpoint(sockets: DnsSockets | None) -> str:
    """Return the ``address:port`` of the cluster DNS server, or "" if it has no sockets."""
    return with_port(sockets.address, sockets.port) if sockets is not None else ""


async def run_cluster_dns(
    root: Supervisor,
    client: Client,
    address: str,
    sockets: DnsSockets | None,
    name: str = "dns",
    hosts: Mapping[str, str] | None = None,
) -> None:
    """Create the DNS Service and service account, then start the DNS actor.

    It also resolves the names in ``hosts`` to their addresses.
    """
    await announce_dns(client, address, sockets.port if sockets else PORT)

    async def dns(actor: Actor) -> None:
        servers = machine_servers(address) if sockets else ()
        await run_dns(
            actor,
            DnsConfig(sockets, client.transport.apiservers, upstreams=servers, hosts=hosts or {}),
        )

    root.start(Child(name, dns))


async def announce_dns(client: Client, address: str, port: int) -> None:
    """Create or update the API objects of cluster DNS for this address."""
    for wanted in dns_objects(address, port):
        await apply_with_retry(client, wanted)


async def apply_with_retry(client: Client, wanted: Object) -> None:
    """Apply an object, retrying until it succeeds. A permanent rejection is only logged."""
    name, namespace = wanted["metadata"]["name"], wanted["metadata"].get("namespace")
    replaced = False
    while True:
        try:
            await client.apply(wanted)
            return
        except StatusError as error:
            if error.code == 422 and not replaced:
                # Addresses are immutable, and a restored snapshot may have other ones.
                replaced = True
                with suppress(StatusError, ActorError):
                    await client.delete(await client.kind_of(wanted), name, namespace)
                continue
            if 400 <= error.code < 500 and error.code not in (408, 409, 429):
                logger.warning("continuing without the %s %s: %s", wanted["kind"], name, error)
                return
        except ActorError:
            pass
        await anyio.sleep(AGAIN_S)


def dns_objects(address: str, port: int) -> list[Object]:
    """Build the Service, EndpointSlice and RBAC objects of cluster DNS.

    They match what kubeadm installs for CoreDNS, without the pods.
    """
    labels = {
        "k8s-app": NAME,
        "kubernetes.io/cluster-service": "true",
        "kubernetes.io/name": "CoreDNS",
        "service.kubernetes.io/service-proxy-name": "kube-actors-dns",
    }
    place = {"namespace": "kube-system"}
    ports = (("dns", "UDP"), ("dns-tcp", "TCP"))
    read = ["list", "watch"]
    role = {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole"}
    account = {"kind": "ServiceAccount", "name": "coredns", "namespace": "kube-system"}
    return [
        {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {**place, "name": "coredns"}},
        {
            "apiVersion": "rbac.authorization.k8s.io/v1",
            "kind": "ClusterRole",
            "metadata": {"name": "system:coredns"},
            "rules": [
                {
                    "apiGroups": [""],
                    "resources": ["endpoints", "services", "pods", "namespaces"],
                    "verbs": read,
                },
                {
                    "apiGroups": ["discovery.k8s.io"],
                    "resources": ["endpointslices"],
                    "verbs": read,
                },
            ],
        },
        {
            "apiVersion": "rbac.authorization.k8s.io/v1",
            "kind": "ClusterRoleBinding",
            "metadata": {"name": "system:coredns"},
            "roleRef": {**role, "name": "system:coredns"},
            "subjects": [account],
        },
        {
            "apiVersion": "v1",
            "kind": "Service",
            "metadata": {**place, "name": NAME, "labels": labels},
            "spec": {
                "clusterIP": address,
                "ports": [
                    {"name": name, "protocol": protocol, "port": PORT, "targetPort": port}
                    for name, protocol in ports
                ],
            },
        },
        {
            "apiVersion": "discovery.k8s.io/v1",
            "kind": "EndpointSlice",
            "metadata": {
                **place,
                "name": NAME,
                "labels": {**labels, "kubernetes.io/service-name": NAME},
            },
            "addressType": ip_family(address),
            "endpoints": [{"addresses": [address], "conditions": {"ready": True}}],
            "ports": [
                {"name": name, "protocol": protocol, "port": port} for name, protocol in ports
            ],
        },
    ]
