"""Computes a pod's next actions from desired and observed state (the kubelet's SyncPod).

``decide`` is level-triggered: given the same pod and the same observation it answers the same, so a
kubelet that died halfway simply asks again. Containers start in their order (init containers one
after another, sidecars before the rest); a pod that is deleted, failed, past its deadline or
unknown to the API is brought to an end with its grace period and then finished.
"""

from collections.abc import Container, Iterator

from attrs import frozen

from kube_actors.api import Object, readonly
from kube_actors.node.lifecycle.assessment import (
    Assessment,
    BackoffPolicies,
    Containers,
    Need,
    assess_all,
)
from kube_actors.node.lifecycle.observation import Observed
from kube_actors.node.lifecycle.restarts import Role, is_outdated
from kube_actors.node.probes import ProbeView
from kube_actors.node.runtimes import ImageSpec, SandboxState
from kube_actors.node.timestamps import parse_timestamp

DEFAULT_GRACE_S = 30.0
GRACE_S_MIN = 2.0
"""What Kubernetes leaves a container after its stop signal, whatever the grace period is."""
POD_GRACE_S_MIN = 1.0
"""A pod's grace period is at least this, so even a forced deletion starts preStop hooks."""
POST_START_FAILED = "FailedPostStartHook"
TERMINAL = ("Succeeded", "Failed")
_UNPROBED = ProbeView(False, False)


@frozen
class RunSandbox:
    """Give the pod its address, directory, volumes and sandbox."""


@frozen
class Pull:
    """Begin to pull an image for the container called ``name``."""

    name: str
    image: ImageSpec


@frozen
class Start:
    """Create and start the container's ``attempt`` (0 is the first), in the pod's ``round``."""

    name: str
    attempt: int
    round: int = 0


@frozen
class Stop:
    """Begin to end a run within ``grace_s``, or shorten its time; ``why`` if its pod goes on.

    Its preStop hook starts now. If it has one, or ``waits`` for other containers, the stop signal
    is left to a later ``Signal``.
    """

    name: str
    container_id: str
    grace_s: float
    why: str = ""
    waits: bool = False


@frozen
class Signal:
    """Send the stop signal that ``Stop`` held back, and kill the run after ``grace_s``."""

    container_id: str
    grace_s: float


@frozen
class StopSandbox:
    """Nothing runs and nothing will: the address may go to another pod."""


@frozen
class Reclaim:
    """The API knows that the pod was evicted: its files go, though its object stays."""


@frozen
class Finish:
    """All is ended: report it, delete the pod from the API (grace 0) and forget it."""


Action = RunSandbox | Pull | Start | Stop | Signal | StopSandbox | Reclaim | Finish


@readonly
class Plan:
    """``wake_at``: when to decide again though nothing happened (unix seconds, inf: never)."""

    actions: tuple[Action, ...] = ()
    wake_at: float = float("inf")


def deadline_at(pod: Object, observed: Observed) -> float:
    """Return when activeDeadlineSeconds runs out (unix seconds, inf without one)."""
    seconds = pod["spec"].get("activeDeadlineSeconds")
    if seconds is None:
        return float("inf")
    started = parse_timestamp((pod.get("status") or {}).get("startTime"))
    return (started or observed.accepted_at) + float(seconds)


def grace_period_s(pod: Object, observed: Observed) -> float:
    """The time a container has between being asked to end and being killed."""
    meta = pod["metadata"]
    grace = meta.get("deletionGracePeriodSeconds") if meta.get("deletionTimestamp") else None
    if grace is None:
        grace = pod["spec"].get("terminationGracePeriodSeconds")
    grace_s = DEFAULT_GRACE_S if grace is None else float(grace)
    return min(grace_s, observed.eviction.grace_s) if observed.eviction else grace_s


def decide(pod: Object, observed: Observed, patience: BackoffPolicies, now: float) -> Plan:
    """Return what to do for ``pod`` now. Pure; see the module."""
    containers = assess_all(pod, observed, patience, now)
    if is_ending(pod, containers, observed, now):
        return _end(pod, containers, observed, now)
    deadline = deadline_at(pod, observed)
    problem = observed.sandbox_problem
    if _needs_sandbox(pod, containers, observed):
        if problem is not None and problem.retry_at > now:
            return Plan((), min(problem.retry_at, deadline))
        return Plan((RunSandbox(),), deadline)
    signals, signal_at = _signals(containers, observed, now)
    if observed.sandbox is None or observed.sandbox.state is not SandboxState.READY:
        return Plan(signals, min(signal_at, deadline))
    actions, wake_at = _advance(pod, containers, observed, now)
    return Plan((*actions, *signals), min(wake_at, signal_at, deadline))


def is_deleted(pod: Object, observed: Observed) -> bool:
    """Check whether the pod is being deleted, or is gone from the API already."""
    return observed.gone or bool(pod["metadata"].get("deletionTimestamp"))


def is_ending(pod: Object, containers: Containers, observed: Observed, now: float) -> bool:
    """Check whether the pod is terminating or has finished: none of its containers starts again."""
    return (
        is_deleted(pod, observed)
        or (pod.get("status") or {}).get("phase") in TERMINAL
        or now >= deadline_at(pod, observed)
        or observed.rejection is not None
        or observed.eviction is not None
        or is_over(containers)
    )


def _needs_sandbox(pod: Object, containers: Containers, observed: Observed) -> bool:
    """In a second one all begins anew, which a pod that never restarts must not."""
    if observed.sandbox is None or observed.sandbox.state is not SandboxState.DEAD:
        return observed.sandbox is None
    once = pod["spec"].get("restartPolicy") == "Never" and observed.runs
    return not once and not any(found.alive for found in containers.every)


def is_over(containers: Containers) -> bool:
    """Every app container is done for good, or an init container failed for good."""
    return init_failed(containers) or all(
        found.need is Need.DONE for found in containers.of(Role.APP)
    )


def init_failed(containers: Containers) -> bool:
    """An init container failed and is not tried again."""
    return any(
        found.need is Need.DONE and not found.succeeded for found in containers.of(Role.INIT)
    )


def _advance(
    pod: Object, containers: Containers, observed: Observed, now: float
) -> tuple[list[Action], float]:
    """Start what may start, stop what is to be started anew."""
    outlived = [found for found in containers.every if found.outlived and found.alive]
    if outlived:
        why = "ends with all the others"
        return _stops(outlived, 0.0, observed, now, why=why), float("inf")
    actions: list[Action] = []
    wake_at = float("inf")
    # A postStart hook holds back the containers behind it: service meshes count on that.
    held = bool(observed.hooking)
    for found in (*_in_turn(containers, observed), *containers.of(Role.EPHEMERAL)):
        if found.need is Need.START:
            if not held or found.role is Role.EPHEMERAL:
                actions.append(Start(found.name, found.attempt, containers.round))
            held = held or "postStart" in found.container.get("lifecycle", ())
        elif found.need is Need.PULL and found.image:
            actions.append(Pull(found.name, found.image))
        elif found.need is Need.WAIT:
            wake_at = min(wake_at, found.until)
        elif found.running and (stop := _condemned(pod, found, observed)) is not None:
            actions.append(stop)
    return actions, wake_at


def _in_turn(containers: Containers, observed: Observed) -> Iterator[Assessment]:
    """Return those whose turn has come: none behind an init container that is not through."""
    apps = containers.of(Role.APP)
    begun = any(f.run is not None and not f.outlived and f.name not in observed.stale for f in apps)
    for found in containers.of(Role.INIT, Role.SIDECAR):
        if found.role is Role.INIT and (found.succeeded or begun):
            continue
        yield found
        started = found.running and observed.probes.get(found.name, _UNPROBED).started
        if not begun and not (found.role is Role.SIDECAR and started):
            return
    yield from apps


def _condemned(pod: Object, found: Assessment, observed: Observed) -> Stop | None:
    """Stop a run that fails a probe or its postStart hook, or whose container has changed."""
    run, failed = found.run, observed.probes.get(found.name, _UNPROBED).failed
    if run is None or run.id in observed.stopping:
        return None
    if run.id in observed.failed_hooks:
        return Stop(found.name, run.id, grace_period_s(pod, observed), POST_START_FAILED)
    if found.role is not Role.INIT and is_outdated(found.container, run):
        return Stop(found.name, run.id, grace_period_s(pod, observed), "definition changed")
    if failed is None:
        return None
    own = (found.container.get(f"{failed}Probe") or {}).get("terminationGracePeriodSeconds")
    grace_s = grace_period_s(pod, observed) if own is None else float(own)
    return Stop(found.name, run.id, grace_s, f"failed {failed} probe")


def _end(pod: Object, containers: Containers, observed: Observed, now: float) -> Plan:
    """Stop all containers within one grace period, in the order of KEP-753.

    All preStop hooks start at once. A sidecar gets its stop signal when the app containers and the
    sidecars declared after it have exited, or when the grace period is over.
    """
    if alive := [found for found in containers.every if found.alive]:
        grace_s = max(grace_period_s(pod, observed), POD_GRACE_S_MIN)
        if observed.ending_since is not None:
            grace_s = max(observed.ending_since + grace_s - now, 0.0)
        waiting = [found.name for found in alive if found.role is Role.SIDECAR]
        if not any(found.role is Role.APP for found in alive):
            del waiting[-1:]
        if stops := _stops(alive, grace_s, observed, now, waiting=waiting):
            return Plan(tuple(stops))
        return Plan(*_signals(containers, observed, now, waiting))
    if is_deleted(pod, observed):
        return Plan((Finish(),))
    sandbox = observed.sandbox
    if sandbox is not None and sandbox.state is not SandboxState.STOPPED:
        return Plan((StopSandbox(),))
    if sandbox and observed.mounts and (pod.get("status") or {}).get("reason") == "Evicted":
        return Plan((Reclaim(),))
    return Plan(())


def _stops(
    alive: list[Assessment],
    grace_s: float,
    observed: Observed,
    now: float,
    *,
    why: str = "",
    waiting: Container[str] = (),
) -> list[Action]:
    """Ask each once; ask again only to shorten the time it was given."""
    return [
        Stop(found.name, found.run.id, grace_s, why, found.name in waiting)
        for found in alive
        if found.run and now + grace_s <= observed.stopping.get(found.run.id, float("inf")) - 1.0
    ]


def _signals(
    containers: Containers, observed: Observed, now: float, waiting: Container[str] = ()
) -> tuple[tuple[Action, ...], float]:
    """Return the held-back stop signals that are due, and when the next is due at the latest."""
    signals: list[Action] = []
    due_at = float("inf")
    for found in containers.every if observed.unsignalled else ():
        if found.run is None or not found.alive or found.run.id not in observed.unsignalled:
            continue
        deadline, hook_runs = observed.stopping[found.run.id], observed.unsignalled[found.run.id]
        if now < deadline and (hook_runs or found.name in waiting):
            due_at = min(due_at, deadline)
        else:
            signals.append(Signal(found.run.id, max(deadline - now, GRACE_S_MIN)))
    return tuple(signals), due_at
