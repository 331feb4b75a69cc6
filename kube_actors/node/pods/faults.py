"""Injection points for faults in a node's pods, which work with any container runtime.

The kubelet's view of a pod is changed before it decides, so statuses, events and backoff are those
of the real failure.
"""

from collections.abc import Callable, Mapping
from typing import Any, Protocol

from attrs import evolve, field

from kube_actors._base.frozen import frozen
from kube_actors.api import Object
from kube_actors.node.lifecycle.actions import Action, Pull, Start
from kube_actors.node.lifecycle.observation import Observed, Problem
from kube_actors.node.pods.entry import PodEntry
from kube_actors.node.pods.queue import PodQueue
from kube_actors.node.runtimes import ImageState, ImageStatus


@frozen
class PodCondition:
    """The combined effect of the injected faults on one pod.

    ``unready`` names the containers to report as not ready; "" stands for all of them.
    ``count`` is told "slow-start" for each delayed start, and "pull-failure" for each pull.
    """

    unready: tuple[str, ...] = ()
    start_delay_s: float = 0.0
    pull_fails: bool = False
    count: Callable[[str], None] = field(default=lambda fault: None, eq=False, repr=False)


class ProbeFaults(Protocol):
    """The faults that can fail the probes of containers that are only scripted."""

    def covers(self, pod: Object) -> bool:
        """Test whether a fault may fail a pod's probes."""

    def times_out(self, pod: Object, action: dict[str, Any], timeout_s: float) -> bool:
        """Send one probe through the faults, and return whether it takes too long."""


ConditionOf = Callable[[str, str, Mapping[str, str]], PodCondition]
"""Returns the condition of the pod with this namespace, name and labels."""


class PodFaults:
    """Applies injected pod faults on one node, and keeps them across kubelet restarts.

    ``condition_of`` is a function that returns the faults of a pod. It is None while no fault is
    active, and the kubelet then skips fault handling.
    """

    __slots__ = ("_paused", "_pulled_at", "_queue", "_waiting_since", "condition_of", "probes")

    def __init__(self) -> None:
        self.condition_of: ConditionOf | None = None
        self.probes: ProbeFaults | None = None
        self._queue: PodQueue | None = None
        self._paused = False
        self._pulled_at: dict[tuple[str, str], float] = {}
        self._waiting_since: dict[tuple[str, str], float] = {}

    def attach(self, queue: PodQueue | None) -> None:
        """Set the pod work queue of the running kubelet, so that a fault can trigger pod syncs."""
        self._queue = queue
        self.pause(self._paused)

    def change(self, condition_of: ConditionOf | None) -> None:
        """Replace the active faults and sync every pod."""
        self.condition_of = condition_of
        if condition_of is None:
            self._pulled_at.clear()
            self._waiting_since.clear()
        if self._queue is not None:
            self._queue.enqueue_all()

    def change_probes(self, probes: ProbeFaults | None) -> None:
        """Replace the faults of scripted probes and sync every pod."""
        self.probes = probes
        if self._queue is not None:
            self._queue.enqueue_all()

    def forget_restarts(self) -> None:
        """Reset the backoff of restarts, which earlier faults have raised."""
        if self._queue is not None:
            self._queue.forget_restarts()

    def pause(self, paused: bool) -> None:
        """Pause or resume the kubelet's timers, pod syncs and probes."""
        self._paused = paused
        if self._queue is not None:
            self._queue.pause(paused)

    def overlay(self, entry: PodEntry, observed: Observed) -> Observed:
        """Return a pod's observed state, altered to show injected faults such as unreadiness."""
        condition = self._condition(entry)
        probes, images = dict(observed.probes), dict(observed.images)
        problems = dict(observed.problems)
        for name, view in observed.probes.items():
            if "" in condition.unready or name in condition.unready:
                probes[name] = evolve(view, ready=False)
            since = self._waiting_since.get((entry.uid, name))
            if since is not None and condition.start_delay_s:
                problems[name] = Problem("ContainerCreating", "", since + condition.start_delay_s)
        for name in observed.images if condition.pull_fails else ():
            at = self._pulled_at.get((entry.uid, name))
            images[name] = (
                ImageStatus(ImageState.ABSENT)
                if at is None
                else ImageStatus(ImageState.FAILED, "", "ErrImagePull", "injected fault", at)
            )
        return evolve(observed, probes=probes, images=images, problems=problems)

    def defers(self, entry: PodEntry, action: Action, now: float) -> bool:
        """Check whether a slow-start fault delays the kubelet's next action for a pod.

        Also records when image pulls and container starts were attempted, to time the faults.
        """
        if isinstance(action, Pull):
            self._pulled_at[entry.uid, action.image.volume or action.name] = now
            self._condition(entry).count("pull-failure")
        elif isinstance(action, Start):
            key = (entry.uid, action.name)
            if self._waiting_since.pop(key, None) is None and self._condition(entry).start_delay_s:
                self._waiting_since[key] = now
                self._condition(entry).count("slow-start")
                return True
        return False

    def _condition(self, entry: PodEntry) -> PodCondition:
        if self.condition_of is None:
            return PodCondition()
        return self.condition_of(entry.namespace, entry.name, entry.record.labels)
