"""The set of active faults: validation, injection, healing, and the state derived from it."""

import logging
from collections import deque
from collections.abc import Awaitable, Callable, Iterable
from functools import partial
from itertools import count
from random import Random
from typing import Final

import anyio
from anyio.abc import TaskGroup

from kube_actors.actor import ActorSystem, MemoryNetwork, Supervisor, log_event
from kube_actors.actor.loop import Timer
from kube_actors.api import Object
from kube_actors.apiserver.cache import Entry
from kube_actors.apiserver.faults import FaultRuleSet
from kube_actors.client import Client
from kube_actors.cluster.faults.clocks import Clocks
from kube_actors.cluster.faults.disks import ERASING, Disks
from kube_actors.cluster.faults.handle import FaultHandle
from kube_actors.cluster.faults.links import Links
from kube_actors.cluster.faults.machines import Machine, cached, machine_of
from kube_actors.cluster.faults.operations import OPERATIONS, Operations
from kube_actors.cluster.faults.pods import Pods, counts_pods, extend_to
from kube_actors.cluster.faults.probes import ScriptedProbes
from kube_actors.cluster.faults.processes import Processes
from kube_actors.cluster.faults.reach import link_problem, needs_program, no_effect, volume_problem
from kube_actors.cluster.faults.real_pods import skew_real_pods, warn_of_unreached_pods
from kube_actors.cluster.faults.real_volumes import RealVolumes
from kube_actors.cluster.host_loop import NotRunning
from kube_actors.faults import (
    BUILTIN_FAULTS,
    WORKLOAD_KINDS,
    ApiRule,
    ContainerExit,
    Crash,
    DiskCorrupt,
    Fault,
    FaultRule,
    IoFault,
    LastingPodFault,
    LinkFault,
    OomKill,
    Partition,
    PodFailure,
    ScaleDown,
    Selector,
    Target,
    TargetedFault,
    TornWrite,
    UnknownTarget,
    UnsupportedFault,
    check_duration,
    parse_selectors,
    require_system,
    select,
)
from kube_actors.raft import MAJORITY
from kube_actors.serialization import Duration, checked, seconds_of

_log = logging.getLogger(__name__)
_RECENT_S: Final = 60.0
_RECENT_MAX: Final = 8
_EXTENSIONS: Final = "apiextensions.k8s.io"

SUPPORTED: Final = BUILTIN_FAULTS
"""The built-in faults that a cluster supports."""


class Injector:
    """Injects faults into the actors under ``root``, their network, and the API's HTTP listener.

    Attributes:
        machines: The masters and nodes by name; the cluster adds them.
        listeners: Called with a handle after its injection and again after its end.
        links_changed: Called after each change of the network faults.
        await_links: Returns once the network faults so far are in force for real pods too.
        leader: Returns the number of the master whose store member leads; 0 if none does.
        logs_warnings: Whether the handles' warnings are logged; a campaign reports them itself.
    """

    def __init__(self, root: Supervisor, network: MemoryNetwork, api: FaultRuleSet) -> None:
        system = root.runtime
        assert isinstance(system, ActorSystem)
        self._root = root
        self._system = system
        self._network = network
        self._api = api
        self.machines: dict[str, Machine] = {}
        self.listeners: list[Callable[[FaultHandle], None]] = []
        self.links_changed: Callable[[], None] = lambda: None
        self.await_links: Callable[[], Awaitable[None]] = anyio.lowlevel.checkpoint
        self.leader: Callable[[], int] = lambda: 0
        self.quorum = MAJORITY
        self.logs_warnings = True
        self._has_ended = False
        self._active: dict[int, FaultHandle] = {}
        self._rules: dict[str, FaultHandle] = {}
        self._timers: dict[int, Timer] = {}
        self._momentary: deque[tuple[float, FaultHandle]] = deque(maxlen=_RECENT_MAX)
        self._numbers = count(1)
        self._random = Random(f"{system.seed}/faults")
        self._draws: dict[int, int] = {}
        self._operations: Operations | None = None
        self._processes = Processes(system, root, self.machines)
        self._processes.power_changed = partial(self._apply_group, "network")
        self._links = Links(network, system.timers)
        self._probes = ScriptedProbes(network, self.pod_started)
        self._pods = Pods(self.machines)
        self.real_volumes = RealVolumes(system.seed, self.machines, self._active.values)
        self.disks = Disks(system.seed, self._processes.restart)
        self.clocks = Clocks(system.clock, self._clock_stepped)
        system.clock_at = self.clocks.at
        api.on_change = self._sync_api_rules
        definitions = partial(cached, self.machines, "customresourcedefinitions", _EXTENSIONS)
        api.definitions = lambda: (entry.decode() for entry in definitions())

    @checked
    def seed_volumes(self, seed: int) -> None:
        """Let this seed, and not the cluster's, choose what faults take from real pods' files."""
        self._check_running()
        self._processes.power_seed = seed
        self.real_volumes.reseed(seed)

    def connect(self, tasks: TaskGroup, client: Client, leader: Callable[[], int]) -> None:
        """Give the injector an API client and a function that finds the store's leader.

        They are not constructor arguments because they exist only once the masters are running.
        """
        self._operations = Operations(tasks, client, self.machines, self._system.clock)
        self.real_volumes.tasks, self.leader = tasks, leader

    def connect_programs(self, runs_program: Callable[[Object], bool]) -> None:
        """Say which pods run code on the simulated machine. The cluster calls this."""
        self._pods.runs_program = runs_program

    def pod_started(self, pod: Object) -> None:
        """Extend the faults that select a new pod to it. The cluster calls this."""
        metadata = pod["metadata"]
        name = f"pod/{metadata['namespace']}/{metadata['name']}"
        target = Target(name, metadata.get("labels") or {})
        if sum(extend_to(handle, target) for handle in self._active_in_group("network")):
            self._apply_group("network")
        for handle in self.active if self._pods.runs_program(pod) else ():
            if needs_program(handle.fault) and extend_to(handle, target):
                handle.affected += handle.fault.spec.group == "clock"
                self._apply_group(handle.fault.spec.group)

    def stopping(self) -> None:
        """Warn of the active faults that have affected nothing. The cluster calls this."""
        for handle in self.active:
            self._check_effect(handle)

    def ended(self) -> None:
        """Refuse further faults, which could affect nothing. The cluster calls this."""
        self._has_ended = True

    def _check_running(self) -> None:
        if self._has_ended:
            raise NotRunning("the cluster has stopped: inject faults inside its `with` block")

    @property
    def active(self) -> tuple[FaultHandle, ...]:
        """The faults that are in force, oldest first."""
        return tuple(self._active.values())

    @property
    def powered_off(self) -> frozenset[str]:
        """The machines that are killed or shut down, and so send and answer nothing."""
        return self._processes.powered_off

    def describe(self) -> dict[str, str]:
        """Return one line for each active fault, with the time that it has left, by id."""
        lines = {}
        for handle in self.active:
            left_s = (handle.for_s or 0) + handle.began_s - anyio.current_time()
            left = "" if handle.for_s is None else f", {max(left_s, 0):.0f} s left"
            lines[str(handle.id)] = f"{handle}{left}"
        return lines

    def suspects(self) -> tuple[str, ...]:
        """Describe the faults that may explain a failed check.

        These are the active faults, and one-off faults of the last minute, such as crashes.
        """
        ages = ((anyio.current_time() - ended_s, each) for ended_s, each in self._momentary)
        recent = (f"{each} ({age_s:.1f} s ago)" for age_s, each in ages if age_s <= _RECENT_S)
        return (*map(str, self.active), *recent)

    @checked
    def inject(self, fault: Fault | FaultRule, for_s: Duration | None = None) -> FaultHandle:
        """Inject a fault. If this raises, nothing has changed.

        Args:
            fault: A fault of ``kube_actors.faults``, or an API rule.
            for_s: Heal it after this many seconds; by default it lasts until healed.

        Raises:
            UnknownTarget: A selector matches nothing.
            UnsupportedFault: The cluster or one of the targets cannot have this fault.
            ValueError: The duration is invalid.
        """
        fault = ApiRule(fault) if isinstance(fault, FaultRule) else fault
        self._check_running()
        require_system(fault, "cluster")
        check_duration(fault, for_s := seconds_of(for_s))
        if isinstance(fault, ApiRule):
            handle = self._rules[self._api.add(fault.rule)[0]]
            handle.fault = fault
        else:
            assert isinstance(fault, TargetedFault)
            try:
                handle = self._begin(fault, *self._resolve(fault), for_s)
            finally:
                self._pods.known.clear()
            warn_of_unreached_pods(handle, self.machines)
            self.disks.warn(handle)
        return self._expire(handle, for_s)

    def _expire(self, handle: FaultHandle, for_s: float | None) -> FaultHandle:
        if for_s is not None:
            handle.for_s = for_s
            self._timers[handle.id] = self._system.timers.after(for_s, handle.heal)
        return handle

    @checked
    def heal(self, *ids: int) -> None:
        """End the faults with these ids, or all faults.

        Raises ValueError, and heals none, if one of the ids is not that of an active fault.
        """
        for number in (each for each in ids if each not in self._active):
            listed = ", ".join(map(str, self._active)) or "none"
            raise ValueError(f"there is no active fault {number!r}; active: {listed}")
        # Kills last, so that what restarts meets no fault that is about to end.
        chosen = [self._active[number] for number in ids or self._active]
        for handle in sorted(chosen, key=lambda each: each.fault.name == "kill"):
            handle.heal()
        if not ids:
            self._network.heal()

    # Targets

    def targets(self) -> list[str]:
        """Return the names of the machines and of the supervised actors."""
        children = (
            child.address
            for supervisor in self._processes.supervisors()
            for child in supervisor.statistics().children
        )
        return sorted({*self.machines, *children})

    def _resolve(self, fault: TargetedFault) -> tuple[tuple[tuple[str, ...], ...], tuple[str, ...]]:
        """Return the fault's groups and peers as names, or raise what ``inject`` raises."""
        groups = tuple(self._select(fault, (text,)) for text in fault.targets)
        peers: tuple[str, ...] = ()
        if isinstance(fault, LinkFault):
            # A fault that only pods can have still takes any peer.
            like = Partition(fault.targets) if fault.spec.targets == ("pod",) else fault
            peers = self._select(like, fault.peers)
        if problem := link_problem(fault):
            raise UnknownTarget(f"{fault.name} can match nothing: {problem}")
        names = [name for group in groups for name in group]
        if isinstance(fault, IoFault):
            pods = {name: self._pods.known[name] for name in names}
            if pods and (problem := volume_problem(fault, pods)):
                raise UnknownTarget(f"{fault.name} can match nothing: {problem}")
        if isinstance(fault, ERASING) and not self.quorum.is_majority:
            raise UnsupportedFault(
                f"{fault.name} replaces a member, which the quorum {self.quorum} does not allow"
            )
        if isinstance(fault, ERASING) and not self._keeps_quorum_without(names):
            raise UnsupportedFault(
                f"{', '.join(names)} cannot have the fault {fault.name}: a majority of the "
                "store's members must keep an intact log to rebuild from"
            )
        return groups, peers

    def _select(self, fault: Fault, texts: Iterable[str]) -> tuple[str, ...]:
        self._check_running()
        names: dict[str, None] = {}
        for selector in (each for text in texts for each in parse_selectors(text)):
            for name in self._matches(fault, selector):
                if obstacle := self._rejection_reason(fault, name):
                    raise UnsupportedFault(f"{name} cannot have the fault {fault.name}: {obstacle}")
                names[name] = None
        return tuple(names)

    def _matches(self, fault: Fault, selector: Selector) -> tuple[str, ...]:
        kind, _, rest = selector.pattern.partition("/")
        if selector.members:
            candidates = []
        elif kind in WORKLOAD_KINDS and not self._is_supervised(selector.pattern):
            if "/" not in rest and rest != "*":
                selector = parse_selectors(selector.text.replace("/", "/default/", 1))[0]
            workloads = self._workloads(kind)
            candidates = [Target(name, entry.labels) for name, entry in workloads.items()]
        elif selector.pattern.startswith("pod/"):
            candidates = self._pods.targets()
            expects = isinstance(fault, LastingPodFault) and fault.future and not selector.count
            if expects and not any(map(selector.matches, candidates)):
                return ()
        elif selector.is_name and self._is_supervised(selector.pattern):
            return (selector.pattern,)
        else:
            candidates = self._non_pod_targets(fault)
        if selector.role and not any(each.role for each in candidates):
            raise UnknownTarget(f"nothing here is {selector.text!r}: the store has no leader now")
        if selector.count:
            # Sample among those that can have the fault; if none can, the caller reports why.
            matched = [each for each in candidates if selector.matches(each)]
            able = [each for each in matched if not self._rejection_reason(fault, each.name)]
            candidates = able or candidates
        return select(selector.text, candidates, self._random, self._draws)

    def _workloads(self, kind: str) -> dict[str, Entry]:
        entries = cached(self.machines, f"{kind}s", "apps")
        return {f"{kind}/{entry.namespace}/{entry.name}": entry for entry in entries}

    def _workload_rejection_reason(self, fault: Fault, name: str) -> str:
        kind = name.partition("/")[0]
        spec = self._workloads(kind)[name].decode()["spec"]
        if kind not in fault.spec.targets:
            labels = ",".join(map("=".join, (spec["selector"].get("matchLabels") or {}).items()))
            pods = f"; its pods are pod/{name.split('/')[1]}/*[{labels}]" if labels else ""
            return f"it applies to a {' or '.join(fault.spec.targets)}{pods}"
        if isinstance(fault, ScaleDown):
            return (
                f"its replicas are only {spec['replicas']}" if spec["replicas"] < fault.by else ""
            )
        return "it is paused; resume its rollout first" if spec.get("paused") else ""

    def _non_pod_targets(self, fault: Fault) -> list[Target]:
        """Return every target but pods. Links and disks exist while their machine is down, too."""
        names = {*self.targets(), *self._addresses()}
        if fault.spec.group != "process":
            names.update(part for machine in self.machines.values() for part in machine.parts())
        if fault.spec.group == "network":
            names.add("client")  # Covers every client, also those that connect later.
        labels = {name: machine.labels for name, machine in self.machines.items()}
        labels |= {f"node/{node.name}": node.labels for node in cached(self.machines, "nodes")}
        roles: dict[str, str] = {}
        if leader := self.leader():
            for master in self._intact_logs():
                role = "leader" if master == f"master/{leader}" else "follower"
                roles |= {master: role, master.replace("master", "store"): role}
        return [Target(n, labels.get(machine_of(n), {}), roles.get(n, "")) for n in sorted(names)]

    def _rejection_reason(self, fault: Fault, name: str) -> str:
        """Return why a target cannot have a fault; empty if it can."""
        spec, head = fault.spec, name.partition("/")[0]
        if head in WORKLOAD_KINDS and not self._is_supervised(name):
            return self._workload_rejection_reason(fault, name)
        kinds = [head] if name in self.machines or head == "pod" else ["actor"]
        if not any(kind in spec.targets for kind in (*kinds, "store" if head == "store" else "")):
            return f"it applies to a {' or '.join(spec.targets)}"
        if spec.group == "pod" or name in self._pods.known:
            return self._pods.obstacle(fault, name)
        if spec.group == "disk" and machine_of(name) not in self._intact_logs():
            return "it runs no member of the embedded store"
        disk = self.disks.state_of(name)
        if isinstance(fault, ERASING) and disk and not disk.erasable:
            return "its disk is neither a MemoryDisk nor a FileDisk"
        if spec.group == "process" and not self._is_supervised(name):
            return "it has no supervisor"
        if fault.effect().paused and name in self.machines and self.machines[name].uses_cri:
            return "it uses a CRI runtime, which cannot pause its pods"
        if isinstance(fault, Crash) and not self._is_running(name):
            return "it is not running"
        return ""

    def _keeps_quorum_without(self, names: Iterable[str]) -> bool:
        """Test whether a majority of the store's logs is intact without those of these targets."""
        logs, spent = self._intact_logs(), set(map(machine_of, names))
        return 2 * sum(intact for name, intact in logs.items() if name not in spent) > len(logs)

    # Facts about targets. ``SharedFaults`` adds those of other processes.

    def _addresses(self) -> Iterable[str]:
        return self._system.ports

    def _is_supervised(self, name: str) -> bool:
        return self._processes.supervisor_of(name) is not None

    def _is_running(self, name: str) -> bool:
        return self._processes.is_running(name)

    def _can_shut_down(self, name: str) -> bool:
        return name in self.machines and self.machines[name].shut_down is not None

    def _intact_logs(self) -> dict[str, bool]:
        """Return whether the log is intact for each master that has a store member."""
        return {f"master/{n}": state.is_intact for n, state in self.disks.states.items()}

    # Changes

    def _new_handle(
        self,
        fault: Fault,
        groups: tuple[tuple[str, ...], ...],
        peers: tuple[str, ...],
        for_s: float | None,
    ) -> FaultHandle:
        return FaultHandle(next(self._numbers), fault, groups, peers, for_s, self._end)

    def _begin(
        self,
        fault: Fault,
        groups: tuple[tuple[str, ...], ...],
        peers: tuple[str, ...] = (),
        for_s: float | None = None,
    ) -> FaultHandle:
        handle = self._new_handle(fault, groups, peers, for_s)
        handle.on_warning = self._log_warning
        self._active[handle.id] = handle
        self._apply_group(fault.spec.group)
        self._count_targets(handle)
        self._log_fault_event(handle, "fault-injected")
        if isinstance(fault, PodFailure):
            self._pods.fail(handle, self.clocks.at)
        if isinstance(fault, OPERATIONS):
            self._start_operation(handle)
        elif not fault.spec.lasting:
            self._inject_momentary(handle)
        return handle

    def _count_targets(self, handle: FaultHandle) -> None:
        """Count the targets of a fault that acts on them whole."""
        if handle.fault.spec.group in ("process", "clock") or counts_pods(handle):
            handle.affected = len(handle.targets)

    def _check_effect(self, handle: FaultHandle) -> None:
        if text := no_effect(handle):
            fault = handle.fault
            unknown = self._api.unknown_resources(fault.rule) if isinstance(fault, ApiRule) else []
            handle.warn(f"it affected nothing: {unknown[0]}" if unknown else text)

    def _start_operation(self, handle: FaultHandle) -> None:
        assert self._operations is not None
        self._operations.start(handle, self._pods.known)

    def _end(self, handle: FaultHandle) -> None:
        del self._active[handle.id]
        if (timer := self._timers.pop(handle.id, None)) is not None:
            timer.cancel()
        if isinstance(handle.fault, ApiRule):
            del self._rules[handle.targets[0]]
            self._api.heal(name for name in handle.targets if name in self._api.standing)
        if not handle.fault.spec.lasting or isinstance(handle.fault, TornWrite):
            self._momentary.append((anyio.current_time(), handle))
        self._apply_group(handle.fault.spec.group)
        self._check_effect(handle)
        self._log_fault_event(handle, "fault-healed" if handle.fault.spec.lasting else "")

    def _inject_momentary(self, handle: FaultHandle) -> None:
        """Carry out a fault that does not last."""
        fault = handle.fault
        for name in handle.targets:
            if isinstance(fault, ContainerExit | OomKill):
                node = self._pods.known[name]["spec"]["nodeName"]
                clock = self.clocks.at(f"node/{node}")
                handle.affected += self._pods.end_containers(fault, name, clock)
            elif isinstance(fault, DiskCorrupt):
                pod = self._pods.known[name]
                self.real_volumes.corrupt(handle, pod)
                clock = self.clocks.at(f"node/{pod['spec']['nodeName']}")
                self._pods.end_containers(ContainerExit(name), name, clock)
            else:
                self._processes.crash(name, handle)
        handle.heal()

    def _active_in_group(self, group: str) -> list[FaultHandle]:
        return [each for each in self._active.values() if each.fault.spec.group == group]

    def _apply_group(self, group: str) -> None:
        active = self._active_in_group(group)
        if group == "network":
            self._links.apply(active, self.powered_off)
            self.links_changed()
        elif group == "process":
            self._processes.apply(active)
        elif group == "disk":
            self.disks.apply(active)
            self.real_volumes.apply()
        elif group == "io":
            self.real_volumes.apply()
        elif group == "clock":
            self.clocks.apply(active)
            skew_real_pods(self.machines.values(), self.clocks, active)
        elif group == "pod":
            self._pods.apply(active)
        if self._probes.follow(self.active):
            for machine in self.machines.values():
                if machine.is_simulated:
                    machine.pods.change_probes(self._probes if self._probes.handles else None)

    def _sync_api_rules(self) -> None:
        """Keep one handle per API rule, however it was added or removed."""
        for name, handle in list(self._rules.items()):
            if name not in self._api.standing:
                handle.heal()
        for name, standing in list(self._api.standing.items()):
            if name not in self._rules:
                handle = self._rules[name] = self._begin(ApiRule(standing.rule), ((name,),))
                standing.on_hit = handle.count

    def _clock_stepped(self, machine: str) -> None:
        # As after a step of the host's clock: these keep deadlines in wall time.
        kind, _, name = machine.partition("/")
        self._processes.restart(f"{'kubelet' if kind == 'node' else 'controllers'}/{name}")

    def _log_warning(self, handle: FaultHandle, text: str) -> None:
        if self.logs_warnings:
            fault = str(handle.fault)
            log_event(_log, logging.WARNING, "chaos", "fault-warning", fault=fault, why=text)

    def _log_fault_event(self, handle: FaultHandle, event: str) -> None:
        if handle.error:
            log_event(_log, logging.ERROR, "chaos", "fault-failed", id=handle.id, why=handle.error)
        elif event:
            log_event(_log, logging.INFO, "chaos", event, id=handle.id, fault=str(handle))
        for listener in tuple(self.listeners):
            listener(handle)
