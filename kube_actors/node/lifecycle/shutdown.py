"""Graceful node shutdown: the eviction that it causes, and the pods that a reboot ends. Pure."""

from kube_actors.api import Object, container_statuses
from kube_actors.node.lifecycle.actions import TERMINAL
from kube_actors.node.lifecycle.observation import Eviction, Exits, recover_runs
from kube_actors.node.lifecycle.restarts import Role, restarts, roles


def shutdown_eviction(grace_s: float) -> Eviction:
    """Return the eviction of a pod whose node shuts down, with the upstream kubelet's words."""
    text = "Pod was terminated in response to imminent node shutdown."
    return Eviction("Terminated", text, grace_s)


def fails_at_reboot(pod: Object, exits: Exits | None = None) -> bool:
    """Check whether a pod's status shows a running container that would not start again."""
    if (pod.get("status") or {}).get("phase") in TERMINAL or "deletionTimestamp" in pod["metadata"]:
        return False
    statuses, (lost, _) = container_statuses(pod), recover_runs(pod, {}, 0.0)
    return any(
        not restarts(pod, container, role, lost[container["name"]][-1], stopped=False)
        for container, role in roles(pod["spec"])
        if role is not Role.EPHEMERAL
        and (statuses.get(container["name"], {}).get("state") or {}).get("running")
        and container["name"] in lost
        and lost[container["name"]][-1].id not in (exits or ())
    )
