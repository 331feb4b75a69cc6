"""The actor on real sockets: a real resolver asks it while Services and endpoints change."""

import subprocess
import sys
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from typing import Any

import anyio
import dns.asyncbackend
import dns.asyncresolver
import dns.exception
import dns.resolver
import pytest
import sniffio
from attrs import frozen

from kube_actors.actor import Actor, Address, Child, MetricsText, ReadMetrics
from kube_actors.cluster import claim_block
from kube_actors.cluster.addresses import dns_objects
from kube_actors.proxy.dns import DnsConfig, DnsSockets, open_sockets, run_dns
from tests.controllers.plane import Plane, plane
from tests.support.polling import NotYet, eventually

pytestmark = [
    pytest.mark.anyio,
    pytest.mark.real_time,
    pytest.mark.both_loops,
    pytest.mark.linux("addresses in 127.0.0.0/8"),
]
SVC = "default.svc.cluster.local"
POD = "10-1-0-9.default.pod.cluster.local"


def backend() -> dns.asyncbackend.Backend:
    """Name the library that runs: the resolver would go on with the one it met first."""
    return dns.asyncbackend.get_backend(sniffio.current_async_library())


@frozen
class Names:
    """A plane with the actor, and a resolver that asks it alone."""

    plane: Plane
    sockets: DnsSockets
    resolver: dns.asyncresolver.Resolver

    async def addresses(self, name: str, *, tcp: bool = False) -> list[str]:
        """Return what a name leads to; nothing when it does not exist."""
        try:
            found = await self.resolver.resolve(
                name, "A", tcp=tcp, raise_on_no_answer=False, backend=backend()
            )
        except dns.resolver.NXDOMAIN:
            return []
        return sorted(each.to_text() for each in found)

    async def lead(self, name: str, *addresses: str) -> None:
        """Wait until a name leads there."""

        async def look() -> None:
            if await self.addresses(name) != list(addresses):
                raise NotYet

        await eventually(look, dns.exception.DNSException)


@asynccontextmanager
async def names(
    run: Callable[[Actor, DnsConfig], Awaitable[None]] = run_dns,
) -> AsyncIterator[Names]:
    claim = claim_block(100)
    sockets = open_sockets(claim.plan.dns_address)
    resolver = dns.asyncresolver.Resolver(configure=False)
    resolver.nameservers, resolver.port = [sockets.address], sockets.port
    resolver.lifetime = 60.0
    config = DnsConfig(sockets, (Address("apiserver/1"),))

    async def answer(actor: Actor) -> None:
        await run(actor, config)

    try:
        async with plane() as made:
            roles = [each for each in dns_objects(sockets.address, 53) if "Role" in each["kind"]]
            await made.client.apply(roles)
            made.supervisor.start(Child("dns", answer))
            yield Names(made, sockets, resolver)
    finally:
        sockets.close()
        claim.close()


def endpoints(*addresses: str) -> dict[str, Any]:
    return {
        "apiVersion": "discovery.k8s.io/v1",
        "kind": "EndpointSlice",
        "metadata": {
            "name": "db-1",
            "namespace": "default",
            "labels": {"kubernetes.io/service-name": "db"},
        },
        "addressType": "IPv4",
        "ports": [{"name": "sql", "port": 5432, "protocol": "TCP"}],
        "endpoints": [{"addresses": [each], "hostname": "db-0"} for each in addresses],
    }


async def test_names_follow_services_and_their_endpoints() -> None:
    async with names() as found:
        assert await found.addresses(f"db.{SVC}") == []
        service = {
            "apiVersion": "v1",
            "kind": "Service",
            "metadata": {"name": "db", "namespace": "default"},
            "spec": {"clusterIP": "None", "ports": [{"name": "sql", "port": 5432}]},
        }
        await found.plane.client.apply([service, endpoints("10.1.0.1")])
        await found.lead(f"db-0.db.{SVC}", "10.1.0.1")
        await found.plane.client.apply(endpoints("10.1.0.2", "10.1.0.3"))
        await found.lead(f"db.{SVC}", "10.1.0.2", "10.1.0.3")
        assert await found.addresses(f"db.{SVC}", tcp=True) == ["10.1.0.2", "10.1.0.3"]
        named = await found.resolver.resolve_address("10.1.0.2", backend=backend())
        assert [each.to_text() for each in named] == [f"db-0.db.{SVC}."]
        told = await found.plane.actor.call("dns", ReadMetrics())
        assert isinstance(told, MetricsText)
        assert b"\ncoredns_cache_requests_total " in bytes(told.text)
        await found.plane.client.delete("services", "db", "default")
        await found.lead(f"db.{SVC}")


async def test_who_hangs_on_a_connection_keeps_nobody_waiting() -> None:
    async with names() as found:
        place = (found.sockets.address, found.sockets.port)
        async with (
            await anyio.connect_tcp(*place) as silent,
            await anyio.connect_tcp(*place) as huge,
        ):
            await silent.send(b"\0")
            await huge.send(b"\xff\xff" + bytes(70000))
            assert await found.addresses(f"absent.{SVC}", tcp=True) == []
            with pytest.raises((anyio.EndOfStream, anyio.BrokenResourceError)):
                await huge.receive()


async def test_an_actor_that_died_finds_its_port_and_who_asked_meanwhile() -> None:
    crash = anyio.Event()
    lives = 0

    async def mortal(actor: Actor, config: DnsConfig) -> None:
        nonlocal lives
        lives += 1
        async with anyio.create_task_group() as tasks:
            tasks.start_soon(run_dns, actor, config)
            if lives == 1:
                await crash.wait()
                raise ValueError("planted")

    async with names(mortal) as found:
        assert await found.addresses(POD) == ["10.1.0.9"]
        crash.set()
        assert await found.addresses(POD, tcp=True) == ["10.1.0.9"]
        assert lives == 2


@pytest.mark.system
def test_a_cluster_that_nobody_asks_loads_no_dns_library() -> None:
    code = "import sys, kube_actors.cluster; sys.exit('dns' in sys.modules)"
    assert subprocess.run([sys.executable, "-c", code], check=False).returncode == 0
