"""Determines each container's next step: start, pull, wait, or nothing.

Actions and status derive from the same ``ContainerAssessment``, so the reported state
(CrashLoopBackOff, ImagePullBackOff) always matches what the kubelet does.
"""

from collections.abc import Iterator
from enum import StrEnum

from attrs import evolve

from kube_actors._base.frozen import frozen
from kube_actors.api import Object, names
from kube_actors.node.backoff import BackoffPolicy, format_duration, retry_at
from kube_actors.node.lifecycle.observation import Observed
from kube_actors.node.lifecycle.restarts import (
    Container,
    Role,
    current_round,
    is_outdated,
    restarts,
    roles,
)
from kube_actors.node.runtimes import ContainerState, ContainerStatus, ImageSpec, ImageState

ERROR_SHOWN_S = 1.0


@frozen
class BackoffPolicies:
    """The backoff policies for container restarts and image pulls."""

    restart: BackoffPolicy
    image: BackoffPolicy


class NextStep(StrEnum):
    """What the kubelet has to do next for a container.

    NOTHING means that the container is already created or running. DONE means that it has exited
    and will not be restarted.
    """

    START = "start"
    PULL = "pull"
    WAIT = "wait"
    NOTHING = "nothing"
    DONE = "done"


@frozen
class ContainerAssessment:
    """The kubelet's conclusion about one container: what to do next, and why.

    If ``next_step`` is to wait, ``reason``, ``message`` and ``until`` say why and
    how long; if it is to pull, ``image`` is the image. ``run`` and ``previous`` are the container's
    latest two instances. ``predates_pod_restart`` is true if the latest was started before a
    ``RestartAllContainers`` rule last restarted the pod.
    """

    container: Container
    role: Role
    next_step: NextStep
    run: ContainerStatus | None
    previous: ContainerStatus | None
    attempt: int
    predates_pod_restart: bool = False
    reason: str = ""
    message: str = ""
    until: float = float("inf")
    image: ImageSpec | None = None

    @property
    def name(self) -> str:
        """The container's name."""
        return str(self.container["name"])

    @property
    def running(self) -> bool:
        """True if the latest instance of the container is running."""
        return self.run is not None and self.run.state is ContainerState.RUNNING

    @property
    def alive(self) -> bool:
        """True if the latest instance of the container is created or running."""
        return self.run is not None and self.run.state is not ContainerState.EXITED

    @property
    def succeeded(self) -> bool:
        """Check whether the container exited with 0 and will not be restarted."""
        return self.next_step is NextStep.DONE and self.run is not None and self.run.exit_code == 0


@frozen
class ContainerAssessments:
    """The next step for each of a pod's containers, in spec order.

    ``round`` counts how often a ``RestartAllContainers`` rule has restarted the pod.
    """

    every: tuple[ContainerAssessment, ...]
    round: int

    def of(self, *wanted: Role) -> list[ContainerAssessment]:
        """Return the next steps of the containers with the given roles, such as init or sidecar."""
        return [found for found in self.every if found.role in wanted]


def images_of(pod: Object, container: Container) -> Iterator[tuple[ImageSpec, str]]:
    """Yield the container's image and its image volumes, each with its pull policy."""
    own = ImageSpec(container.get("image", ""), bool(container.get("command")))
    yield own, container.get("imagePullPolicy", "")
    for volume in pod["spec"].get("volumes") or ():
        name, source = volume["name"], volume.get("image")
        if source and any(each["name"] == name for each in container.get("volumeMounts") or ()):
            yield ImageSpec(source["reference"], volume=f"volume/{name}"), source["pullPolicy"]


def assess_all(
    pod: Object, observed: Observed, backoff_policies: BackoffPolicies, now: float
) -> ContainerAssessments:
    """Determine each container's next step at ``now`` (unix seconds), ignoring start order."""
    every = roles(pod["spec"])
    current = current_round(every, observed)
    return ContainerAssessments(
        tuple(_assess(pod, *each, current, observed, backoff_policies, now) for each in every),
        current,
    )


def _assess(
    pod: Object,
    container: Container,
    role: Role,
    current: int,
    observed: Observed,
    backoff_policies: BackoffPolicies,
    now: float,
) -> ContainerAssessment:
    name = container["name"]
    runs = observed.runs.get(name) or ()
    if not runs:
        return _check_startable(
            pod,
            observed,
            backoff_policies,
            now,
            ContainerAssessment(container, role, NextStep.START, None, None, 0),
        )
    run, previous = runs[-1], runs[-2] if len(runs) > 1 else None
    predates_pod_restart = run.origin.round < current and role is not Role.EPHEMERAL
    if run.state is not ContainerState.EXITED:
        return ContainerAssessment(
            container, role, NextStep.NOTHING, run, previous, run.attempt, predates_pod_restart
        )
    rerun = predates_pod_restart or (role is Role.INIT and name in observed.stale)
    if not rerun and not restarts(pod, container, role, run, stopped=run.id in observed.stopping):
        return ContainerAssessment(container, role, NextStep.DONE, run, previous, run.attempt)
    found = ContainerAssessment(
        container, role, NextStep.START, run, previous, run.attempt + 1, predates_pod_restart
    )
    if run.id in observed.failed_hooks and now < (shown_until := run.finished_at + ERROR_SHOWN_S):
        return _wait(found, "PostStartHookError", observed.failed_hooks[run.id], shown_until)
    backoff = observed.backoffs.get(f"restart/{name}")
    due = retry_at(backoff, backoff_policies.restart, run.finished_at, now)
    if due > now and backoff is not None and not is_outdated(container, run):
        meta = pod["metadata"]
        who = f"{meta['name']}_{meta['namespace']}({meta['uid']})"
        delay = format_duration(backoff.delay_s)
        text = f"back-off {delay} restarting failed container={name} pod={who}"
        return _wait(found, "CrashLoopBackOff", text, due)
    return _check_startable(pod, observed, backoff_policies, now, found)


def _check_startable(
    pod: Object,
    observed: Observed,
    backoff_policies: BackoffPolicies,
    now: float,
    found: ContainerAssessment,
) -> ContainerAssessment:
    """Check whether a setup error or a missing image blocks a container that is due to start."""
    problem = observed.problems.get(found.name)
    if problem is not None and problem.retry_at > now:
        return _wait(found, problem.reason, problem.message, problem.retry_at)
    for spec, policy in images_of(pod, found.container):
        if found.next_step is NextStep.START:
            found = _check_image(spec, policy, observed, backoff_policies, now, found)
    return found


def _check_image(
    spec: ImageSpec,
    policy: str,
    observed: Observed,
    backoff_policies: BackoffPolicies,
    now: float,
    found: ContainerAssessment,
) -> ContainerAssessment:
    name, text = spec.volume or found.name, spec.image
    image = observed.images.get(name)
    if not names.is_image(text):
        message = f'Failed to apply default image tag "{text}": invalid reference format'
        return _wait(found, "InvalidImageName", message, float("inf"))
    if image is None or image.state is ImageState.ABSENT:
        if policy == "Never":
            message = f'Container image "{text}" is not present with pull policy of Never'
            return _wait(found, "ErrImageNeverPull", message, float("inf"))
        return evolve(found, next_step=NextStep.PULL, image=spec)
    if image.state is ImageState.PRESENT:
        # The pull backoff entry lasts until the container starts; a volume's, for the pod's life.
        must_pull = policy == "Always" and f"image/{name}" not in observed.backoffs
        return evolve(found, next_step=NextStep.PULL, image=spec) if must_pull else found
    if image.state is ImageState.PULLING:
        return _wait(found, "", "", float("inf"))
    backoff = observed.backoffs.get(f"image/{name}")
    due = retry_at(backoff, backoff_policies.image, image.failed_at, now)
    if due <= now:
        return evolve(found, next_step=NextStep.PULL, image=spec)
    shown_until = image.failed_at + ERROR_SHOWN_S
    if now < shown_until < due:
        return _wait(found, image.reason, image.message, shown_until)
    message = f'Back-off pulling image "{text}": {image.reason}: {image.message}'
    return _wait(found, "ImagePullBackOff", message, due)


def _wait(
    found: ContainerAssessment, reason: str, message: str, until: float
) -> ContainerAssessment:
    return evolve(found, next_step=NextStep.WAIT, reason=reason, message=message, until=until)
