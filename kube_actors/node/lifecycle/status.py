"""The status a kubelet reports for a pod: phase, conditions, addresses and its containers.

``compute_status`` starts from the pod's current status, so it preserves what others wrote
(readiness gates, scheduler conditions), and a condition keeps its transition time until its status
changes. A pod never leaves the phase Succeeded or Failed.
"""

from collections import defaultdict
from typing import Any

from kube_actors.api import (
    Object,
    container_statuses,
    quality_of_service,
    stacked,
)
from kube_actors.node.lifecycle.actions import (
    TERMINAL,
    deadline_at,
    has_finished,
    init_failed,
    is_deleted,
    is_terminating_or_finished,
)
from kube_actors.node.lifecycle.assessment import (
    BackoffPolicies,
    ContainerAssessment,
    ContainerAssessments,
    assess_all,
)
from kube_actors.node.lifecycle.container_status import container_status, finalize, is_ready
from kube_actors.node.lifecycle.observation import Observed
from kube_actors.node.lifecycle.restarts import Role, may_restart_all
from kube_actors.node.runtimes import SandboxState
from kube_actors.node.timestamps import format_timestamp

Status = dict[str, Any]
ConditionState = tuple[bool, str, str]
"""A pod condition's status (true or false), reason and message."""

RESIZING = "PodResizeInProgress"
_MESSAGES_BYTES_MAX = 12 * 1024
"""The size limit for all termination messages of a pod, split evenly among its containers."""
_LISTS = {
    Role.INIT: "initContainerStatuses",
    Role.SIDECAR: "initContainerStatuses",
    Role.APP: "containerStatuses",
    Role.EPHEMERAL: "ephemeralContainerStatuses",
}


def compute_status(
    pod: Object, observed: Observed, backoff_policies: BackoffPolicies, now: float
) -> Status:
    """Return the pod's complete ``status``, without modifying the pod."""
    old: Status = pod.get("status") or {}
    status: Status = dict(old)
    status["observedGeneration"] = pod["metadata"].get("generation", 1)
    status.setdefault("startTime", format_timestamp(observed.accepted_at))
    status["qosClass"] = old.get("qosClass") or quality_of_service(pod)
    if observed.rejection is not None:
        status["phase"] = "Failed"
        status["reason"] = observed.rejection.reason
        status["message"] = f"Pod was rejected: {observed.rejection.message}"
        return status
    containers = assess_all(pod, observed, backoff_policies, now)
    phase = _phase(pod, containers, observed, old, now)
    if phase == "Failed" and old.get("phase") != "Failed" and now >= deadline_at(pod, observed):
        status["reason"] = "DeadlineExceeded"
        status["message"] = "Pod was active on the node longer than the specified deadline"
    if observed.eviction is not None and phase == "Failed":
        status["reason"], status["message"] = observed.eviction.reason, observed.eviction.message
    if pod["spec"].get("resources") and not (observed.resize and "resources" in old):
        status["resources"] = pod["spec"]["resources"]
    status["phase"] = phase
    _addresses(status, observed)
    _containers(
        status,
        pod,
        containers,
        observed,
        is_terminating_or_finished(pod, containers, observed, now),
    )
    status["conditions"] = _conditions(pod, status, containers, observed, now)
    return status


def _addresses(status: Status, observed: Observed) -> None:
    status["hostIP"] = observed.host_ip
    status["hostIPs"] = [{"ip": ip} for ip in stacked(observed.host_ip, observed.dual_stack)]
    if observed.ip:
        status["podIP"] = observed.ip
        status["podIPs"] = [{"ip": ip} for ip in stacked(observed.ip, observed.dual_stack)]


def _containers(
    status: Status, pod: Object, containers: ContainerAssessments, observed: Observed, ending: bool
) -> None:
    waiting = "PodInitializing" if pod["spec"].get("initContainers") else "ContainerCreating"
    old, lists = container_statuses(pod), defaultdict(list)
    for found in containers.every:
        entry = container_status(pod, found, observed, waiting, old, ending=ending)
        _truncate_messages(entry, _MESSAGES_BYTES_MAX // len(containers.every))
        lists[_LISTS[found.role]].append(entry)
    if status["phase"] in TERMINAL and not any(found.alive for found in containers.every):
        init, apps = lists.get(_LISTS[Role.INIT], []), lists[_LISTS[Role.APP]]
        finalize(init, apps, initialized=_has_initialized(containers, old))
    # Sort by name like the upstream kubelet; clients cannot assume spec order there either.
    for key in lists.keys() - {_LISTS[Role.INIT]}:
        lists[key].sort(key=lambda entry: entry["name"])
    status.update(lists)


def _has_initialized(containers: ContainerAssessments, old: dict[str, Status]) -> bool:
    """Check whether a finished pod had completed its initialization."""
    init, apps = containers.of(Role.INIT, Role.SIDECAR), containers.of(Role.APP)
    if not init or any(found.run is not None for found in apps):
        return True
    if any("terminated" in old.get(found.name, {}).get("state", ()) for found in apps):
        return True
    last = init[-1]
    if last.role is Role.SIDECAR:
        return bool(old.get(last.name, {}).get("started"))
    return last.run is not None and last.run.exit_code == 0


def _truncate_messages(entry: Status, bytes_max: int) -> None:
    for key in ("state", "lastState"):
        ended = entry[key].get("terminated")
        if ended and len(encoded := ended.get("message", "").encode()) > bytes_max:
            message = encoded[:bytes_max].decode(errors="ignore")
            entry[key] = {"terminated": {**ended, "message": message}}


def _phase(
    pod: Object, containers: ContainerAssessments, observed: Observed, old: Status, now: float
) -> str:
    """Compute the pod's phase by the rules of the upstream kubelet's ``getPhase``."""
    if old.get("phase") in TERMINAL:
        return str(old["phase"])
    apps, alive = containers.of(Role.APP), any(found.alive for found in containers.every)
    cut_short = observed.eviction is not None or now >= deadline_at(pod, observed)
    if (is_deleted(pod, observed) or cut_short) and not alive:
        all_succeeded = all(found.run is not None and found.run.exit_code == 0 for found in apps)
        return "Succeeded" if all_succeeded and not cut_short else "Failed"
    if init_failed(containers) and not alive:
        return "Failed"
    if any(found.run is None or _is_first_run_pending(found) for found in apps):
        return "Pending"
    if alive or not has_finished(containers):
        return "Running"
    return "Succeeded" if all(found.succeeded for found in apps) else "Failed"


def _is_first_run_pending(found: ContainerAssessment) -> bool:
    """Check whether the container's first run is created but not yet running."""
    return found.alive and not found.running and found.attempt == 0


def _conditions(
    pod: Object, status: Status, containers: ContainerAssessments, observed: Observed, now: float
) -> list[dict[str, Any]]:
    old = {entry["type"]: entry for entry in status.get("conditions") or ()}
    phase = status["phase"]
    sandbox = observed.sandbox
    has_ready_sandbox = (
        sandbox is not None and sandbox.state is SandboxState.READY and bool(observed.ip)
    )
    waiting_init = [
        found.name
        for found, entry in zip(
            containers.of(Role.INIT, Role.SIDECAR), status.get(_LISTS[Role.INIT], ()), strict=False
        )
        if not (found.succeeded if found.role is Role.INIT else entry["started"])
    ]
    unready = [f.name for f in containers.of(Role.SIDECAR, Role.APP) if not is_ready(f, observed)]
    ready = _readiness(phase, unready)
    wanted: dict[str, ConditionState] = {
        "PodReadyToStartContainers": (has_ready_sandbox and phase not in TERMINAL, "", ""),
        "Initialized": _initialized(phase, containers, waiting_init),
        "Ready": _apply_readiness_gates(pod, old, ready),
        "ContainersReady": ready,
        "PodScheduled": (True, "", ""),
        **_optional_conditions(containers, observed, phase),
    }
    generation = status["observedGeneration"]
    result = [_condition(old.get(t), t, *w, generation, now) for t, w in wanted.items()]
    if observed.resize is not None and phase not in TERMINAL:
        generation, error = observed.resize.generation, observed.resize.error
        state = True, "Error" if error else "", error
        result.append(_condition(old.get(RESIZING), RESIZING, *state, generation, now))
    ours = (*wanted, "PodResizePending", RESIZING)
    return result + [entry for t, entry in old.items() if t not in ours]


def _optional_conditions(
    containers: ContainerAssessments, observed: Observed, phase: str
) -> dict[str, ConditionState]:
    found: dict[str, ConditionState] = {}
    if observed.resize_rejection is not None and phase not in TERMINAL:
        found["PodResizePending"] = (
            True,
            observed.resize_rejection.reason,
            observed.resize_rejection.message,
        )
    if observed.eviction is not None and observed.eviction.disruption:
        found["DisruptionTarget"] = True, "TerminationByKubelet", observed.eviction.message
    if any(each.predates_pod_restart and each.alive for each in containers.every):
        text = "container exited with restart policy rule"
        found["AllContainersRestarting"] = True, "RestartAllContainersStarted", text
    elif any(may_restart_all(each.container) for each in containers.every):
        found["AllContainersRestarting"] = False, "", ""
    return found


def _initialized(
    phase: str, containers: ContainerAssessments, waiting: list[str]
) -> ConditionState:
    if phase == "Succeeded":
        return True, "PodCompleted", ""
    begun = any(found.run is not None for found in containers.of(Role.APP))
    if waiting and not begun:
        names = " ".join(waiting)
        message = f"containers with incomplete status: [{names}]"
        return False, "ContainersNotInitialized", message
    return True, "", ""


def _readiness(phase: str, unready: list[str]) -> ConditionState:
    if phase == "Succeeded":
        return False, "PodCompleted", ""
    if phase == "Failed":
        return False, "PodFailed", ""
    if unready:
        names = " ".join(unready)
        return False, "ContainersNotReady", f"containers with unready status: [{names}]"
    return True, "", ""


def _apply_readiness_gates(
    pod: Object, old: dict[str, dict[str, Any]], ready: ConditionState
) -> ConditionState:
    """Compute the Ready condition from container readiness and the pod's readiness gates."""
    if not ready[0]:
        return ready
    for gate in pod["spec"].get("readinessGates") or ():
        name = gate["conditionType"]
        found = old.get(name)
        if found is None:
            text = f'corresponding condition of pod readiness gate "{name}" does not exist.'
            return False, "ReadinessGatesNotReady", text
        if found.get("status") != "True":
            text = f'the status of pod readiness gate "{name}" is not "True", but {found["status"]}'
            return False, "ReadinessGatesNotReady", text
    return ready


def _condition(
    old: dict[str, Any] | None,
    kind: str,
    holds: bool,
    reason: str,
    message: str,
    generation: int,
    now: float,
) -> dict[str, Any]:
    value = "True" if holds else "False"
    same = old is not None and old.get("status") == value
    condition: dict[str, Any] = {
        "type": kind,
        "observedGeneration": generation,
        "status": value,
        "lastTransitionTime": (old or {}).get("lastTransitionTime") if same else None,
    }
    condition["lastTransitionTime"] = condition["lastTransitionTime"] or format_timestamp(now)
    if reason:
        condition["reason"] = reason
    if message:
        condition["message"] = message
    return condition
