"""One entry of ``containerStatuses``: state, last state, readiness, restarts. Pure.

A pod becomes ``Succeeded`` or ``Failed`` only when none of its containers runs. Each container that
ran then shows its last run as ``terminated``. A container that was due to start and never did is
``terminated`` with exit code 137 and reason ``ContainerStatusUnknown``. Containers behind an
unfinished init container, and ephemeral containers that never started, stay ``waiting``.

If a container was lost with its node, for example in a restart of ``kube-actors up``, the restarted
container's ``lastState`` has the exit code 137 and the reason ``ContainerStatusUnknown``.
"""

from typing import Any

from kube_actors.api import Object
from kube_actors.node.lifecycle.assessment import ContainerAssessment, NextStep
from kube_actors.node.lifecycle.observation import NOT_LOCATED, Observed
from kube_actors.node.lifecycle.restarts import Role
from kube_actors.node.lifecycle.security import security_of
from kube_actors.node.probes import ProbeResults
from kube_actors.node.runtimes import ContainerState, ContainerStatus, User
from kube_actors.node.timestamps import format_timestamp

Entry = dict[str, Any]


def container_status(
    pod: Object,
    found: ContainerAssessment,
    observed: Observed,
    waiting_reason: str,
    old: dict[str, Entry],
    *,
    ending: bool,
) -> Entry:
    """Build one container's entry of ``containerStatuses``.

    ``waiting_reason`` is the default reason for a waiting container (ContainerCreating …). ``old``
    holds the last reported entries by name; their last state is kept if the runtime has no previous
    run. ``ending`` is true if the pod is terminating or finished; then no container is shown as
    waiting for a restart.
    """
    name, container = found.name, found.container
    reported = old.get(name) or {}
    if ending and found.run is not None and not found.alive:
        state = {"terminated": _terminated(found.run)}
    else:
        state = _state(found, observed, waiting_reason)
    run = found.run
    view = observed.probes.get(name, ProbeResults(False, False))
    entry: Entry = {
        "name": name,
        "state": state,
        "lastState": _last_state(found, state, reported),
        "ready": is_ready(found, observed),
        "restartCount": run.attempt if run is not None else int(reported.get("restartCount") or 0),
        "image": (run.image if run is not None else "") or container.get("image", ""),
        "imageID": run.image_ref if run is not None else "",
        "started": view.started and "running" in state,
    }
    if run is not None and run.id:
        entry["containerID"] = run.id
    if resources := container.get("resources"):
        entry["resources"] = resources
        if "requests" in resources:
            entry["allocatedResources"] = resources["requests"]
    if observed.resize and run and found.running and reported.get("containerID") == run.id:
        entry["resources"] = reported.get("resources") or {}
    if run is not None and (user := run.user or _declared_user(pod, container, observed)):
        groups = {"supplementalGroups": list(user.groups)} if user.groups else {}
        entry["user"] = {"linux": {"uid": user.uid, "gid": user.gid, **groups}}
    if observed.mounts and (mounts := container.get("volumeMounts")):
        entry["volumeMounts"] = [_mounted(each, observed) for each in mounts]
    return entry


def _declared_user(pod: Object, container: Entry, observed: Observed) -> User | None:
    """Return a simulated container's user from ``runAsUser``; it has no image to provide one."""
    if observed.mounts or not (
        container.get("securityContext") or pod["spec"].get("securityContext")
    ):
        return None
    security = security_of(pod, container)
    return (
        None
        if security.user is None
        else User.of(security.user, security.group or 0, security.groups)
    )


def finalize(init: list[Entry], apps: list[Entry], *, initialized: bool) -> None:
    """Mark a finished pod's containers as terminated if they were due to start but never did.

    The status entries are changed in place. As in the kubelet's ``TerminatePod``, containers that
    come after an incomplete init container stay waiting, since that init container explains the
    failure.
    """
    begun = [
        i for i, each in enumerate(init) if "waiting" not in each["state"] or each["lastState"]
    ]
    for entry in (*init[: max(begun, default=0) + 1], *(apps if initialized else ())):
        if "terminated" not in entry["state"]:
            entry["state"] = {"terminated": dict(NOT_LOCATED)}


def _mounted(mount: Entry, observed: Observed) -> Entry:
    status = {"name": mount["name"], "mountPath": mount["mountPath"]}
    if not mount.get("readOnly"):
        return status
    possible = observed.sandbox is not None and "recursiveReadOnly" in observed.sandbox.enforces
    recursive = possible and mount.get("recursiveReadOnly") in ("Enabled", "IfPossible")
    return {**status, "readOnly": True, "recursiveReadOnly": "Enabled" if recursive else "Disabled"}


def is_ready(found: ContainerAssessment, observed: Observed) -> bool:
    """Check readiness: by probes for apps and sidecars, by success for init containers."""
    if found.role is Role.INIT:
        return found.succeeded
    if found.role is Role.EPHEMERAL or found.predates_pod_restart:
        return False
    if not found.running or (found.run is not None and found.run.id in observed.pending_post_start):
        return False
    return observed.probes.get(found.name, ProbeResults(False, False)).ready


def _state(found: ContainerAssessment, observed: Observed, waiting_reason: str) -> Entry:
    run = found.run
    if (
        run is not None
        and run.state is ContainerState.RUNNING
        and run.id not in observed.pending_post_start
    ):
        return {"running": {"startedAt": format_timestamp(run.started_at)}}
    if run is not None and run.state is not ContainerState.EXITED:
        return {"waiting": {"reason": waiting_reason}}
    if found.next_step is NextStep.WAIT and found.reason:
        waiting = {"reason": found.reason}
        if found.message:
            waiting["message"] = found.message
        return {"waiting": waiting}
    if found.predates_pod_restart:
        return {"waiting": {"reason": "RestartingAllContainers"}}
    if run is not None:
        return {"terminated": _terminated(run)}
    return {"waiting": {"reason": waiting_reason}}


def _last_state(found: ContainerAssessment, state: Entry, reported: Entry) -> Entry:
    if "waiting" in state and found.run is not None:
        ended = found.run if found.run.state is ContainerState.EXITED else found.previous
    else:
        ended = found.previous
    if ended is not None and ended.state is ContainerState.EXITED:
        return {"terminated": _terminated(ended)}
    if found.attempt > 0 or found.run is None:
        return dict(reported.get("lastState") or {})
    return {}


def _terminated(run: ContainerStatus) -> Entry:
    reason = run.reason or ("Completed" if run.exit_code == 0 else "Error")
    ended: Entry = {"exitCode": run.exit_code, "reason": reason}
    if run.message:
        ended["message"] = run.message
    ended["startedAt"] = format_timestamp(run.started_at)
    ended["finishedAt"] = format_timestamp(run.finished_at)
    if run.id:
        ended["containerID"] = run.id
    return ended
