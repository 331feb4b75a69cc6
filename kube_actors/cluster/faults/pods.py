"""Pod faults: finds pods in the API servers' caches and injects through the nodes that run them."""

from collections.abc import Callable, Iterable, Mapping
from functools import partial

from kube_actors.actor import Clock
from kube_actors.api import Object, containers_of
from kube_actors.cluster.faults.handle import FaultHandle
from kube_actors.cluster.faults.machines import Machine, cached
from kube_actors.cluster.faults.reach import needs_program
from kube_actors.cluster.faults.real_pods import real_pod_obstacle
from kube_actors.cluster.faults.real_volumes import volume_obstacle
from kube_actors.faults import (
    ContainerExit,
    ContainerFault,
    DiskCorrupt,
    Effect,
    Fault,
    IoFault,
    LinkFault,
    OomKill,
    PodFailure,
    PodKill,
    Target,
    TargetedFault,
    parse_selectors,
)
from kube_actors.node import PodCondition
from kube_actors.node.runtimes import ContainerState

_KILLED = 137


class Pods:
    """Finds a cluster's pods as fault targets, and injects pod faults through their nodes."""

    def __init__(self, machines: Mapping[str, Machine]) -> None:
        self._machines = machines
        self.runs_program: Callable[[Object], bool] = lambda pod: False
        """Tests whether a pod runs Python code on the simulated network."""
        self._active: list[FaultHandle] = []
        self.elsewhere: dict[str, list[str]] = {}
        """The names of the containers that run in other processes, by pod UID."""
        self.known: dict[str, Object] = {}
        """The pods by target name, as ``targets`` found them for the injection in progress."""

    def targets(self) -> list[Target]:
        """Return the pods that have neither ended nor been deleted."""
        found = []
        nodes = {node.name: node.labels for node in cached(self._machines, "nodes")}
        for entry in cached(self._machines, "pods"):
            pod, name = entry.decode(), f"pod/{entry.namespace}/{entry.name}"
            ended = entry.phase in ("Succeeded", "Failed")
            if not ended and not pod["metadata"].get("deletionTimestamp"):
                self.known[name] = pod
                node_labels = nodes.get(pod["spec"].get("nodeName"), {})
                found.append(Target(name, entry.labels, pod=pod, node_labels=node_labels))
        return found

    def obstacle(self, fault: Fault, name: str) -> str:
        """Return why ``fault`` cannot be injected into the pod ``name``, or "" if it can."""
        pod = self.known[name]
        node = pod["spec"].get("nodeName")
        if isinstance(fault, PodKill):
            return ""
        if node and f"node/{node}" not in self._machines:
            return f"its node {node} has no kubelet in this cluster"
        if self.is_real(pod):
            if fault.spec.group in ("disk", "io"):
                problem = volume_obstacle(fault, pod, self._machines)
            else:
                problem = real_pod_obstacle(fault, pod, self._machines[f"node/{node}"])
            if problem:
                return problem
        elif isinstance(fault, DiskCorrupt):
            return "this fault reaches only real pods; io-mistake damages the data of a Python pod"
        elif needs_program(fault) and not self.runs_code(pod):
            return "a scripted pod runs no code; give its image a coroutine or a PythonImage"
        names = [container["name"] for container in containers_of(pod["spec"])]
        if isinstance(fault, ContainerFault | IoFault) and fault.container not in ("", *names):
            return f"it has no container {fault.container!r}, only {', '.join(names)}"
        if isinstance(fault, ContainerExit | OomKill | DiskCorrupt):
            machine = self._machines.get(f"node/{node}")
            uid = pod["metadata"]["uid"]
            running = [*self.running(machine, uid), *self.elsewhere.get(uid, ())]
            wanted = fault.container if isinstance(fault, ContainerFault) else ""
            if not any(wanted in ("", each) for each in running):
                return "no such container is running"
        return ""

    def is_real(self, pod: Object) -> bool:
        """Test whether a pod's node runs processes or containers, or is in another process."""
        machine = self._machines.get(f"node/{pod['spec'].get('nodeName')}")
        return machine is not None and not machine.is_simulated

    def runs_code(self, pod: Object) -> bool:
        """Test whether a pod is real, may become real, or runs a Python program."""
        if self.runs_program(pod) or self.is_real(pod):
            return True
        nodes = (machine for name, machine in self._machines.items() if name.startswith("node/"))
        return not pod["spec"].get("nodeName") and any(not node.is_simulated for node in nodes)

    def running(self, machine: Machine | None, uid: str) -> dict[str, str]:
        """Map the names of a pod's running containers to their IDs.

        The result is empty unless ``machine`` is a node that runs in this process.
        """
        runs = machine.runtime.containers(uid) if machine and machine.runtime else ()
        return {run.name: run.id for run in runs if run.state is ContainerState.RUNNING}

    def end_containers(self, fault: ContainerExit | OomKill, name: str, clock: Clock) -> int:
        """Terminate a pod's running containers, as an exit or an OOM kill; return their number.

        The caller must have checked with ``obstacle`` that the fault can be injected.
        """
        pod = self.known[name]
        machine = self._machines.get(f"node/{pod['spec']['nodeName']}")
        is_oom = isinstance(fault, OomKill)
        code = fault.exit_code if isinstance(fault, ContainerExit) else _KILLED
        ended = 0
        for container, run in self.running(machine, pod["metadata"]["uid"]).items():
            assert machine is not None
            assert machine.runtime is not None
            if fault.container in ("", container):
                reason = "OOMKilled" if is_oom else ""
                machine.runtime.crash_container(run, clock.now(), code, reason)
                ended += 1
        return ended

    def fail(self, handle: FaultHandle, clock_at: Callable[[str], Clock]) -> None:
        """End the containers of a ``pod-failure`` fault's pods, on the nodes of this process."""
        for machine in self._machines.values():
            if (runtime := machine.runtime) is None:
                continue
            for pod in runtime.sandboxes():
                if f"pod/{pod.namespace}/{pod.name}" in handle.remaining:
                    for run in self.running(machine, pod.pod_uid).values():
                        runtime.crash_container(run, clock_at(machine.name).now(), _KILLED, "")

    def apply(self, active: Iterable[FaultHandle]) -> None:
        """Pass the active pod faults (unready, slow start, pull failure) to every node."""
        before, self._active = self._active, [h for h in active if h.fault.spec.lasting]
        if self._active != before:
            for machine in self._machines.values():
                machine.pods.change(self._condition if self._active else None)

    def _condition(self, namespace: str, name: str, labels: Mapping[str, str]) -> PodCondition:
        pod = Target(f"pod/{namespace}/{name}", labels)
        handles = [handle for handle in self._active if _follow(handle, pod)]
        total, count = Effect.total(handle.effect for handle in handles), partial(_count, handles)
        return PodCondition(total.unready, total.start_delay_s, total.pull_fails, count)


def counts_pods(handle: FaultHandle) -> bool:
    """Test whether a fault affects a pod as soon as it matches, and not at a start or a pull."""
    return bool(handle.effect.unready) or isinstance(handle.fault, PodFailure)


def _count(handles: Iterable[FaultHandle], event: str) -> None:
    for handle in handles:
        cause = handle.effect.pull_fails if event == "pull-failure" else handle.effect.start_delay_s
        handle.affected += bool(cause) and not counts_pods(handle)


def _follow(handle: FaultHandle, pod: Target) -> bool:
    """Test whether a lasting fault applies to a pod; a new match is added to its targets."""
    if pod.name in handle.remaining:
        return True
    assert isinstance(handle.fault, TargetedFault)
    selectors = (each for text in handle.fault.targets for each in parse_selectors(text))
    if not any(not each.count and each.matches(pod) for each in selectors):
        return False
    handle.targets = handle.remaining = (*handle.targets, pod.name)
    handle.affected += counts_pods(handle)
    return True


def extend_to(handle: FaultHandle, pod: Target) -> bool:
    """Add a new pod to each side of a fault that selects it; return whether any does."""

    def extended(names: tuple[str, ...], texts: Iterable[str]) -> tuple[str, ...]:
        selectors = (selector for text in texts for selector in parse_selectors(text))
        following = (s for s in selectors if s.pattern.startswith("pod/") and not s.count)
        is_new = pod.name not in names and any(selector.matches(pod) for selector in following)
        return (*names, pod.name) if is_new else names

    fault, before = handle.fault, (handle.groups, handle.peers)
    assert isinstance(fault, TargetedFault)
    pairs = zip(handle.groups, fault.targets, strict=True)
    handle.groups = tuple(extended(group, [text]) for group, text in pairs)
    if (targets := extended(handle.targets, fault.targets)) != handle.targets:
        handle.targets, handle.remaining = targets, (*handle.remaining, pod.name)
    if isinstance(fault, LinkFault):
        handle.peers = extended(handle.peers, fault.peers)
    return before != (handle.groups, handle.peers)
