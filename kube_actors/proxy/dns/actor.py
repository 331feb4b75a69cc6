"""The ``dns`` actor: watches Services and endpoints, and serves sockets and other actors."""

from collections.abc import Mapping, Sequence
from functools import partial
from importlib import import_module

import anyio
from attrs import field

from kube_actors._base.frozen import frozen
from kube_actors.actor import (
    Actor,
    Address,
    Metrics,
    ReadMetrics,
    message,
    read_help_texts,
)
from kube_actors.actor.loop import run_in_thread_or_inline
from kube_actors.client import REQUEST_MEANINGS, Client, Informer
from kube_actors.proxy.dns.records import ServiceRecord, SliceRecord, record_service, record_slice
from kube_actors.proxy.dns.response_cache import ResponseCache
from kube_actors.proxy.dns.sockets import Answerer, DnsSockets, serve_tcp, serve_udp
from kube_actors.proxy.dns.upstreams import Upstreams
from kube_actors.proxy.dns.zone import Zone

USER = "system:serviceaccount:kube-system:coredns"
_QUERIES, _FOUND, _KEPT = (
    f"coredns_cache_{each}" for each in ("requests_total", "hits_total", "entries")
)
MEANINGS = read_help_texts(f"""\
{_QUERIES} DNS queries received over UDP.
{_FOUND} DNS queries served from the response cache.
{_KEPT} Entries in the DNS response cache.""")
GROUPS = ("system:serviceaccounts", "system:serviceaccounts:kube-system", "system:authenticated")


@message("dns.resolve")
class Resolve:
    """A message that asks the DNS actor to resolve a name in the cluster's domain.

    ``kind`` is the record type, such as A, AAAA, SRV or PTR.
    """

    name: str
    kind: str = "A"


@message("dns.resolved")
class Resolved:
    """The DNS actor's reply to ``Resolve``.

    ``records`` holds the data of each DNS record, including any CNAMEs that were followed.
    """

    records: tuple[str, ...]


@frozen
class DnsConfig:
    """The settings of the cluster's DNS server.

    ``upstreams`` lists the (address, port) of the name servers that get the queries for names
    outside the cluster's domain, apart from those that ``hosts`` maps to an address.
    """

    sockets: DnsSockets | None
    apiservers: tuple[Address, ...]
    domain: str = "cluster.local"
    upstreams: tuple[tuple[str, int], ...] = field(default=())
    hosts: Mapping[str, str] = field(factory=dict)


class InformerRecords:
    """The DNS zone's data source: informer caches of Services, EndpointSlices and namespaces."""

    def __init__(self, client: Client) -> None:
        self.namespaces = Informer(client, "namespaces", project=lambda each: True)
        self.by_service = Informer(
            client,
            "services",
            project=record_service,
            indexes={"address": lambda service: service.addresses},
        )
        self.by_slice = Informer(
            client,
            "endpointslices",
            project=record_slice,
            indexes={
                "service": lambda each: (f"{each.namespace}/{each.service}",),
                "address": lambda each: dict.fromkeys(host.address for host in each.hosts),
            },
        )

    def has_namespace(self, name: str) -> bool:
        """Check whether the namespace exists."""
        return self.namespaces.get("", name) is not None

    def service(self, namespace: str, name: str) -> ServiceRecord | None:
        """Return a Service from the informer cache, or None."""
        return self.by_service.get(namespace, name)

    def slices(self, namespace: str, service: str) -> Sequence[SliceRecord]:
        """Return the EndpointSlices of a Service."""
        return self.by_slice.indexed("service", f"{namespace}/{service}")

    def services_at(self, address: str) -> Sequence[ServiceRecord]:
        """Return the Services with this cluster IP."""
        return self.by_service.indexed("address", address)

    def slices_at(self, address: str) -> Sequence[SliceRecord]:
        """Return the EndpointSlices with a ready endpoint at this address."""
        return self.by_slice.indexed("address", address)


async def run_dns(actor: Actor, config: DnsConfig) -> None:
    """Serve DNS until cancelled; early queries wait until the informers have synced."""
    metrics = Metrics({**MEANINGS, **REQUEST_MEANINGS})
    client = Client(actor, config.apiservers, user=USER, groups=GROUPS, metrics=metrics)
    views = InformerRecords(client)
    zone = Zone(
        config.domain, config.sockets.address if config.sockets else "0.0.0.0", views, config.hosts
    )
    answers = ResponseCache(actor.clock.monotonic)
    upstreams = Upstreams(config.upstreams, actor.random)

    def service_changed(old: ServiceRecord | None, new: ServiceRecord | None) -> None:
        known = new or old
        if known is not None and old != new:
            answers.forget(f"{known.namespace}/{known.name}")

    def slice_changed(old: SliceRecord | None, new: SliceRecord | None) -> None:
        if old != new:
            for each in (old, new):
                if each is not None:
                    answers.forget(f"{each.namespace}/{each.service}")

    def namespace_changed(old: bool | None, new: bool | None) -> None:
        if old != new:
            answers.clear()

    def count() -> None:
        metrics.counted(_QUERIES, answers.query_count)
        metrics.counted(_FOUND, answers.found)
        metrics.gauge(_KEPT, len(answers))

    metrics.before["dns"] = count
    views.by_service.subscribe(service_changed)
    views.by_slice.subscribe(slice_changed)
    views.namespaces.subscribe(namespace_changed)

    answering = _LazyQueryHandler(zone, answers, upstreams)
    async with anyio.create_task_group() as tasks:
        for view in (views.namespaces, views.by_service, views.by_slice):
            tasks.start_soon(view.run)
        for view in (views.namespaces, views.by_service, views.by_slice):
            await view.wait_synced()
        if config.sockets is not None:
            tasks.start_soon(serve_udp, config.sockets.udp, answers.find, answering.answer)
            tasks.start_soon(serve_tcp, config.sockets.tcp, answering.answer, tasks)
        await _answer_actors(actor, zone, metrics)


async def _answer_actors(actor: Actor, zone: Zone, metrics: Metrics) -> None:
    while True:
        delivery = await actor.receive()
        match delivery.message:
            case Resolve(name, kind):
                found = zone.answer(name.lower().removesuffix("."), kind.upper())
                delivery.reply(Resolved(tuple(r.data for r in found.records) if found else ()))
            case ReadMetrics():
                delivery.reply(metrics.message())


class _LazyQueryHandler:
    """A DNS query handler that imports the real one, ``QueryHandler``, on the first query.

    Most clusters get no queries, and dnspython is slow to import, so a thread imports it.
    """

    def __init__(self, zone: Zone, answers: ResponseCache, upstreams: Upstreams) -> None:
        self._parts = (zone, answers, upstreams)
        self._loading = anyio.Lock()
        self._loaded: Answerer | None = None

    async def answer(self, packet: bytes, /, *, tcp: bool) -> bytes | None:
        """Return the response to a packet; None if it is not a query."""
        if self._loaded is None:
            async with self._loading:
                await run_in_thread_or_inline(
                    partial(import_module, "kube_actors.proxy.dns.resolver")
                )
                from kube_actors.proxy.dns.resolver import QueryHandler

                self._loaded = self._loaded or QueryHandler(*self._parts).answer
        return await self._loaded(packet, tcp=tcp)
