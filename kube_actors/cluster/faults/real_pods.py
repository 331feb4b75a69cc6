"""Faults of real pods: checks of their reach, and pauses, wrong clocks and power cuts."""

import math
from collections.abc import Iterable, Mapping, Sequence
from functools import partial
from typing import Final

from kube_actors.api import Object
from kube_actors.cluster.faults.clocks import Clocks
from kube_actors.cluster.faults.handle import FaultHandle
from kube_actors.cluster.faults.machines import Machine
from kube_actors.faults import Effect, Fault, FileLoss
from kube_actors.host import is_skipping, shifting_obstacle
from kube_actors.node.runtimes import HaltsProcesses

_NEEDS_NAMESPACES: Final = 'the pod network "namespaces", on process or oci nodes in one process'


def real_pod_obstacle(fault: Fault, pod: Object, machine: Machine) -> str:
    """Return why a pod on a node that is not simulated cannot have a fault; "" if it can."""
    group, instead = fault.spec.group, f"target {machine.name} instead"
    if group == "pod":
        return ""
    if fault.effect().paused:
        if machine.uses_cri:
            return "its node uses a CRI runtime, which cannot pause pods"
        if _processes(machine) is None:
            return f"its node is down or runs in another process; {instead}"
        return ""
    if group == "clock":
        return _clock_obstacle(fault, machine)
    if group == "network":
        if not machine.has_own_network:
            return f"it is a real pod, whose traffic has faults only in {_NEEDS_NAMESPACES}"
        return f"it uses hostNetwork; {instead}" if pod["spec"].get("hostNetwork") else ""
    return "it is a real pod, and this fault reaches only pods on simulated nodes"


def warn_of_unreached_pods(handle: FaultHandle, machines: Mapping[str, Machine]) -> None:
    """Warn if a node's network or clock fault misses the real pods that run on it."""
    group = handle.fault.spec.group
    for name in (*handle.targets, *handle.peers) if group in ("network", "clock") else ():
        machine = machines.get(name)
        if machine is None or machine.is_simulated or not name.startswith("node/"):
            continue
        if machine.runtime is not None and not machine.runtime.sandboxes():
            continue
        if group == "clock":
            if _clock_obstacle(handle.fault, machine):
                handle.warn("it cannot reach the clocks of real pods, only the node's components")
        elif not machine.has_own_network:
            handle.warn(
                "it cannot reach the pods' traffic, only the node's components: "
                f"that needs {_NEEDS_NAMESPACES}"
            )


def pause_real_pods(machines: Iterable[Machine], paused: Iterable[str]) -> None:
    """Keep exactly the pods among the target names ``paused`` stopped."""
    pods = frozenset(name.removeprefix("pod/") for name in paused if name.startswith("pod/"))
    for machine in machines:
        if runtime := _processes(machine):
            runtime.pause_pods(pods)


def skew_real_pods(
    machines: Iterable[Machine], clocks: Clocks, active: Sequence[FaultHandle]
) -> None:
    """Give the real pods the clocks of the ``active`` faults, their nodes' included."""

    def clock_of(node: str, pod: str) -> tuple[float, float]:
        names = (node, f"pod/{pod}")
        if is_skipping():
            return sum(map(clocks.offset_s, names)), math.prod(map(clocks.rate, names))
        effects = (handle.effect for handle in active for name in names if name in handle.remaining)
        return Effect.total(effects).clock_offset_s, 1.0

    def warn(text: str) -> None:
        for handle in active:
            handle.warn(text)

    for machine in machines:
        if (runtime := _processes(machine)) and not shifting_obstacle():
            is_wrong = active or (is_skipping() and clocks.has_kept_offset())
            runtime.skew_pods(partial(clock_of, machine.name) if is_wrong else None, warn)


def _clock_obstacle(fault: Fault, machine: Machine) -> str:
    if _processes(machine) is None:
        return "its node uses a CRI runtime, is down, or runs in another process"
    if fault.effect().clock_rate == 1 or is_skipping():
        return shifting_obstacle()
    return "it is a real pod, whose clock drifts only on skipped time"


def cut_power(machine: Machine | None, seed: str, *, is_orderly: bool = False) -> list[FileLoss]:
    """Halt the real pods of a node that is about to stop, and return what their files lose."""
    if machine and (runtime := _processes(machine)):
        return runtime.cut_power(is_orderly=is_orderly, seed=seed)
    return []


def _processes(machine: Machine) -> HaltsProcesses | None:
    runtime: object = machine.runtime
    return runtime if not machine.is_simulated and isinstance(runtime, HaltsProcesses) else None
