"""Computes a pod's next actions from desired and observed state (the kubelet's SyncPod).

``compute_pod_actions`` is level-triggered: the same pod and observation give the same plan, so a
kubelet that crashed halfway simply calls it again. Containers start in order (init containers one
at a time, sidecars before the rest). A pod that is deleted, failed, past its deadline or gone from
the API is terminated within its grace period and then cleaned up.

A pod is terminated in these steps:

1. The ``preStop`` hooks of all containers, sidecars included, start together.
2. An app container gets its stop signal when its hook has ended.
3. A sidecar gets its stop signal when its hook has ended, and the app containers and the sidecars
   declared after it have exited.
4. When the grace period is over, the remaining containers are stopped without waiting for hooks or
   for each other. A container always has two seconds between the signal and SIGKILL, also after a
   forced deletion or an eviction.
"""

from collections.abc import Container, Iterator

from kube_actors._base.frozen import frozen
from kube_actors.api import Object, container_statuses, containers_of
from kube_actors.node.lifecycle.assessment import (
    BackoffPolicies,
    ContainerAssessment,
    ContainerAssessments,
    NextStep,
    assess_all,
)
from kube_actors.node.lifecycle.observation import Observed
from kube_actors.node.lifecycle.restarts import Role, is_outdated
from kube_actors.node.probes import ProbeResults
from kube_actors.node.runtimes import ImageSpec, SandboxState
from kube_actors.node.timestamps import parse_timestamp

DEFAULT_GRACE_S = 30.0
GRACE_S_MIN = 2.0
"""The minimum time a container gets after its stop signal, regardless of the grace period."""
POD_GRACE_S_MIN = 1.0
"""A pod's grace period is at least this, so even a forced deletion starts preStop hooks."""
POST_START_FAILED = "FailedPostStartHook"
TERMINAL = ("Succeeded", "Failed")
_UNPROBED = ProbeResults(False, False)


@frozen
class RunSandbox:
    """Action: set up the pod's IP address, directory, volumes and sandbox."""


@frozen
class Pull:
    """Action: start pulling an image for the container called ``name``."""

    name: str
    image: ImageSpec


@frozen
class Start:
    """Action: create and start a container; ``attempt`` is its restart count."""

    name: str
    attempt: int
    round: int = 0


@frozen
class Stop:
    """Action: begin stopping a container within ``grace_s`` seconds, or shorten its grace period.

    ``why`` gives the reason if only this container stops, and is empty if the whole pod terminates.
    The preStop hook starts at once. The stop signal is deferred to a later ``Signal`` action if
    there is such a hook, or if ``waits`` is true because other containers must exit first.
    """

    name: str
    container_id: str
    grace_s: float
    why: str = ""
    waits: bool = False


@frozen
class Signal:
    """Action: send a container its stop signal, and kill it after ``grace_s`` seconds.

    This follows a ``Stop`` action that had to wait for a preStop hook or for other containers.
    """

    container_id: str
    grace_s: float


@frozen
class StopSandbox:
    """Action: stop the sandbox of a finished pod, which frees its IP address."""


@frozen
class Reclaim:
    """Action: delete an evicted pod's files once its status is reported; the Pod object stays."""


@frozen
class Finish:
    """Action: report a terminated pod's status, delete it from the API (grace 0) and forget it."""


Action = RunSandbox | Pull | Start | Stop | Signal | StopSandbox | Reclaim | Finish


@frozen
class PodActions:
    """A pod's next actions, and ``wake_at``: when to sync it again (unix seconds, inf: never)."""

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
    """Return the time a container has between being asked to stop and being killed."""
    meta = pod["metadata"]
    if observed.gone and meta.get("deletionTimestamp"):
        return 0.0  # A terminating pod leaves the API early only if its deletion is forced.
    grace = meta.get("deletionGracePeriodSeconds") if meta.get("deletionTimestamp") else None
    if grace is None:
        grace = pod["spec"].get("terminationGracePeriodSeconds")
    grace_s = DEFAULT_GRACE_S if grace is None else float(grace)
    return min(grace_s, observed.eviction.grace_s) if observed.eviction else grace_s


def compute_pod_actions(
    pod: Object, observed: Observed, backoff_policies: BackoffPolicies, now: float
) -> PodActions:
    """Compute the next actions for ``pod`` from its observed state, without side effects."""
    containers = assess_all(pod, observed, backoff_policies, now)
    if is_terminating_or_finished(pod, containers, observed, now):
        return _termination_actions(pod, containers, observed, now)
    deadline = deadline_at(pod, observed)
    problem = observed.sandbox_problem
    if _needs_sandbox(pod, containers, observed):
        if problem is not None and problem.retry_at > now:
            return PodActions((), min(problem.retry_at, deadline))
        return PodActions((RunSandbox(),), deadline)
    signals, signal_at = _signals(containers, observed, now)
    if observed.sandbox is None or observed.sandbox.state is not SandboxState.READY:
        return PodActions(signals, min(signal_at, deadline))
    actions, wake_at = _start_and_restart_actions(pod, containers, observed, now)
    return PodActions((*actions, *signals), min(wake_at, signal_at, deadline))


def restarts_unreported_exit(pod: Object, observed: Observed, plan: PodActions) -> bool:
    """Check whether the plan restarts a container whose exit the pod's status does not show yet.

    A container that was stopped because its definition changed does not count: the kubelet kills
    and replaces it in one sync (``SyncPod``), with no status in between.
    """
    for action in plan.actions:
        if isinstance(action, Start) and (run := observed.newest(action.name)) is not None:
            if run.id in observed.stopping and any(
                each["name"] == run.name and is_outdated(each, run)
                for each in containers_of(pod["spec"])
            ):
                continue
            reported = container_statuses(pod).get(action.name) or {}
            exits = ((reported.get(key) or {}).get("terminated") for key in ("state", "lastState"))
            if not any(ended and ended.get("containerID", "") == run.id for ended in exits):
                return True
    return False


def is_deleted(pod: Object, observed: Observed) -> bool:
    """Check whether the pod is being deleted, or is gone from the API already."""
    return observed.gone or bool(pod["metadata"].get("deletionTimestamp"))


def is_terminating_or_finished(
    pod: Object, containers: ContainerAssessments, observed: Observed, now: float
) -> bool:
    """Check whether the pod is terminating or has finished: none of its containers starts again."""
    return (
        is_deleted(pod, observed)
        or (pod.get("status") or {}).get("phase") in TERMINAL
        or now >= deadline_at(pod, observed)
        or observed.rejection is not None
        or observed.eviction is not None
        or has_finished(containers)
    )


def _needs_sandbox(pod: Object, containers: ContainerAssessments, observed: Observed) -> bool:
    """Check whether to create a sandbox; a ``restartPolicy: Never`` pod that ran gets no second."""
    if observed.sandbox is None or observed.sandbox.state is not SandboxState.DEAD:
        return observed.sandbox is None
    once = pod["spec"].get("restartPolicy") == "Never" and observed.runs
    return not once and not any(found.alive for found in containers.every)


def has_finished(containers: ContainerAssessments) -> bool:
    """Check whether all app containers have finished, or an init container failed permanently."""
    return init_failed(containers) or all(
        found.next_step is NextStep.DONE for found in containers.of(Role.APP)
    )


def init_failed(containers: ContainerAssessments) -> bool:
    """Check whether an init container failed and will not be restarted."""
    return any(
        found.next_step is NextStep.DONE and not found.succeeded
        for found in containers.of(Role.INIT)
    )


def _start_and_restart_actions(
    pod: Object, containers: ContainerAssessments, observed: Observed, now: float
) -> tuple[list[Action], float]:
    """Return the actions that start due containers and stop those that must restart."""
    predates_pod_restart = [
        found for found in containers.every if found.predates_pod_restart and found.alive
    ]
    if predates_pod_restart:
        why = "is stopped by a RestartAllContainers rule"
        return _stops(predates_pod_restart, 0.0, observed, now, why=why), float("inf")
    actions: list[Action] = []
    wake_at = float("inf")
    # A postStart hook blocks the start of later containers; service meshes rely on that.
    held = bool(observed.pending_post_start)
    for found in (*_runnable_containers(containers, observed), *containers.of(Role.EPHEMERAL)):
        if found.next_step is NextStep.START:
            if not held or found.role is Role.EPHEMERAL:
                actions.append(Start(found.name, found.attempt, containers.round))
            held = held or "postStart" in found.container.get("lifecycle", ())
        elif found.next_step is NextStep.PULL and found.image:
            actions.append(Pull(found.name, found.image))
        elif found.next_step is NextStep.WAIT:
            wake_at = min(wake_at, found.until)
        elif found.running and (stop := _stop_if_restart_needed(pod, found, observed)) is not None:
            actions.append(stop)
    return actions, wake_at


def _runnable_containers(
    containers: ContainerAssessments, observed: Observed
) -> Iterator[ContainerAssessment]:
    """Yield the containers that may run now: none after an unfinished init container."""
    apps = containers.of(Role.APP)
    begun = any(
        f.run is not None and not f.predates_pod_restart and f.name not in observed.stale
        for f in apps
    )
    for found in containers.of(Role.INIT, Role.SIDECAR):
        if found.role is Role.INIT and (found.succeeded or begun):
            continue
        yield found
        started = found.running and observed.probes.get(found.name, _UNPROBED).started
        if not begun and not (found.role is Role.SIDECAR and started):
            return
    yield from apps


def _stop_if_restart_needed(
    pod: Object, found: ContainerAssessment, observed: Observed
) -> Stop | None:
    """Return a ``Stop`` if the container failed a probe or postStart hook, or its spec changed."""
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


def _termination_actions(
    pod: Object, containers: ContainerAssessments, observed: Observed, now: float
) -> PodActions:
    """Stop all containers within one grace period, in the order of KEP-753.

    All preStop hooks start at once. A sidecar gets its stop signal when the app containers and the
    sidecars declared after it have exited, or when the grace period is over.
    """
    if alive := [found for found in containers.every if found.alive]:
        grace_s = max(grace_period_s(pod, observed), POD_GRACE_S_MIN)
        if observed.terminating_since is not None:
            grace_s = max(observed.terminating_since + grace_s - now, 0.0)
        waiting = [found.name for found in alive if found.role is Role.SIDECAR]
        if not any(found.role is Role.APP for found in alive):
            del waiting[-1:]
        if stops := _stops(alive, grace_s, observed, now, waiting=waiting):
            return PodActions(tuple(stops))
        return PodActions(*_signals(containers, observed, now, waiting))
    if is_deleted(pod, observed):
        return PodActions((Finish(),))
    sandbox = observed.sandbox
    if sandbox is not None and sandbox.state is not SandboxState.STOPPED:
        return PodActions((StopSandbox(),))
    if sandbox and observed.mounts and (pod.get("status") or {}).get("reason") == "Evicted":
        return PodActions((Reclaim(),))
    return PodActions(())


def _stops(
    alive: list[ContainerAssessment],
    grace_s: float,
    observed: Observed,
    now: float,
    *,
    why: str = "",
    waiting: Container[str] = (),
) -> list[Action]:
    """Return a ``Stop`` for each container not yet stopping, or whose deadline moves earlier."""
    return [
        Stop(found.name, found.run.id, grace_s, why, found.name in waiting)
        for found in alive
        if found.run and now + grace_s <= observed.stopping.get(found.run.id, float("inf")) - 1.0
    ]


def _signals(
    containers: ContainerAssessments, observed: Observed, now: float, waiting: Container[str] = ()
) -> tuple[tuple[Action, ...], float]:
    """Return the deferred stop signals that are due, and the deadline of the next one."""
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
