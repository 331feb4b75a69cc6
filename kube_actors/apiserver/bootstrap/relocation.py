"""At startup, move objects that another cluster stored into this cluster's IP ranges.

A snapshot, a copied data directory or a reused etcd holds the addresses of the cluster that wrote
it, which may still be listening on them. The ServiceCIDR ``kubernetes`` records the progress: it is
annotated first and rewritten last, and every write in between is conditional on its revision. So
several apiservers can do this concurrently, and the next one resumes an interrupted run.

What each kind of address becomes:

- Cluster IPs, IPAddresses, the ServiceCIDR ``kubernetes``: the same offset in the new range, or a
  free address if that does not fit
- Load balancer ingress; addresses of nodes and pods; their endpoints: assigned again; a pod is not
  Ready until it runs here
- ``externalIPs`` and hand-written endpoints in the old ``127.N.0.0/16``: the same offset in the new
  block
- Node ports: the same numbers, on the new node addresses
"""

import logging
from collections.abc import Callable, Iterator
from functools import partial

import anyio

from kube_actors.actor import ActorError, Blob
from kube_actors.api import Object, stacked
from kube_actors.apiserver.bootstrap.former_addresses import (
    Move,
    cleared_node,
    cleared_pod,
    cluster_ips,
    moved_endpoints,
    moved_service,
    moved_slice,
)
from kube_actors.apiserver.bootstrap.objects import ip_address_of
from kube_actors.apiserver.cache import Entry
from kube_actors.apiserver.objects import encode_value, object_key
from kube_actors.apiserver.server import Server
from kube_actors.apiserver.transaction import absent, unchanged
from kube_actors.store.messages import DeleteRange, Put, Txn

_NETWORKING = "networking.k8s.io"
_UNDER_WAY = "kube-actors.dev/relocating"
_REMADE = (("default", "kubernetes"), ("kube-system", "kube-dns"))
"""Services whose endpoints each cluster recreates when they are missing."""
_OBJECTS_PER_TXN, _BYTES_PER_TXN = 16, 256 << 10
_RETRY_S = 0.5
_log = logging.getLogger(__name__)


async def relocate(server: Server) -> bool:
    """Move stored objects into the configured Service range; return whether a move was needed.

    Retries while there is no quorum. Raises ValueError if the Services do not fit.
    """
    ranges, moved = stacked(server.config.service_cidr, server.config.dual_stack), False
    while (marker := _marker(server)) is not None:
        stored = marker.decode()
        notes = stored["metadata"].get("annotations") or {}
        if tuple(stored["spec"]["cidrs"]) == ranges and _UNDER_WAY not in notes:
            break
        moved = True
        try:
            if _UNDER_WAY not in notes:
                stored["metadata"]["annotations"] = {**notes, _UNDER_WAY: "true"}
            elif await _rewrite(server, marker, _move(server, stored["spec"]["cidrs"][0], ranges)):
                continue
            else:
                del notes[_UNDER_WAY]
                if not notes:
                    del stored["metadata"]["annotations"]
                stored["spec"]["cidrs"] = list(ranges)
            await _commit(server, marker, [_replace(marker, stored)])
        except ActorError as error:
            _log.debug("IP range relocation will be retried: %r", error)
            await anyio.sleep(_RETRY_S)
    return moved


def _marker(server: Server) -> Entry | None:
    return server.cache.resource(_NETWORKING, "servicecidrs").get("", "kubernetes")


def _move(server: Server, former: str, ranges: tuple[str, ...]) -> Move:
    entries = server.cache.resource(_NETWORKING, "servicecidrs").entries()
    added = (each.decode()["spec"]["cidrs"] for each in entries if each.name != "kubernetes")
    return Move(
        former, ranges, tuple(cidr for cidrs in added for cidr in cidrs), server.config.pod_cidrs
    )


async def _rewrite(server: Server, marker: Entry, move: Move) -> bool:
    """Make one pass over all objects, rewriting addresses; return whether any had to change."""
    batch: list[Txn] = []
    size, changed = 0, False
    for count, (entry, write) in enumerate(_writes(server, move), 1):
        if write is not None:
            batch.append(write)
            size, changed = size + len(entry.value), True
        if len(batch) >= _OBJECTS_PER_TXN or size >= _BYTES_PER_TXN:
            if not await _commit(server, marker, batch):
                return True
            batch, size = [], 0
        elif count % _OBJECTS_PER_TXN == 0:
            await anyio.lowlevel.checkpoint()
    if batch:
        await _commit(server, marker, batch)
    return changed


async def _commit(server: Server, marker: Entry, writes: list[Txn]) -> bool:
    done = await server.store.txn(Txn((unchanged(marker.key, marker.revision),), tuple(writes)))
    await server.cache.wait_revision(done.revision)
    return done.succeeded


def _replace(entry: Entry, new: Object) -> Txn:
    return Txn((unchanged(entry.key, entry.revision),), (Put(entry.key, Blob(encode_value(new))),))


def _writes(server: Server, move: Move) -> Iterator[tuple[Entry, Txn | None]]:
    """Yield every object that may hold addresses, with the write that it needs."""
    taken = {each.name for each in server.cache.resource(_NETWORKING, "ipaddresses").entries()}
    services = list(server.cache.resource("", "services").entries())
    for entry in sorted(services, key=lambda each: (each.namespace, each.name) not in _REMADE):
        yield entry, _service_write(server, entry, move, taken)
    timestamp = server.clock.timestamp()
    rules: dict[tuple[str, str], Callable[[Object, Move], Object | None]] = {
        ("", "nodes"): cleared_node,
        ("", "pods"): partial(cleared_pod, timestamp=timestamp),
        ("", "endpoints"): moved_endpoints,
        ("discovery.k8s.io", "endpointslices"): moved_slice,
    }
    for (group, plural), rule in rules.items():
        for entry in list(server.cache.resource(group, plural).entries()):
            if plural.startswith("endpoint") and (entry.namespace, entry.name) in _REMADE:
                yield entry, Txn((), (DeleteRange(entry.key),))
            else:
                new = rule(entry.decode(), move)
                yield entry, None if new is None else _replace(entry, new)


def _service_write(server: Server, entry: Entry, move: Move, taken: set[str]) -> Txn | None:
    """Return the txn that moves a Service and its IPAddresses; add the new IPs to ``taken``."""
    old = entry.decode()
    if (new := moved_service(old, move, taken)) is None:
        return None
    before, after, write = cluster_ips(old), cluster_ips(new), _replace(entry, new)
    key_of = partial(object_key, _NETWORKING, "ipaddresses", "")
    gained = [ip for ip in after if ip not in before]
    taken.update(gained)
    return Txn(
        (*write.compare, *(absent(key_of(ip)) for ip in gained)),
        (
            *write.success,
            *(Put(key_of(ip), Blob(_ip_address(server, entry, ip))) for ip in gained),
            *(DeleteRange(key_of(ip)) for ip in before if ip not in after),
        ),
    )


def _ip_address(server: Server, service: Entry, ip: str) -> bytes:
    made = ip_address_of(service.namespace, service.name, ip)
    made["metadata"] |= {"uid": server.uid(), "creationTimestamp": server.clock.timestamp()}
    return encode_value(made)
