"""One master in a process of its own: it meets the others over TCP and serves the API itself.

The same actors as in ``Cluster``, wired to a ``TcpNetwork``. Any master can be killed and started
again: what it acknowledged is in its data directory, and the others go on without it.
"""

import os
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from functools import partial
from pathlib import Path
from typing import Any, Self

import anyio
import attrs
from anyio.abc import TaskGroup

from kube_actors._base.frozen import frozen
from kube_actors.actor import (
    Actor,
    ActorSystem,
    Address,
    Child,
    FaultyNetwork,
    Supervisor,
)
from kube_actors.actor.loop import HostClock
from kube_actors.actor.tcp import listen_tcp
from kube_actors.api import DEFAULT_RELEASE, Release, with_port
from kube_actors.apiserver import EVENT_TTL_S, ApiServerConfig, StaticToken
from kube_actors.apiserver.audit import AuditConfig
from kube_actors.apiserver.auth import kubeconfig, server_context
from kube_actors.apiserver.http import serve
from kube_actors.apiserver.oidc import TokenIssuer
from kube_actors.client import Client
from kube_actors.client.admin_api import REQUESTS, ClusterStatus, MasterState, NodeState, Nothing
from kube_actors.cluster.address_rules import FAULT_REPLIES
from kube_actors.cluster.addresses import (
    PodNetwork,
    dns_endpoint,
    dns_sockets,
    real_plan,
    run_api_endpoint,
    shared_socket,
)
from kube_actors.cluster.assembly import RESTARTS_MAX
from kube_actors.cluster.config.cluster import (
    MASTER_COUNTS,
    QUOTA_BYTES,
    check_election,
    master_count_error,
)
from kube_actors.cluster.config.timings import Timings
from kube_actors.cluster.config.validators import InvalidConfig
from kube_actors.cluster.dashboard import DashboardApp, InspectionHandler
from kube_actors.cluster.data_layout import check_store_layout
from kube_actors.cluster.directory import (
    DataDirectoryError,
    check_quorum,
    cluster_directory,
    forget_number,
    read_stored_number,
    record_master_count,
    store_number,
)
from kube_actors.cluster.faults import Machine, SharedFaults, cached
from kube_actors.cluster.health.health import Health
from kube_actors.cluster.keys import ADMIN_GROUP, ADMIN_USER, ClusterKeys, cluster_number
from kube_actors.cluster.load_balancer import (
    NO_RESETS,
    ApiLoadBalancer,
    advertised_address,
    connect_host,
)
from kube_actors.cluster.master import MasterPlan, run_master
from kube_actors.cluster.processes.chaos import Coordinator, run_agent
from kube_actors.cluster.processes.discovery import run_announcer
from kube_actors.cluster.processes.join import Endpoint, Join
from kube_actors.cluster.processes.master_list import MasterList
from kube_actors.cluster.processes.pki_directory import MASTER_HOST, PkiDirectory
from kube_actors.cluster.processes.quorums import MasterNetwork
from kube_actors.cluster.processes.rejections import refusals
from kube_actors.cluster.processes.store_errors import read_store_errors, serve_store_error
from kube_actors.cluster.readiness import node_states, with_outdated_nodes
from kube_actors.cluster.restored_store import Restore
from kube_actors.cluster.store_administration import StoreAdministration
from kube_actors.faults import Pause
from kube_actors.node import has_own_kubelet
from kube_actors.raft import MAJORITY, QuorumSystem, RaftOptions
from kube_actors.scheduler import SchedulerConfiguration
from kube_actors.serialization import make_private_directory
from kube_actors.store import FileDisk
from kube_actors.store.disk import Identity, IdentityFile

READY_POLL_S = 0.02
DISK_LOOP_S = 0.005
"""How long a disk write may block the event loop before writes move to a thread."""
COMMIT_NOTICE_S = 0.003
"""Delay of commit notifications to followers; it halves the messages of a busy store."""


@frozen(kw_only=True)
class MasterOptions:
    """Options of a master process.

    ``listen`` is the API address; ``data_dir`` must not be shared. A master that joins a running
    cluster becomes a voter once it has caught up; a ``learner`` only when it is promoted.
    ``client_urls`` is where it serves etcd's API. Above ``quota_bytes`` the store rejects writes
    (0: no limit). An Event expires ``event_ttl_s`` after its last write (0: never). ``raft``
    replaces the store's fields of ``timings``; its quorum must be the same on all masters.
    """

    name: str
    join: Join
    pki: PkiDirectory
    data_dir: Path
    listen: Endpoint
    learner: bool = False
    client_urls: tuple[str, ...] = ()
    quota_bytes: int = QUOTA_BYTES
    timings: Timings = attrs.field(factory=Timings)
    audit: AuditConfig | None = None
    token_issuers: tuple[TokenIssuer, ...] = ()
    admission_plugins: tuple[str, ...] = ()
    scheduler: SchedulerConfiguration = attrs.field(factory=SchedulerConfiguration)
    event_ttl_s: float = EVENT_TTL_S
    raft: RaftOptions | None = None
    release: Release = DEFAULT_RELEASE


class MasterProcess(anyio.AsyncContextManagerMixin):
    """A master that runs in its own process.

    Use ``async with MasterProcess(options) as master: await master.ready()``. Raises InvalidConfig,
    PkiError or DataDirectoryError for unusable options, and OSError if an address cannot be bound.
    """

    def __init__(self, options: MasterOptions) -> None:
        check_election(len(options.join.masters), options.scheduler)
        self.options = options
        self._quorum = _checked_quorum(options)
        self.master_list = MasterList(options.join, options.name)
        self.number = self.master_list.number
        self.actor: Actor
        self.network: MasterNetwork
        self.client: Client
        self.health: Health
        self.app: ApiLoadBalancer
        self.dashboard: DashboardApp
        self.url = ""
        self.removed = anyio.Event()
        """Set when the Raft group has removed this master."""
        self._joined = anyio.Event()
        self._machine = Machine(f"master/{self.number}")
        self._store_errors: dict[int, str] = {}
        self._restore = Restore()
        self._reached_at: tuple[str, int]
        self._keys: ClusterKeys
        self._wiring: PodNetwork

    @property
    def cluster(self) -> int:
        """The cluster's unique id."""
        return cluster_number(self._keys.authority)

    @property
    def masters(self) -> int:
        """The number of masters that this one knows of."""
        return len(self.master_list.places)

    async def ready(self) -> None:
        """Wait until this master serves and the store has a leader."""
        while self.missing():
            await anyio.sleep(READY_POLL_S)
            await self.health.refresh()

    def missing(self) -> str:
        """Return why this master is not ready, or "" if it is."""
        if self._machine.trouble:
            return self._machine.trouble
        if not self.health.leader:
            answering = sum(1 for each in self.health.members.values() if each is not None)
            reason = f"the store has no leader: {answering} of {self.masters} members answer"
            return "; ".join((reason, *self.network.conflicts.values(), *refusals(self.network)))
        return "" if self.app.masters() else "the API is not served yet"

    @property
    def kubeconfig(self) -> dict[str, Any]:
        """The administrator's kubeconfig for this master."""
        return kubeconfig(self.url, self._keys.authority.certificate_pem, client=self._keys.admin)

    async def status(self) -> dict[str, Any]:
        """Describe masters, store and nodes as ``Cluster.status`` does; works without a quorum."""
        async with anyio.create_task_group() as tasks:
            tasks.start_soon(self.health.refresh)
            tasks.start_soon(self._refresh_store_errors)
        members = self.health.members
        masters = {f"master/{number}": self._master_state(number) for number in members}
        current = [n for n in (self.number, *members) if (s := members.get(n)) and not s.read_only]
        client = self._client_of(next(iter(current), self.number))
        nodes = await node_states(client, self._faults, self._knows_node)
        for entry in cached(self._faults.machines, "nodes"):
            node = nodes.get(entry.name)
            if node and not node.up and has_own_kubelet(entry.decode()):
                nodes[entry.name] = attrs.evolve(node, disconnected=True)
        for name in set(self.network.connected) - nodes.keys():
            if self._knows_node(name):
                nodes[name] = NodeState(False, True, False, "it is connected, but has no Node")
        if self._restore.revision:
            nodes = with_outdated_nodes(nodes, self._faults, self._restore.revision)
        return ClusterStatus(
            self.health.describe(),
            masters,
            nodes,
            dns_endpoint(self._wiring.dns),
            self._faults.partitions,
            self._faults.describe(),
        ).plain()

    async def _refresh_store_errors(self) -> None:
        self._store_errors = await read_store_errors(self.actor, self.master_list.places)

    def _master_state(self, number: int) -> MasterState:
        machine, name = Machine(f"master/{number}"), self.master_list.places.get(number, "")
        if number == self.number:
            own = self._machine
            is_up, serves = own.supervisor is not None, bool(self.app.masters())
            return MasterState(is_up, own.running(), own.trouble, name, serves)
        known = [part for part in machine.parts() if self.network.knows(Address(part))]
        paused = {
            target
            for handle in self._faults.active
            if isinstance(handle.fault, Pause)
            for target in handle.remaining
        }
        running = tuple(part for part in known if part not in paused)
        return MasterState(bool(known), running, self._store_errors.get(number, ""), name)

    def _knows_node(self, name: str) -> bool:
        return self.network.knows(Address(f"kubelet/{name.removeprefix('node/')}"))

    # How it is built.

    @asynccontextmanager
    async def __asynccontextmanager__(self) -> AsyncIterator[Self]:
        options = self.options
        pki, name = options.pki, options.name
        promote, quorum = not options.learner, str(self._quorum)
        self._keys, tls = pki.keys(name), pki.tls(name)
        _check_host(options)
        incarnation = int.from_bytes(os.urandom(4)) >> 1
        seed = int.from_bytes(os.urandom(8))
        plan = real_plan(pki.block())
        with (
            cluster_directory(options.data_dir) as directory,
            dns_sockets(plan, shared_socket, wanted=True) as dns,
        ):
            check_store_layout(directory, one_member=True)
            _keep_cluster(directory, self.cluster, options.pki)
            _keep_place(directory, options.join, name, promote=promote, quorum=quorum)
            api = await self._listen()
            self._wiring = PodNetwork(plan, options.listen, dns=dns, suffix=f"/{self.number}")
            self.network = MasterNetwork(
                name,
                self.master_list.join,
                self._quorum,
                listen=options.join.masters[name],
                peers=options.join.others(name),
                tls=tls,
                incarnation=incarnation,
                seed=seed,
                may_hold=self._may_hold,
            )
            async with (
                api,
                self.network,
                ActorSystem(
                    links := FaultyNetwork(self.network, seed),
                    HostClock(),
                    seed,
                    first_number=(incarnation << 32) + 1,
                ) as system,
                Supervisor(system, name=name, intensity=RESTARTS_MAX) as root,
                system.client(f"client/{name}") as self.actor,
                system.client(f"{FAULT_REPLIES}{self.number}", mailbox_max=1) as caller,
                anyio.create_task_group() as tasks,
            ):
                self._connect(root, links, caller, tasks)
                tasks.start_soon(run_agent, system, name, self._faults, self._coordinator)
                self._begin(system, root, directory)
                served = server_context(self._keys.server, self._keys.authority.certificate_pem)
                tasks.start_soon(partial(serve, self.app, api, tls=served))
                tasks.start_soon(self.health.run)
                self._wiring.start_services(tasks, root, self.client)
                endpoint = options.join.masters[name]
                tasks.start_soon(self.master_list.follow, self.actor, endpoint, options.client_urls)
                tasks.start_soon(
                    run_announcer, self.actor, self.network, lambda: self.master_list.addresses
                )
                tasks.start_soon(
                    run_api_endpoint, self.client, self._api_config(), self.health, self.number
                )
                yield self
                tasks.cancel_scope.cancel()

    def _may_hold(self, name: str, address: Address) -> bool:
        is_master = MASTER_HOST in self.network.certified_hosts(name)
        return self.master_list.may_hold(name, address, has_master_certificate=is_master)

    def _connect(
        self, root: Supervisor, links: FaultyNetwork, caller: Actor, tasks: TaskGroup
    ) -> None:
        """Create the clients, the health checks, the fault injector and the debug API."""
        actor = self.actor
        self.app = ApiLoadBalancer(ADMIN_GROUP, self._keys.admin_token, self._debug)
        self.dashboard = DashboardApp(self.app, self._keys.admin_token)
        self._administration = StoreAdministration(
            actor, self.masters, None, lambda: list(self._store_errors.values())
        )
        # Use only the local API server: a stopped peer would block its users.
        self.client = self._client_of(self.number)
        self.health = Health(actor, self.masters, self.app)
        self.health.is_learner = lambda number: number in self.master_list.learners
        self.master_list.changed = self._follow
        self._faults = SharedFaults(root, links, self.app.faults, self._machine)
        self.health.quorum = self._faults.quorum = self._quorum
        self._faults.connect(tasks, self.client, lambda: self.health.leader)
        self._lookout = InspectionHandler(actor, self.app, self._faults, self.health)
        self._coordinator = Coordinator(
            caller, self.network, self._faults, self.health, lambda: self.master_list.places
        )
        tasks.start_soon(self._coordinator.run)

    def _client_of(self, master: int) -> Client:
        apiservers = (Address(f"apiserver/{master}"),)
        return Client(self.actor, apiservers, user=ADMIN_USER, groups=(ADMIN_GROUP,))

    def _begin(self, system: ActorSystem, root: Supervisor, directory: Path) -> None:
        # It survives the member that writes to it; one that has failed is not trusted again.
        disk = FileDisk(directory / "store", loop_s=DISK_LOOP_S)
        plan = MasterPlan(
            number=self.number,
            masters=max(self.options.join.places),
            founders=read_stored_number(directory, "masters") or 0,
            timings=self.options.timings,
            disk=lambda: self._faults.disks.wrap(self.number, disk),
            api=self._api_config(),
            authority=self._keys.authority,
            removed=self.removed.set,
            places=tuple(self.options.join.places),
            quota_bytes=self.options.quota_bytes,
            commit_notice_s=COMMIT_NOTICE_S,
            scheduler=self.options.scheduler,
            joined=self._joined,
            raft=self.options.raft,
            restored=self._note_restore,
        )

        async def run(actor: Actor) -> None:
            actor.spawn(serve_store_error, actor, self._machine, name="store error")
            await run_master(system, plan, self._machine, self.app)

        root.start(Child(plan.name, run))

    def _note_restore(self, restore: Restore) -> None:
        self._restore = restore

    def _follow(self, places: tuple[int, ...]) -> None:
        self.health.follow(places)
        self._administration.follow(places)
        if len(places) > 1:
            self._joined.set()

    def _api_config(self) -> ApiServerConfig:
        host, port = self._reached_at
        return ApiServerConfig(
            stores=(Address(f"store/{self.number}"),),
            service_cidr=self._wiring.plan.services,
            release=self.options.release,
            relocates=True,
            unenforced=self._wiring.unenforced,
            advertise_address=host,
            advertise_port=port,
            authority_pem=self._keys.authority.certificate_pem,
            service_account_key_pem=self._keys.service_account_key_pem,
            static_tokens={self._keys.admin_token: StaticToken(ADMIN_USER, (ADMIN_GROUP,))},
            toleration_s=self.options.timings.default_toleration_s,
            node_of=self.master_list.join.node_of,
            audit=self.options.audit,
            token_issuers=self.options.token_issuers,
            admission_plugins=self.options.admission_plugins,
            event_ttl_s=self.options.event_ttl_s,
        )

    async def _listen(self) -> Any:
        host, port = self.options.listen
        listener = await listen_tcp(host, port)
        self._reached_at = advertised_address(listener)
        self.url = f"https://{with_port(connect_host(host), self._reached_at[1])}"
        return listener

    async def _debug(self, what: str, body: object) -> dict[str, Any] | AsyncIterator[bytes]:
        if what == "status":
            REQUESTS.read(Nothing, body)
            return await self.status()
        if what.startswith("store/"):
            await self._refresh_store_errors()
            return await self._administration.answer(what.removeprefix("store/"), body)
        if what in InspectionHandler.QUESTIONS:
            return await self._lookout.answer(what, body)
        if what in ("chaos", "chaos/faults"):
            return await self._coordinator.handle(what, body)
        if what in ("keep", "reset"):
            raise ValueError(NO_RESETS)
        raise ValueError(f"unknown path {what!r}: use status or store/VERB")


def _checked_quorum(options: MasterOptions) -> QuorumSystem:
    """Return the store's quorum system; raises InvalidConfig if ``raft`` does not fit the rest."""
    if options.raft is None:
        return MAJORITY
    if options.timings.raft != RaftOptions():
        raise InvalidConfig("raft replaces the store_* fields of timings: leave those unset")
    quorum = options.raft.quorum_system
    if options.join.numbers and not quorum.is_majority:
        raise InvalidConfig(
            f"raft: with the quorum {quorum} the members cannot change: list only the initial "
            "masters in --join, without @NUMBER"
        )
    try:
        quorum.validate(tuple(options.join.places))
    except ValueError as error:
        raise InvalidConfig(f"raft: {error}") from None
    return quorum


def _keep_cluster(directory: Path, cluster: int, pki: PkiDirectory) -> None:
    """Record the cluster id; raises DataDirectoryError if the directory is another cluster's.

    Otherwise a member could mistake another cluster's log for the continuation of its own.
    """
    kept = read_stored_number(directory, "cluster")
    if kept is None:
        store_number(directory, "cluster", cluster)
    elif kept != cluster:
        raise DataDirectoryError(
            f"{directory} holds the data of another cluster than that of {pki.path}/ca.crt: give "
            "the --data-dir or the --pki that belongs here, or an empty --data-dir"
        )


def _keep_place(
    directory: Path, join: Join, name: str, *, promote: bool, quorum: str = "majority"
) -> None:
    """Record the master number and quorum; raises DataDirectoryError if the directory has others.

    A master that joins a running cluster with a new directory starts with an empty store, as the
    member that the group added.
    """
    number, founders = join.number(name), len(join.founders)
    _undo_misfit_start(directory)
    kept = read_stored_number(directory, "number")
    if kept is not None or join.numbers:
        check_quorum(directory, quorum)
    # A master that joined has no initial group, so it must not record one.
    if not join.numbers and (kept is None or (directory / "masters").exists()):
        record_master_count(directory, founders, quorum)
    if kept not in (None, number):
        raise DataDirectoryError(
            f"{directory} holds the data of master {kept}, this is master {number}: every master "
            "has a directory of its own, and keeps its number: write each master in --join with "
            f"its number, this one as --join {name}@{kept}=HOST:PORT"
        )
    if join.numbers and kept is None:
        if restored := _restored_size(directory):
            _check_restored_place(directory, join, name, restored)
        elif name in join.numbers:
            # Before the number, which says that this is done.
            _join_as(directory / "store", number, promote=promote)
        elif founders in MASTER_COUNTS:
            record_master_count(directory, founders)
        else:
            raise InvalidConfig(master_count_error(founders))
    if kept is None:
        store_number(directory, "number", number)


def _restored_size(directory: Path) -> int | None:
    """Return the size of the group if the directory is restored, and its member has never run."""
    store = directory / "store"
    if any(store.glob("log-*.seg")) and not IdentityFile(store).load().incarnation:
        return read_stored_number(directory, "masters")
    return None


def _check_restored_place(directory: Path, join: Join, name: str, size: int) -> None:
    """Raise DataDirectoryError unless ``join`` makes ``name`` one of ``size`` restored members."""
    # A number that is not written out depends on the list, so that must be complete.
    is_certain = name in join.numbers or len(join.founders) == size
    if (is_certain and join.number(name) <= size) or [*join.places] == [*range(1, size + 1)]:
        return
    text = (
        f"{directory} is restored for a new group of {size}, whose masters are numbered from 1 to "
        f"{size}, but --join has {', '.join(f'{who}@{n}' for n, who in join.places.items())}. "
        "For another size, restore into a new directory with --masters. Otherwise start every "
        "master with one list, in which a master that replaced another takes that one's number"
    )
    if len(places := join.renumbered(name, size)) == size:
        left_out = ", ".join(each for each in join.names if each not in places.values())
        text += f"; for example, without {left_out}:" if left_out else ":"
        for number, who in places.items():
            text += f" --join {who}@{number}={with_port(*join.masters[who])}"
    raise DataDirectoryError(text)


def _undo_misfit_start(directory: Path) -> None:
    """Repair a directory whose master number exceeds the size of its initial group.

    No member can run there. Earlier releases left that state after a start with the wrong --join.
    """
    number, size = (read_stored_number(directory, name) for name in ("number", "masters"))
    if not (number and size and number > size):
        return
    if _restored_size(directory):
        IdentityFile(directory / "store").keep(Identity())
        forget_number(directory, "number")
    else:
        # It joined a running group, so it has no initial group.
        forget_number(directory, "masters")


def _join_as(store: Path, number: int, *, promote: bool) -> None:
    make_private_directory(store)
    IdentityFile(store).keep(Identity(number, promote=promote))


def _check_host(options: MasterOptions) -> None:
    host = connect_host(options.listen[0])
    hosts = options.pki.hosts(options.name)
    if host not in hosts:
        raise InvalidConfig(
            f"the certificate of {options.name} is not for {host}, so no client would trust the "
            f"API there: issue it with `kube-actors pki issue … {options.name} --host {host}`"
        )
