"""A cluster's names are answered at its Service, for as long as it lives."""

import socket

import anyio
import dns.asyncbackend
import dns.asyncquery
import dns.message
import pytest
import sniffio

from kube_actors import Cluster
from kube_actors.api import StatusError
from kube_actors.cluster.addresses import announce_dns, dns_sockets, pods_dns, real_plan
from kube_actors.proxy.dns import PORT
from tests.controllers.plane import plane
from tests.support.polling import NotYet, eventually


@pytest.mark.anyio
@pytest.mark.real_time
@pytest.mark.linux("addresses in 127.0.0.0/8")
async def test_a_cluster_answers_for_its_services() -> None:
    async with Cluster(1, 1, isolation="auto") as cluster:
        address, _, port = (await cluster.status())["dns"].rpartition(":")
        query = dns.message.make_query("kube-dns.kube-system.svc.cluster.local", "A")

        async def ask() -> str:
            library = dns.asyncbackend.get_backend(sniffio.current_async_library())
            response = await dns.asyncquery.udp(
                query, address, timeout=60, port=int(port), backend=library
            )
            if not response.answer:
                raise NotYet
            return response.answer[0][0].to_text()

        assert await eventually(ask) == address
        service = await cluster.client.get("services", "kube-dns", "kube-system")
        assert service["spec"]["clusterIP"] == address
        # No proxy stands between: the address is the actor's own.
        assert service["spec"]["ports"][0]["targetPort"] == int(port)
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as free:
        free.bind((address, int(port)))


@pytest.mark.linux("addresses in 127.0.0.0/8")
def test_pods_are_sent_only_where_their_resolver_can_ask() -> None:
    plan = real_plan(249)
    with dns_sockets(plan, wanted=True) as first:
        assert first is not None
        assert pods_dns(first) == ((plan.dns_address,) if first.port == PORT else ())
        # As where port 53 is not to be had.
        with dns_sockets(plan, wanted=True) as second:
            assert second is not None
            assert second.port not in (PORT, first.port)
            assert pods_dns(second) == ()
    with dns_sockets(plan, wanted=False) as none:
        assert pods_dns(none) == ()


@pytest.mark.anyio
async def test_a_cluster_can_do_without() -> None:
    async with Cluster(1, 1, runtime="simulated", listen=None, seed=1) as cluster:
        await anyio.sleep(10)
        assert "dns" not in await cluster.status()
        services = await cluster.client.list("services", "kube-system")
        assert services["items"] == []


@pytest.mark.anyio
async def test_the_service_moves_to_the_addresses_of_a_restored_cluster() -> None:
    async with plane() as made:
        for address, port in (("127.96.0.10", 53), ("127.96.0.10", 10053), ("127.96.0.11", 53)):
            await announce_dns(made.client, address, port)
            service = await made.client.get("services", "kube-dns", "kube-system")
            assert service["spec"]["clusterIP"] == address
            found = await made.client.get("endpointslices", "kube-dns", "kube-system")
            assert [each["port"] for each in found["ports"]] == [port, port]
            assert found["endpoints"][0]["addresses"] == [address]


@pytest.mark.anyio
async def test_an_address_that_somebody_has_is_left_to_him() -> None:
    theirs = {
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": {"name": "first", "namespace": "default"},
        "spec": {"clusterIP": "127.96.0.10", "ports": [{"port": 80}]},
    }
    async with plane() as made:
        await made.client.create(theirs)
        await announce_dns(made.client, "127.96.0.10", 53)
        with pytest.raises(StatusError):
            await made.client.get("services", "kube-dns", "kube-system")
