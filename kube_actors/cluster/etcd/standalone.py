"""The store without Kubernetes, served as an etcd cluster."""

import os
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from functools import partial
from importlib import import_module
from pathlib import Path
from typing import NamedTuple

import anyio
from attrs import evolve

from kube_actors.actor import (
    Actor,
    ActorError,
    ActorSystem,
    Child,
    Clock,
    MemoryNetwork,
    Restart,
    Supervisor,
)
from kube_actors.actor.loop import unwrap_single
from kube_actors.cluster.config.cluster import QUOTA_BYTES
from kube_actors.cluster.config.validators import InvalidConfig, check_argument
from kube_actors.cluster.data_layout import check_store_layout, describe_lost_majority
from kube_actors.cluster.directory import (
    cluster_directory,
    record_master_count,
    stored_master_count,
)
from kube_actors.cluster.disks import StoreDisks
from kube_actors.cluster.etcd.address import EtcdListen
from kube_actors.cluster.etcd.endpoints import issue_certificates, serve_members
from kube_actors.cluster.faults import Machine, most_stores_failed
from kube_actors.cluster.keys import cluster_number, keys_for
from kube_actors.cluster.lifecycle import Lifecycle, OfRun
from kube_actors.cluster.master import run_store_member
from kube_actors.cluster.readiness import NotReady
from kube_actors.serialization import expand_home
from kube_actors.store import MemberConfig, StoreClient, member_address
from kube_actors.store.messages import ListMembers

POLL_S = 0.02
_WILDCARDS = ("0.0.0.0", "::")


class _Served(NamedTuple):
    endpoints: list[str]
    certificates: Path
    store: StoreClient


class StoreServer(Lifecycle[_Served]):
    """A Raft group of store members in this event loop, each with an etcd endpoint.

    Use it with ``async with``, or ``start`` and ``stop`` it.

    Args:
        members: 1, 3 or 5. By default as many as ``data_dir`` holds, or 1.
        listen: Member 1's address, ``unix:PATH`` or ``https://HOST:PORT``. The others take
            ``PATH.2``… or the next ports; port 0 picks free ones. By default a Unix socket in
            the server's directory.
        data_dir: Keeps the data; without it the data is in memory.
        insecure: Allows ``http://`` on a loopback address, open to every local process.
        advertise_host: The host in the endpoints' URLs and in the certificate, if it is not that
            of ``listen``.
        certificates: The directory for the clients' certificates. By default ``etcd`` in the
            server's directory.
        quota_bytes: The size above which writes are rejected; 0 is no limit.
        ready_timeout_s: How long starting may take.

    Attributes:
        endpoints: The client URLs of the members that started.
        certificates: With TLS, holds ``ca.crt``, ``etcd-root.crt`` and ``etcd-root.key``.
        store: A client of the store that bypasses the network and etcd's authentication.

    Raises:
        InvalidConfig: On construction, for a bad argument.
        OSError: On start, if the directory or an address cannot be used.
        NotReady: On start, if no majority of the members comes up.
    """

    endpoints = OfRun[list[str]]("The client URLs of the members that started.")
    certificates = OfRun[Path]("With TLS, holds ``ca.crt``, ``etcd-root.crt`` and its key.")
    store = OfRun[StoreClient]("A client that bypasses the network and etcd's authentication.")

    def __init__(
        self,
        members: int | None = None,
        *,
        listen: str | EtcdListen | None = None,
        data_dir: str | Path | None = None,
        insecure: bool = False,
        advertise_host: str = "",
        certificates: str | Path | None = None,
        quota_bytes: int = QUOTA_BYTES,
        ready_timeout_s: float = 60.0,
    ) -> None:
        super().__init__()
        import_module("kube_actors.etcd")
        self._data_dir = None if data_dir is None else expand_home(data_dir).absolute()
        if members is None:
            members = stored_master_count(self._data_dir) or 1
        check_argument(
            type(members) is int and members in (1, 3, 5), "members", "1, 3 or 5", members
        )
        counted = isinstance(quota_bytes, int) and quota_bytes >= 0
        check_argument(counted, "quota_bytes", "a number of bytes, or 0", quota_bytes)
        check_argument(isinstance(listen, str | EtcdListen | None), "listen", "a string", listen)
        if isinstance(listen, str):
            listen = EtcdListen.parse(
                listen, (), insecure=insecure, option="listen", opt_in="insecure=True"
            )
        self._listen = _advertising(listen, advertise_host)
        self._certificates = None if certificates is None else expand_home(certificates).absolute()
        self._quota_bytes = quota_bytes
        self._ready_timeout_s = ready_timeout_s
        self._machines = [Machine(member_address(n)) for n in range(1, members + 1)]

    @property
    def problems(self) -> list[str]:
        """Return one error message for each store member that is down because of an error."""
        return [machine.trouble for machine in self._machines if machine.trouble]

    @asynccontextmanager
    async def _live(self) -> AsyncIterator[None]:
        try:
            with cluster_directory(self._data_dir) as directory:
                check_store_layout(self._data_dir)
                record_master_count(self._data_dir, len(self._machines))
                async with self._serving(directory):
                    yield
        except BaseExceptionGroup as group:
            raise unwrap_single(group) from None

    @asynccontextmanager
    async def _serving(self, directory: Path) -> AsyncIterator[None]:
        listen = self._listen or EtcdListen(path=str(directory / "etcd.sock"), option="listen")
        hosts = tuple(host for host in (listen.advertised, listen.host) if host)
        keys = keys_for(self._data_dir, hosts, now_s=time.time(), entropy=os.urandom)
        certificates = self._certificates or directory / "etcd"
        tls = issue_certificates(keys, certificates) if listen.secure else None
        seed, count = int.from_bytes(os.urandom(8)), len(self._machines)
        cluster_id = cluster_number(keys.authority)
        async with (
            ActorSystem(MemoryNetwork(seed), Clock(time.time()), seed) as system,
            Supervisor(system, name="store", intensity=20, window_s=30.0) as supervisor,
            system.client("client/etcd") as actor,
            serve_members(
                actor, count, listen, tls=tls, cluster_id=cluster_id, name="member"
            ) as urls,
        ):
            self._start_members(supervisor)
            store = StoreClient(actor, [member_address(n) for n in range(1, count + 1)])
            await self._wait_ready(actor, urls)
            members = zip(urls, self._machines, strict=True)
            endpoints = [url for url, machine in members if not machine.trouble]
            self._run = _Served(endpoints, certificates, store)
            yield

    def _start_members(self, supervisor: Supervisor) -> None:
        disks = StoreDisks(self._data_dir)
        for number, machine in enumerate(self._machines, 1):
            config = MemberConfig(
                member=number, members=len(self._machines), quota_bytes=self._quota_bytes
            )
            disk = partial(disks.open, number)
            run = partial(run_store_member, config=config, disk=disk, machine=machine)
            supervisor.start(Child(machine.name, run, Restart.TRANSIENT))

    async def _wait_ready(self, actor: Actor, urls: list[str]) -> None:
        """Wait until every member that runs serves linearizable reads and lists its endpoint."""
        with anyio.move_on_after(self._ready_timeout_s):
            while not most_stores_failed(self._machines):
                with suppress(ActorError):
                    if await self._all_listed(actor, urls):
                        return
                await anyio.sleep(POLL_S)
        why = "; ".join(self.problems) or f"no quorum within {self._ready_timeout_s:g} s"
        if most_stores_failed(self._machines):
            why = describe_lost_majority(self.problems)
        raise NotReady(f"the store did not start: {why}")

    async def _all_listed(self, actor: Actor, urls: list[str]) -> bool:
        for number, machine in enumerate(self._machines, 1):
            if not machine.trouble:
                listed = await actor.call(member_address(number), ListMembers())
                if not any(urls[number - 1] in one.client_urls for one in listed.members):
                    return False
        return True


def _advertising(listen: EtcdListen | None, host: str) -> EtcdListen | None:
    if host and not (listen and listen.secure):
        raise InvalidConfig(
            f"cannot advertise {host!r} without TLS: an advertised host is for https://HOST:PORT "
            "only"
        )
    if listen is None:
        return None
    host = host.strip("[]")
    if (host or listen.host) in _WILDCARDS:
        name = "--advertise-host" if listen.option.startswith("-") else "advertise_host"
        raise InvalidConfig(
            f"clients cannot connect to {host or listen.host}: give {name}, the name or address "
            "at which they reach this machine"
        )
    if not (host + listen.host).isascii():
        raise InvalidConfig(f"a certificate needs an ASCII host name, not {host or listen.host!r}")
    return evolve(listen, advertised=host)
