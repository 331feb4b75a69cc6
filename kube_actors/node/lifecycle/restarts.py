"""Restart policy: decides whether an exited container, or its whole pod, restarts. Pure.

Precedence: the container's rules, its policy, then the pod's policy (Kubernetes' "Pod Lifecycle").
"""

from enum import Enum, auto
from typing import Any

from kube_actors.api import Object, is_sidecar
from kube_actors.node.lifecycle.observation import Observed
from kube_actors.node.runtimes import ContainerState, ContainerStatus

Container = dict[str, Any]
_ALL = "RestartAllContainers"


class Role(Enum):
    """A container's role in its pod; a sidecar is an init container that keeps running."""

    INIT = auto()
    SIDECAR = auto()
    APP = auto()
    EPHEMERAL = auto()


def roles(spec: Object) -> list[tuple[Container, Role]]:
    """Return all containers in the order in which they start."""
    found = [
        (c, Role.SIDECAR if is_sidecar(c) else Role.INIT) for c in spec.get("initContainers") or ()
    ]
    found += [(each, Role.APP) for each in spec["containers"]]
    return found + [(each, Role.EPHEMERAL) for each in spec.get("ephemeralContainers") or ()]


def definition_of(container: Container) -> str:
    """Return a fingerprint of the container spec fields whose change requires a restart.

    These are the image, and the resources whose ``resizePolicy`` is ``RestartContainer``.
    """
    definition: str = container.get("image", "")
    for policy in container.get("resizePolicy") or ():
        if policy["restartPolicy"] == "RestartContainer":
            for side in ("requests", "limits"):
                amounts = (container.get("resources") or {}).get(side) or {}
                definition += f" {amounts.get(policy['resourceName'])}"
    return definition


def is_outdated(container: Container, run: ContainerStatus) -> bool:
    """Check whether a container's spec has changed since its instance ``run`` was started."""
    return run.origin.definition not in ("", definition_of(container))


def restarts(
    pod: Object, container: Container, role: Role, run: ContainerStatus, *, stopped: bool
) -> bool:
    """Check whether an exited container is to be restarted.

    ``stopped`` is true if the kubelet stopped it, which counts as a failure whatever the exit code.
    """
    if role is Role.EPHEMERAL:
        return False
    if _action(container, run.exit_code) or (stopped and is_outdated(container, run)):
        return True
    policy = container.get("restartPolicy") or pod["spec"].get("restartPolicy", "Always")
    if policy == "Always" and role is not Role.INIT:
        return True
    return bool(policy != "Never" and (run.exit_code != 0 or stopped))


def may_restart_all(container: Container) -> bool:
    """Check whether the container has a ``RestartAllContainers`` restart rule."""
    return any(rule["action"] == _ALL for rule in container.get("restartPolicyRules") or ())


def current_round(containers: list[tuple[Container, Role]], observed: Observed) -> int:
    """Count how often a ``RestartAllContainers`` rule has restarted this pod.

    An exit that has just triggered the rule is included. Containers that were started at a lower
    count have to be replaced.
    """
    found = 0
    for container, role in containers:
        run = observed.newest(container["name"])
        if run is None:
            continue
        # Stopping a sidecar because the pod has finished must not restart the pod.
        dismissed = role is Role.SIDECAR and run.id in observed.stopping
        ended = run.state is ContainerState.EXITED and not dismissed
        found = max(found, run.origin.round + (ended and _action(container, run.exit_code) == _ALL))
    return found


def _action(container: Container, exit_code: int) -> str:
    for rule in container.get("restartPolicyRules") or ():
        codes = rule["exitCodes"]
        if (exit_code in codes.get("values", ())) == (codes["operator"] == "In"):
            return str(rule["action"])
    return ""
