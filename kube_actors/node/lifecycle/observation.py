"""Observed state of a pod: everything the kubelet knows apart from the API object.

Actions and status depend only on the pod and an ``Observed``. Container instances ("runs") that the
runtime has lost are reconstructed from the pod's last status, so a kubelet that starts without any
local state knows what ran before.
"""

from collections.abc import Mapping, Sequence
from typing import Any

from attrs import field

from kube_actors._base.frozen import frozen
from kube_actors.api import Object, container_statuses
from kube_actors.node.backoff import Backoff
from kube_actors.node.probes import ProbeResults
from kube_actors.node.runtimes import (
    ContainerState,
    ContainerStatus,
    ImageStatus,
    SandboxStatus,
    User,
)
from kube_actors.node.timestamps import parse_timestamp

Runs = Mapping[str, Sequence[ContainerStatus]]
Exits = Mapping[str, Mapping[str, Any]]
"""The ``terminated`` states of containers that ended before their node stopped, by container ID."""
NOT_LOCATED = {
    "exitCode": 137,
    "reason": "ContainerStatusUnknown",
    "message": "The container could not be located when the pod was terminated",
}
"""The ``terminated`` state of a container whose exit was not observed, or that never started."""


@frozen
class Problem:
    """The reason a container or sandbox cannot be created yet, and the time to retry."""

    reason: str
    message: str
    retry_at: float


@frozen
class Rejection:
    """The reason and message for rejecting a pod or a resize (OutOfcpu …)."""

    reason: str
    message: str


@frozen
class Eviction:
    """The kubelet's decision to evict a pod: the reason, and the maximum grace period.

    If ``disruption`` is true, the pod gets the ``DisruptionTarget`` condition. It is False if the
    pod itself is at fault, so that a Job counts the eviction as a failure.
    """

    reason: str
    message: str
    grace_s: float
    disruption: bool = True


@frozen
class Resize:
    """An in-place resize in progress: the pod generation that requested it, and any error."""

    generation: int
    error: str = ""


@frozen
class Observed:
    """The kubelet's observed state of one pod.

    - ``runs``: each container's instances, oldest first.
    - ``stale``: containers whose instances predate the sandbox.
    - ``stopping``: the end of the grace period, by ID of each stopping container.
    - ``unsignalled``: stopping containers not yet signalled, and whether their preStop hook runs.
    - ``pending_post_start``: IDs of live containers whose postStart hook has not succeeded.
    - ``failed_hooks``: postStart errors, by container ID.
    - ``images``, ``problems``: by container name; image volumes are keyed by ``ImageSpec.volume``.
    - ``backoffs``: keyed by ``restart/<name>`` and ``image/<name>``.
    - ``sandbox_problem``: why the pod's IP address or volumes are missing.
    - ``gone``: the pod is no longer in the API.
    - ``resize_rejection``: why a resize is pending; ``resize``: one allocated but not yet reported
      done.
    - ``terminating_since``: when the pod's termination stopped its first container.
    - ``mounts``: whether this node really mounts volumes.
    """

    accepted_at: float
    host_ip: str
    dual_stack: bool = field(default=False, kw_only=True)
    ip: str = ""
    sandbox: SandboxStatus | None = None
    runs: Runs = field(factory=dict)
    stale: frozenset[str] = frozenset()
    images: Mapping[str, ImageStatus] = field(factory=dict)
    probes: Mapping[str, ProbeResults] = field(factory=dict)
    problems: Mapping[str, Problem] = field(factory=dict)
    backoffs: Mapping[str, Backoff] = field(factory=dict)
    stopping: Mapping[str, float] = field(factory=dict)
    pending_post_start: frozenset[str] = frozenset()
    rejection: Rejection | None = None
    sandbox_problem: Problem | None = None
    gone: bool = False
    eviction: Eviction | None = None
    resize_rejection: Rejection | None = None
    terminating_since: float | None = None
    mounts: bool = False
    unsignalled: Mapping[str, bool] = field(factory=dict)
    failed_hooks: Mapping[str, str] = field(factory=dict)
    resize: Resize | None = None

    def newest(self, name: str) -> ContainerStatus | None:
        """Return the status of a container's latest instance, or None if it was never created."""
        runs = self.runs.get(name)
        return runs[-1] if runs else None


def recover_runs(
    pod: Object, known: Runs, now: float, exits: Exits | None = None
) -> tuple[Runs, frozenset[str]]:
    """Reconstruct, from the pod's status, the container instances that the runtime has lost.

    ``known`` has the instances (runs) that the runtime still knows, by container name. Returns all
    runs, and the names of the containers that have only a reconstructed one. A lost running
    container counts as exited with 137 and reason ContainerStatusUnknown, unless ``exits`` has its
    real end. It remains the previous run until the status reports its replacement.
    """
    recovered: dict[str, Sequence[ContainerStatus]] = dict(known)
    stale: list[str] = []
    for name, entry in container_statuses(pod).items():
        runs = known.get(name, ())
        if runs and (len(runs) > 1 or runs[0].attempt <= entry.get("restartCount", 0)):
            continue
        if (run := _recover(pod, entry, now, exits or {})) is not None:
            recovered[name] = (run, *runs)
            if not runs:
                stale.append(name)
    return recovered, frozenset(stale)


def _recover(
    pod: Object, entry: dict[str, Any], now: float, exits: Exits
) -> ContainerStatus | None:
    state = entry.get("state") or {}
    running = state.get("running")
    ended = state.get("terminated") or (entry.get("lastState") or {}).get("terminated")
    if running is not None:
        ended = {
            **exits.get(entry.get("containerID", ""), NOT_LOCATED),
            "startedAt": running.get("startedAt"),
        }
    if not ended or ("containerID" not in entry and ended.get("message") == NOT_LOCATED["message"]):
        return None
    user = (entry.get("user") or {}).get("linux")
    return ContainerStatus(
        id=ended.get("containerID") or entry.get("containerID") or "",
        pod_uid=pod["metadata"]["uid"],
        name=entry["name"],
        attempt=int(entry.get("restartCount") or 0),
        state=ContainerState.EXITED,
        image=entry.get("image", ""),
        image_ref=entry.get("imageID", ""),
        created_at=0.0,
        started_at=parse_timestamp(ended.get("startedAt")),
        finished_at=parse_timestamp(ended.get("finishedAt")) or now,
        exit_code=int(ended.get("exitCode") or 0),
        reason=ended.get("reason") or "",
        message=ended.get("message") or "",
        user=User(user["uid"], user["gid"], tuple(user.get("supplementalGroups") or ()))
        if user
        else None,
    )
