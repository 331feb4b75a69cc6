"""Measures one run of an experiment on a whole Kubernetes cluster.

The cluster's store runs either a lab protocol or its default implementation. The experiment's nodes
are the masters. Its clients create and read ConfigMaps, while a Deployment rolls out. In the lab,
only this module and ``member_probe`` import the Kubernetes packages, and both are loaded on demand.
"""

import logging
import math
import re
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from itertools import count, permutations
from random import Random
from typing import Any, Final

import anyio
from attrs import evolve, fields_dict

from kube_actors._base.invariants import Livelock, Violation
from kube_actors.actor import ActorError, Address, MemoryNetwork
from kube_actors.actor.loop import Timers
from kube_actors.actor.messaging import Envelope, undeliverable
from kube_actors.api import Object, StatusError
from kube_actors.campaign.runner import ClusterRun
from kube_actors.client import Client
from kube_actors.cluster import Cluster, InvalidConfig
from kube_actors.cluster.custom_consensus import StoreMonitor
from kube_actors.cluster.faults import link_state, machine_of
from kube_actors.consensus import LabError
from kube_actors.faults import Fault, Pause, Schedule
from kube_actors.lab.experiments.client_counts import Attempt, Span
from kube_actors.lab.experiments.definition import Point
from kube_actors.lab.experiments.elections import ElectionTimer
from kube_actors.lab.experiments.member_probe import PROBE, MemberProbe
from kube_actors.lab.experiments.metrics import Sample, summarize
from kube_actors.lab.randomized import Setup
from kube_actors.raft import RaftOptions, SafetyViolation
from kube_actors.store import MemoryDisk, Range, StoreClient

_ROLLOUT_S: Final = 40.0
"""The time that the rollout gets after the faults have healed."""
_SETTLE_S: Final = 3.0
_PAUSE_MIN_S: Final = 0.01
_CONFIG_MAPS: Final = b"/registry/core/configmaps/default/"


def measure_cluster(point: Point, seed: int, schedule: Schedule) -> Sample | Violation:
    """Run one seed, and return its violation or else its measurements. Raises LabError."""
    try:
        return _Run(point, seed, schedule).execute()
    except InvalidConfig as error:
        raise LabError(str(error)) from None
    except Livelock as error:
        return Violation("time-passes", str(error))
    except TimeoutError as error:
        return Violation("progress", str(error))


class _RegionalNetwork(MemoryNetwork):
    """An in-memory network that adds the experiment's latencies between regions.

    The delays begin once ``self.timers`` is set. Worker node N is in the region of master N, modulo
    the number of masters. Network faults act on a message after its delay. A ``probe`` is told when
    store members exchange messages, start and stop, and the probe's own messages are exempt from
    delays and faults.
    """

    def __init__(self, seed: int, setup: Setup, probe: MemberProbe | None) -> None:
        super().__init__(seed)
        self._stir = probe.stir if probe else lambda address: None
        self._receivers: dict[Address, Callable[[Envelope], None]] = {}
        self.timers: Timers | None = None
        self.messages = self.bytes = 0
        self._setup, self._draw = setup, Random(f"{seed}/latency")
        self._arrivals_s: dict[tuple[str, str], float] = {}

    def attach(self, address: Address, deliver: Callable[[Envelope], None], timers: Timers) -> None:
        def deliver_to_member(envelope: Envelope) -> None:
            deliver(envelope)
            if envelope.source.startswith("store/"):
                self._stir(address)

        super().attach(
            address, deliver_to_member if address.startswith("store/") else deliver, timers
        )
        self._receivers[address] = deliver
        self._stir(address)

    def detach(self, address: Address) -> None:
        super().detach(address)
        self._receivers.pop(address, None)
        self._stir(address)

    def send(self, envelope: Envelope) -> None:
        ends = (envelope.source, envelope.target)
        if PROBE in ends:
            arriving = envelope if envelope.target in self._receivers else undeliverable(envelope)
            if arriving and arriving.target in self._receivers:
                self._receivers[arriving.target](arriving)
            return
        if all(end.startswith("store/") for end in ends):
            self._stir(envelope.source)
            self.messages += 1
            self.bytes += len(envelope.frame.header) + sum(map(len, envelope.frame.blobs))
        if self.timers is None or not (delay_s := self._delay_s(*ends)):
            super().send(envelope)
            return
        if self._setup.ordered:
            now_s = self.timers.now()
            delay_s = max(delay_s, self._arrivals_s.get(ends, 0) + 1e-9 - now_s)
            self._arrivals_s[ends] = now_s + delay_s
        self.timers.after(delay_s, partial(super().send, envelope))

    def _delay_s(self, source: str, target: str) -> float:
        setup, machines = (
            self._setup,
            dict.fromkeys(filter(None, map(machine_of, (source, target)))),
        )
        places = [(_number(machine) - 1) % setup.nodes + 1 for machine in machines]
        if len(places) == 2:
            return setup.link_s(self._draw, *places)
        users = [end for end in (source, target) if end.startswith("client/user-")]
        return setup.client_link_s(self._draw, _number(users[0]), places[0]) if users else 0.0


class _Disk(MemoryDisk):
    """A disk whose syncs take as long as the experiment specifies, once ``self.timing`` is set."""

    timing: "partial[float] | None" = None

    async def save(self, *arguments: Any) -> None:
        self.sync_s = self.timing() if self.timing else 0.0
        await super().save(*arguments)


class _Run(ClusterRun[Sample | Violation]):
    """One run of an experiment on a Kubernetes cluster.

    Its times count from when the Deployment that it creates first becomes available.
    """

    def __init__(self, point: Point, seed: int, schedule: Schedule) -> None:
        super().__init__(seed)
        assert point.cluster is not None
        self._point, self._setup, self._size = point, point.setup, point.cluster
        self._schedule = Schedule(evolve(e, fault=_on_masters(e.fault)) for e in schedule.entries)
        self._masters = range(1, point.setup.nodes + 1)
        self._raft = point.protocol if isinstance(point.protocol, RaftOptions) else None
        self._probe = MemberProbe(self._masters, self._raft.tick_s) if self._raft else None
        self._network = _RegionalNetwork(seed, point.setup, self._probe)
        self._violations: list[Violation] = []
        """The violations seen with the cluster's default store, which has no protocol monitor."""
        self._disks = {master: _Disk() for master in self._masters}
        self._elections = ElectionTimer(point.setup.nodes, point.warmup_s or 1e-9)
        self._attempts: list[Attempt] = []
        self._created: list[str] = []
        self._running = [0]
        """The number of running pods after each start or stop."""
        self._rolled_out = anyio.Event()
        self._counts = {"rollout_s": math.inf}

    @property
    def _members(self) -> MemberProbe | StoreMonitor:
        """The probe or monitor that reports the status of each member of the cluster's store."""
        source = self._probe or self.cluster.monitor
        assert source is not None
        return source

    def logged(self, record: logging.LogRecord) -> None:
        super().logged(record)
        if self._raft and record.exc_info and isinstance(record.exc_info[1], SafetyViolation):
            self._violations.append(Violation("exception", str(record.exc_info[1]), self.now_s))

    def make_cluster(self) -> Cluster:
        protocol = self._point.protocol
        return Cluster(
            self._setup.nodes,
            self._size.nodes,
            protocol=None if isinstance(protocol, RaftOptions) else protocol,
            raft=self._raft,
            network=self._network,
            disk=self._disks.__getitem__,
            images={"web": self._pod},
            dns=False,
        )

    async def set_up(self) -> None:
        cluster = self.cluster
        if self._probe:
            self.tasks.start_soon(self._probe.run, cluster.system)
        await self._deploy(1)
        await cluster.wait_for("deployment/web", partial(_is_rolled_out, 1), timeout_s=_ROLLOUT_S)
        del self._running[:-1]
        self._network.timers = cluster.system.timers
        for master, disk in self._disks.items():
            disk.timing = partial(self._setup.disk_s, Random(f"{self.seed}/{master}"), master)
        for master, region in enumerate(self._setup.regions, 1):
            cluster.faults.machines[f"master/{master}"].labels = {"region": region}

    async def disturb(self) -> None:
        self._members.on_status = self._observe
        self.cluster.faults.listeners.append(lambda _: self._observe())
        self._observe()
        self.tasks.start_soon(self._roll_out)
        async with anyio.create_task_group() as users:
            for number in range(self._setup.clients):
                users.start_soon(self._use, number)
            await self.play(self._schedule, self._setup.duration_s)
            users.cancel_scope.cancel()
        self._members.on_status = lambda: None
        if self._probe:
            self._probe.stop()
        self._traffic = self._network.messages, self._network.bytes
        if self.skipped:
            raise LabError(f"seed {self.seed}: a fault could not be injected: {self.skipped[0]}")

    async def recover(self) -> None:
        await anyio.sleep(_SETTLE_S)
        with anyio.move_on_after(_ROLLOUT_S):
            await self._rolled_out.wait()
        missing = await self._missing(serializable=False) or await self._missing(serializable=True)
        lost = set[str]().union(*missing)
        self._counts["lost_objects"] = len(lost) if missing else math.inf
        if lost and self._raft:
            name, text = f"configmaps/default/{min(lost)}", "a member lacks acknowledged objects"
            text += f": {len(lost)}, such as {name}"
            self._violations.append(Violation("object-kept", text, self.now_s, object=name))

    async def _missing(self, *, serializable: bool) -> list[set[str]]:
        """Return, for each store member, the successfully created ConfigMaps that it lacks.

        Members that do not answer are left out.
        """
        missing = []
        for master in self._masters:
            store = StoreClient(self.cluster.actor, [Address(f"store/{master}")])
            with suppress(ActorError):
                listed = await store.range(
                    Range(_CONFIG_MAPS, _CONFIG_MAPS + b"\xff", serializable=serializable)
                )
                names = (kv.key.removeprefix(_CONFIG_MAPS).decode() for kv in listed.kvs)
                missing.append(set(self._created).difference(names))
        return missing

    def outcome(self) -> Sample | Violation:
        point = self._point
        violations = self._violations if self._raft else self.cluster.store_violations
        if violations and self._setup.check:
            return violations[0]
        counts = self._counts | {
            "split_leases": sum(found.invariant == "lease-exclusive" for found in violations),
            "pods_min": min(self._running),
            "pods_max": max(self._running),
            "pod_starts": sum(map(int.__lt__, self._running, self._running[1:], strict=False)),
        }
        span = Span(point.warmup_s, self._setup.duration_s, point.window_s)
        sample = summarize(self._attempts, self._elections, self._setup, span, *self._traffic)
        return evolve(sample, cluster=counts)

    def _observe(self) -> None:
        active = list(self.cluster.faults.active)
        if self.now_s >= self._setup.duration_s - 1e-9:
            return
        paused = {n for handle in active if isinstance(handle.fault, Pause) for n in handle.targets}
        statuses = self._members.statuses.items()
        links = {
            (one, other): link_state(active, f"store/{one}", f"store/{other}")
            for one, other in permutations(self._masters, 2)
        }
        self._elections.observe(
            self.now_s,
            {node: status for node, status in statuses if f"master/{node}" not in paused},
            cut={pair for pair, (is_cut, link) in links.items() if is_cut or link.drop >= 1},
            lossy={pair for pair, (_, link) in links.items() if link.drop},
        )

    async def _pod(self, container: object) -> None:
        self._running.append(self._running[-1] + 1)
        try:
            await anyio.sleep_forever()
        finally:
            self._running.append(self._running[-1] - 1)

    async def _deploy(self, version: int) -> None:
        labels = {"app": "web"}
        pod = {"containers": [{"name": "web", "image": f"web:{version}"}]}
        spec = {
            "replicas": self._size.replicas,
            "selector": {"matchLabels": labels},
            "strategy": {"rollingUpdate": {"maxSurge": 1, "maxUnavailable": 0}},
            "template": {"metadata": {"labels": labels}, "spec": pod},
        }
        deployment = {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web"}}
        await self.cluster.client.apply(deployment | {"spec": spec})

    async def _roll_out(self) -> None:
        """Change the Deployment's image at the end of the warm-up, and time the rollout."""
        await anyio.sleep(self._point.warmup_s)
        self._network.messages = self._network.bytes = 0
        is_applied = False
        while not self._rolled_out.is_set():
            with suppress(StatusError, ActorError, TimeoutError):
                if not is_applied:
                    await self._deploy(2)
                    is_applied = True
                await self.cluster.wait_for(
                    "deployment/web", partial(_is_rolled_out, 2), timeout_s=5
                )
                self._counts["rollout_s"] = self.now_s - self._point.warmup_s
                self._rolled_out.set()
            await anyio.sleep(0.1)

    async def _use(self, number: int) -> None:
        """Send one client's requests, each after the previous request has ended."""
        setup, random = self._setup, Random(f"{self.seed}/user/{number}")
        async with self.cluster.system.client(f"client/user-{number}") as actor:
            for sequence in count():
                server = Address(f"apiserver/{self._choose_master(number, random)}")
                client = Client(actor, [server], user="user", groups=("system:masters",))
                attempt, outcome = Attempt(number, self.now_s), "timeout"
                self._attempts.append(attempt)
                with anyio.move_on_after(setup.timeout_s):
                    is_read = random.random() < setup.reads
                    outcome = await self._request(client, is_read, f"c{number}-{sequence}")
                attempt.outcome, attempt.ended_s = outcome, self.now_s
                await anyio.sleep(max(setup.think_s(random), _PAUSE_MIN_S))

    async def _request(self, client: Client, is_read: bool, name: str) -> str:
        """Get the Deployment or create a ConfigMap, and return the outcome of the attempt."""
        try:
            if is_read:
                await client.get("deployments", "web")
            else:
                kind = {"apiVersion": "v1", "kind": "ConfigMap"}
                await client.create(kind | {"metadata": {"name": name}})
                self._created.append(name)
        except StatusError:
            return "rejected"
        except ActorError:
            return "timeout"
        return "ok"

    def _choose_master(self, client: int, random: Random) -> int:
        setup, statuses = self._setup, self._members.statuses
        running = sorted(statuses) or [1]
        if setup.route == "random":
            return random.choice(running)
        leaders = [node for node, status in statuses.items() if status.role == "leader"]
        if setup.route == "leader" and leaders:
            return max(leaders, key=lambda node: statuses[node].term)
        # Among equally near masters, the clients spread out.
        running.sort(key=lambda node: (node - 1 - client) % setup.nodes)
        return min(running, key=lambda node: setup.client_link_s(Random(0), client, node))


def _number(name: str) -> int:
    return int(re.split("[/-]", name)[-1])


def _is_rolled_out(generation: int, deployment: Object) -> bool:
    status = deployment.get("status", {})
    counts = {status.get(name) for name in ("replicas", "updatedReplicas", "availableReplicas")}
    return counts == {deployment["spec"]["replicas"]} and status["observedGeneration"] == generation


def _on_masters(fault: Fault) -> Fault:
    """Rewrite a fault's targets, such as ``node/1`` or ``leader``, to name a cluster's masters."""

    def rewrite(selector: str) -> str:
        selector = re.sub(r"(^|[ ,])(leader|follower)\b", r"\1master/\2", selector)
        return re.sub(r"(^|[ ,])node\b", r"\1master", selector)

    names = fields_dict(type(fault)).keys() & {"targets", "peers"}
    return evolve(fault, **{name: tuple(map(rewrite, getattr(fault, name))) for name in names})
