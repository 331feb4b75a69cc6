"""One master: a store member, an apiserver, controllers and a scheduler under one supervisor."""

import logging
from collections.abc import Callable, Sequence
from functools import partial
from typing import TYPE_CHECKING, Any

import anyio
import attrs

from kube_actors._base.frozen import frozen
from kube_actors._base.invariants import Livelock
from kube_actors.actor import (
    Actor,
    ActorSystem,
    Address,
    Child,
    Metrics,
    Restart,
    Supervisor,
    serve_metrics,
)
from kube_actors.apiserver import ApiServerConfig, Server, StaticToken, create_app, run_apiserver
from kube_actors.apiserver.auth import KeyPair, Signer, load_key, sign_request, sign_secret_token
from kube_actors.client import ElectionTimes
from kube_actors.cluster.addresses import PodNetwork
from kube_actors.cluster.config.cluster import QUOTA_BYTES, ClusterConfig
from kube_actors.cluster.config.timings import Timings
from kube_actors.cluster.faults import Machine
from kube_actors.cluster.keys import ADMIN_GROUP, ADMIN_USER, ClusterKeys
from kube_actors.cluster.load_balancer import ApiLoadBalancer
from kube_actors.controllers import ControllersConfig, CustomController, SignToken, run_controllers
from kube_actors.raft import MAJORITY, RaftOptions, SafetyViolation
from kube_actors.scheduler import SchedulerConfig, SchedulerConfiguration, run_scheduler
from kube_actors.store import (
    CannotRebuild,
    CorruptLog,
    Disk,
    DiskError,
    ForeignDisk,
    LostLog,
    MemberConfig,
    NewerFormat,
    Store,
    StoreClient,
    member_address,
    run_member,
)
from kube_actors.store.group import LogReplaced

if TYPE_CHECKING:
    from kube_actors.cluster.restored_store import Restore
    from kube_actors.store.member.pluggable import ProtocolGroup

logger = logging.getLogger(__name__)

Engine = Callable[[Actor], Store]
"""Creates a store client for an actor."""


@frozen
class MasterPlan:
    """The configuration of one master.

    Attributes:
        number: From 1 to ``masters``.
        engine: Creates clients of an external store; the master then runs no store member.
        founders: The number of initial members of the Raft group. None means all ``masters``, and 0
            means that this master joins an existing group.
        removed: Called when the group has removed this master's member.
        places: The numbers of the masters listed in ``--join``, including any added later.
        quota_bytes: Store size above which writes are rejected.
        commit_notice_s: How long the store leader waits to piggyback a commit on the next write.
        joined: Set once the group has other masters. The scheduler then uses leader election even
            if configured not to.
        raft: The store's Raft options; by default they follow from ``timings``.
        schedules: If false, the scheduler's actor is idle.
        group: The protocol that the store runs on, if it is not the default Raft.
        livelocked: Called if the store member keeps virtual time from passing.
        restored: If given, resourceVersions keep growing across a restore of the store. It is
            called with the group's restore before the API server starts.
    """

    number: int
    masters: int
    timings: Timings
    disk: Callable[[], Disk]
    api: ApiServerConfig
    authority: KeyPair
    engine: Engine | None = None
    founders: int | None = None
    removed: Callable[[], None] = lambda: None
    places: tuple[int, ...] = ()
    quota_bytes: int = QUOTA_BYTES
    commit_notice_s: float = 0.0
    scheduler: SchedulerConfiguration = attrs.field(factory=SchedulerConfiguration)
    joined: anyio.Event | None = None
    controllers: tuple[CustomController | str, ...] = ()
    raft: RaftOptions | None = None
    schedules: bool = True
    group: "ProtocolGroup | None" = None
    livelocked: Callable[[Livelock], object] = lambda error: None
    restored: "Callable[[Restore], None] | None" = None

    @property
    def name(self) -> str:
        """The master's name, ``master/NUMBER``, as used in fault targets and in the cluster
        status.
        """
        return f"master/{self.number}"

    @property
    def apiservers(self) -> tuple[Address, ...]:
        """The actor addresses of all API servers, starting with the one on this master."""
        return self._own_first("apiserver")

    @property
    def stores(self) -> tuple[Address, ...]:
        """The actor addresses of all store members, starting with the one on this master."""
        return self._own_first("store")

    def _own_first(self, component: str) -> tuple[Address, ...]:
        others = (number for number in range(1, self.masters + 1) if number != self.number)
        return tuple(Address(f"{component}/{number}") for number in (self.number, *others))


def api_config(config: ClusterConfig, wiring: PodNetwork, keys: ClusterKeys) -> ApiServerConfig:
    """Return the configuration shared by all API servers of a single-process cluster."""
    return ApiServerConfig(
        stores=(Address("store/1"),),
        release=config.release,
        service_cidr=wiring.plan.services,
        relocates=True,
        pod_cidrs={
            spec.name: wiring.plan_of(spec).pod_cidr(number)
            for number, spec in enumerate(config.nodes, 1)
        },
        dual_stack=config.dual_stack,
        advertise_address=wiring.api[0],
        advertise_port=wiring.api[1],
        unenforced=wiring.unenforced,
        authority_pem=keys.authority.certificate_pem,
        service_account_key_pem=keys.service_account_key_pem,
        static_tokens={keys.admin_token: StaticToken(ADMIN_USER, (ADMIN_GROUP,))},
        toleration_s=config.timings.default_toleration_s,
        audit=config.audit,
        token_issuers=config.token_issuers,
        admission_plugins=config.admission_plugins,
        admission_functions=config.admission,
        event_ttl_s=config.event_ttl_s,
    )


async def run_master(
    system: ActorSystem, plan: MasterPlan, machine: Machine, load_balancer: ApiLoadBalancer
) -> None:
    """Run the master's actors until cancelled; raises Escalated when they crash in a loop."""
    async with Supervisor(system, name=plan.name, intensity=20, window_s=30.0) as supervisor:
        machine.supervisor = supervisor
        try:
            for child in _children(plan, machine, load_balancer):
                supervisor.start(child)
            # Controllers keep deadlines in wall time. New ones compute them again, and give every
            # node its full grace period; at once, before the old ones declare a node dead.
            with system.clock.on_step(partial(supervisor.restart, f"controllers/{plan.number}")):
                await anyio.sleep_forever()
        finally:
            machine.supervisor = None
            load_balancer.closed(plan.number)


async def _be_member(actor: Actor, plan: MasterPlan, machine: Machine) -> None:
    """Run the store member; it stays down if a restart could not fix it."""
    number, raft = plan.number, plan.raft or plan.timings.raft
    named: Any = {place: member_address(place) for place in plan.places}
    config = MemberConfig(
        member=number,
        members=plan.founders or plan.masters,
        joining=plan.founders == 0,
        addresses=named,
        quota_bytes=plan.quota_bytes,
        tick_s=raft.tick_s,
        election_ticks=raft.election_ticks,
        heartbeat_ticks=raft.heartbeat_ticks,
        election_ticks_max=raft.election_ticks_max,
        pre_vote=raft.pre_vote,
        check_quorum=raft.check_quorum,
        quorum=raft.quorum_system,
        commit_notice_s=plan.commit_notice_s,
    )
    try:
        await run_store_member(actor, config, plan.disk, machine, plan.removed, plan.group)
    except Livelock as error:
        machine.trouble = str(error)
        plan.livelocked(error)


async def run_store_member(
    actor: Actor,
    config: MemberConfig,
    disk: Callable[[], Disk],
    machine: Machine,
    removed: Callable[[], None] = lambda: None,
    group: "ProtocolGroup | None" = None,
) -> None:
    """Run one member of the store, and record in ``machine.trouble`` why it stopped.

    It returns normally when a restart would not help, as with a corrupt log or after removal from
    the group. Other errors are raised, so that the supervisor restarts it.
    """
    number = config.member
    machine.trouble = ""
    machine.is_removed = False
    try:
        if group is None:
            await run_member(actor, config, disk())
        else:
            from kube_actors.store.member.pluggable import run_protocol_member

            await run_protocol_member(actor, config, disk(), group)
        machine.trouble = f"store/{number}: it was removed from its group"
        machine.is_removed = True
        removed()
    except LogReplaced:
        raise
    except DiskError as error:
        machine.trouble = f"store/{number}: {error}"
        if isinstance(error, CorruptLog) and not isinstance(error, NewerFormat):
            machine.trouble += f"; {_repair_advice(config, has_protocol=group is not None)}"
        if not isinstance(error, CannotRebuild | CorruptLog | ForeignDisk | LostLog):
            raise
        # Opening it again would find the same damage: the member stays down, the others go on.
        logger.error("%s; this member stays down", machine.trouble)
    except SafetyViolation as broken:
        # Every restart would violate the same invariant again.
        advice = (
            " (if its directory is an older copy, or another member's, "
            "run `kube-actors store rebuild` with it)"
        )
        machine.trouble = f"store/{number}: {broken}{'' if group else advice}"
        logger.error("%s; this member stays down", machine.trouble, exc_info=broken)


def _repair_advice(config: MemberConfig, *, has_protocol: bool) -> str:
    """Return the remedy for a member whose files are damaged."""
    is_alone = config.members == 1 and not config.joining and len(config.addresses) <= 1
    if is_alone or has_protocol or config.quorum != MAJORITY:
        return "restore a snapshot with `kube-actors store snapshot restore`"
    return "copy its data from the other members with `kube-actors store rebuild`"


def _token_signer(api: ApiServerConfig) -> SignToken | None:
    if not api.service_account_key_pem:
        return None
    return partial(sign_secret_token, Signer(load_key(api.service_account_key_pem), api.issuer))


def _scheduler_config(plan: MasterPlan) -> SchedulerConfig:
    configured = plan.scheduler.election
    times = ElectionTimes(*configured.times_s) if configured.times_s else plan.timings.election
    held = configured.held or (plan.joined is not None and plan.joined.is_set())
    return SchedulerConfig(
        identity=f"master-{plan.number}",
        apiservers=plan.apiservers,
        profiles=plan.scheduler.profiles,
        queue_times=plan.scheduler.queue_times,
        extenders=plan.scheduler.extenders,
        election=times if held else None,
        lease=configured.lease,
        rate=plan.scheduler.rate,
        has_taint_rules=any(kind.kind == "DeviceTaintRule" for kind in plan.api.kinds.all()),
        lazy_leases=plan.api.lazy_leases,
    )


async def _schedule(actor: Actor, plan: MasterPlan) -> None:
    """Run the scheduler. Without leader election, exit to be restarted when a master joins."""
    config = _scheduler_config(plan)
    if not plan.schedules:
        await serve_metrics(actor, Metrics({}))
    elif config.election is not None or plan.joined is None:
        await run_scheduler(actor, config)
    else:
        actor.spawn(run_scheduler, actor, config, name="alone")
        await plan.joined.wait()
        logger.warning("%s: another master has joined, so leader election is now on", actor.address)


async def _engine_of(actor: Actor, plan: MasterPlan) -> Engine | None:
    """Return what creates the API server's store client, or None for the default client."""
    if plan.restored is None:
        return plan.engine
    from kube_actors.cluster.restored_store import OffsetStore, find_restore

    store = StoreClient(actor, plan.stores, learn=True)
    plan.restored(restore := await find_restore(store, actor.clock))
    return lambda _: OffsetStore(store, restore.offset) if restore.offset else store


def _children(plan: MasterPlan, machine: Machine, load_balancer: ApiLoadBalancer) -> list[Child]:
    number, timings, scheduling = plan.number, plan.timings, _scheduler_config(plan)

    async def store(actor: Actor) -> None:
        await _be_member(actor, plan, machine)

    async def apiserver(actor: Actor) -> None:
        def serving(server: Server) -> None:
            server.webhooks.routers = load_balancer.webhook_routers
            load_balancer.opened(
                number, create_app(server, faults=load_balancer.faults, actor=actor)
            )
            load_balancer.serving(server)
            machine.cache = server.cache

        lease = scheduling.lease_name if scheduling.election else ""
        config = attrs.evolve(plan.api, stores=plan.stores, scheduler_lease=lease)
        try:
            engine, faults = await _engine_of(actor, plan), load_balancer.faults
            await run_apiserver(actor, config, store=engine, serving=serving, faults=faults)
        finally:
            load_balancer.closed(number)

    async def controllers(actor: Actor) -> None:
        def sign(request: bytes, usages: Sequence[str], *, now_s: float, valid_s: float) -> bytes:
            now_s = actor.clock.certificate_time()
            return sign_request(plan.authority, request, usages, now_s=now_s, valid_s=valid_s)

        config = ControllersConfig(
            master=number,
            apiservers=plan.apiservers,
            root_certificate=plan.authority.certificate_pem.decode(),
            sign=sign if plan.authority.key_pem else None,
            sign_token=_token_signer(plan.api),
            election=timings.election,
            elects=not plan.api.standalone,
            node_grace_s=timings.node_grace_s,
            node_monitor_s=timings.node_monitor_s,
            kinds=plan.api.kinds,
            feature_gates=plan.api.feature_gates,
            paced=timings.paced_controllers,
            dual_stack=plan.api.dual_stack,
            ipv6_alone=":" in plan.api.service_cidr,
            lazy_leases=plan.api.lazy_leases,
        )
        await run_controllers(actor, config, plan.controllers)

    return [
        *([] if plan.engine else [Child(f"store/{number}", store, restart=Restart.TRANSIENT)]),
        Child(f"apiserver/{number}", apiserver),
        Child(f"controllers/{number}", controllers),
        Child(f"scheduler/{number}", partial(_schedule, plan=plan)),
    ]
