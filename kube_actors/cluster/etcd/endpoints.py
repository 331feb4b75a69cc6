"""An etcd endpoint per store member: listeners, certificates and the advertised client URLs."""

import math
import os
import tempfile
import time
from collections.abc import AsyncIterator, Sequence
from contextlib import AsyncExitStack, asynccontextmanager
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

import anyio

from kube_actors.actor import Actor, ActorError, Address
from kube_actors.apiserver.http import Limits, serve_connection
from kube_actors.cluster.etcd.address import EtcdListen
from kube_actors.cluster.keys import ClusterKeys, check_replaceable
from kube_actors.cluster.processes import PkiDirectory
from kube_actors.serialization import make_private_directory, write_private
from kube_actors.store import member_address
from kube_actors.store.messages import ROOT, GetStatus, ListMembers, UpdateMember

if TYPE_CHECKING:
    from kube_actors.etcd import ClientCertificates

ANNOUNCE_AGAIN_S = 0.25
ANNOUNCE_CHECK_S = 2.0
"""How often an endpoint checks whether a rebuild has given its member a new ID."""
# The body of a watch or of a keep-alive stream lasts as long as its response does.
_HTTP_LIMITS = Limits(body_timeout_s=math.inf, behind_bytes_max=4 << 20)


async def serve_endpoint(
    actor: Actor,
    members: Sequence[Address],
    listener: Any,
    address: EtcdListen,
    tls: "ClientCertificates | None",
    cluster_id: int,
) -> None:
    """Serve the etcd API over gRPC and HTTP on ``listener``, until cancelled.

    ``members`` lists the store members' addresses; the endpoint represents the first one.
    """
    from kube_actors.etcd import serve_etcd

    http = partial(serve_connection, limits=_HTTP_LIMITS)
    try:
        await serve_etcd(actor, members, listener, tls=tls, cluster_id=cluster_id, serve_http=http)
    finally:
        address.remove()


@asynccontextmanager
async def serve_members(
    actor: Actor,
    count: int,
    listen: EtcdListen,
    *,
    tls: "ClientCertificates | None",
    cluster_id: int,
    name: str,
) -> AsyncIterator[list[str]]:
    """Serve an etcd endpoint for each of this process's ``count`` members; yield their URLs.

    In the background, each URL is published in the member list under ``name`` plus the member's
    number, so that clients can sync their endpoints. Raises CannotListen and InvalidConfig.
    """
    numbers = range(1, count + 1)
    opened: list[tuple[Any, EtcdListen]] = []
    async with AsyncExitStack() as undo:
        for wanted in [listen.of_member(number) for number in numbers]:
            listener, address = await wanted.open()
            undo.callback(address.remove)
            undo.push_async_callback(anyio.aclose_forcefully, listener)
            opened.append((listener, address))
        undo.pop_all()
    async with anyio.create_task_group() as tasks:
        for number, (listener, address) in zip(numbers, opened, strict=True):
            order = (number, *(other for other in numbers if other != number))
            members = [member_address(each) for each in order]
            tasks.start_soon(serve_endpoint, actor, members, listener, address, tls, cluster_id)
            tasks.start_soon(_announce, actor, members[0], address.url, f"{name}-{number}")
        yield [address.url for _, address in opened]
        tasks.cancel_scope.cancel()


async def _announce(actor: Actor, member: Address, url: str, name: str) -> None:
    """Publish a member's name and client URL, and again for each ID that a rebuild gives it."""
    announced_id = 0
    while True:
        try:
            member_id = (await actor.call(member, GetStatus())).member
            if member_id != announced_id:
                members = (await actor.call(member, ListMembers())).members
                names = {one.id: one.name for one in members}
                # A rebuild may have carried over a name that the administrator chose.
                keeps_name = name in names.values() or (announced_id and names.get(member_id))
                update = UpdateMember(
                    member_id, client_urls=(url,), name="" if keeps_name else name
                )
                await actor.call(member, update)
                announced_id = member_id
        except ActorError:
            # No quorum, or the member is down or being rebuilt: the list of members can wait.
            await anyio.sleep(ANNOUNCE_AGAIN_S)
        else:
            await anyio.sleep(ANNOUNCE_CHECK_S)


def issue_certificates(
    keys: ClusterKeys, directory: Path, subjects: Sequence[str] = ()
) -> "ClientCertificates":
    """Set up TLS for the etcd endpoints, and return the server's TLS configuration.

    The files that a client needs are written to ``directory``: the CA certificate ``ca.crt``, and a
    certificate and key for etcd's root user. Raises PkiError.
    """
    pki = PkiDirectory(directory)
    check_replaceable(directory, ("ca.crt", f"etcd-{ROOT}.crt", f"etcd-{ROOT}.key"), keys.authority)
    make_private_directory(directory)
    write_private(directory / "ca.crt", keys.authority.certificate_pem)
    for suffix in ("crt", "key"):
        # Reissued on every start, like the server's, so that it does not expire unnoticed.
        (directory / f"etcd-{ROOT}.{suffix}").unlink(missing_ok=True)
    pki.issue_etcd_client(ROOT, now_s=time.time(), entropy=os.urandom)
    with tempfile.TemporaryDirectory() as scratch:
        pair = Path(scratch) / "pair.pem"
        write_private(pair, keys.server.key_pem + keys.server.certificate_pem)
        return client_certificates(pair, pair, pki, subjects)


def client_certificates(
    chain: Path, key: Path, pki: PkiDirectory, subjects: Sequence[str]
) -> "ClientCertificates":
    """Build the TLS configuration of an etcd endpoint that requires client certificates.

    It accepts any certificate from the etcd clients' CA. One from the cluster's CA is accepted only
    if its common name is in ``subjects``.
    """
    from kube_actors.etcd import ClientCertificates

    other = str(pki.path / "ca.crt") if subjects else None
    return ClientCertificates.of_files(
        str(chain), str(key), str(pki.etcd_authority), other, subjects
    )
