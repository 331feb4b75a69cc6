"""In-place pod resize: applies newly allocated resources to running containers.

Until that is done the pod has the condition ``PodResizeInProgress`` and reports its old resources.

A resize that does not fit the node has ``PodResizePending`` instead. While a resize is in progress,
``allocatedResources`` shows the new requests. If it cannot be applied, as with a memory limit below
the current usage, the condition has the reason ``Error`` and the node keeps trying.
"""

import math

import orjson
from attrs import evolve

from kube_actors.api import Object, container_statuses
from kube_actors.node.lifecycle.observation import Resize
from kube_actors.node.lifecycle.restarts import is_outdated
from kube_actors.node.lifecycle.security import limits_of
from kube_actors.node.lifecycle.status import RESIZING
from kube_actors.node.pods.container_starter import container_of
from kube_actors.node.pods.context import NodeContext
from kube_actors.node.pods.entry import PodEntry
from kube_actors.node.runtimes import (
    ContainerState,
    ContainerStatus,
    Limiting,
    Limits,
    RuntimeRefused,
)


class Resizer:
    """Applies in-place resizes for one kubelet."""

    def __init__(self, context: NodeContext) -> None:
        self._runtime = context.runtime
        self._events = context.events

    async def apply(self, entry: PodEntry, pod: Object) -> None:
        """Apply a pod's pending in-place resize to the resource limits of its running containers.

        The resize is cleared once it has succeeded and the pod's status has shown it as in
        progress.
        """
        resize = entry.resize
        if resize is None or entry.finished:
            entry.resize = None
            return
        errors, restarting = [], False
        newest = {run.name: run for run in self._runtime.containers(entry.uid)}
        for run in newest.values():
            container = container_of(pod, run.name)
            if run.state is not ContainerState.RUNNING:
                restarting |= run.id in (entry.stopping or ()) and is_outdated(container, run)
            elif is_outdated(container, run):
                restarting = True
            elif error := await self._limit(pod, run, limits_of(pod, container)):
                errors.append(error)
        entry.resize = tried = evolve(resize, error="; ".join(errors))
        if errors and tried != resize:
            self._events.record(
                entry, "Warning", "ResizeError", resize_message("error", pod, tried)
            )
        if not errors and not restarting and _is_shown(pod, resize):
            entry.resize, text = None, resize_message("completed", pod, tried)
            self._events.record(entry, "Normal", "ResizeCompleted", text)

    async def _limit(self, pod: Object, run: ContainerStatus, limits: Limits) -> str:
        """Apply new limits to a running container; return the error, or "" on success."""
        runtime = self._runtime
        before = limits_of(pod, container_statuses(pod).get(run.name, {})).memory_bytes
        decreases = 0 < limits.memory_bytes < (before or math.inf)
        used = runtime.stats((run.id,)).get(run.id) if decreases else None
        if used is not None and used.memory_bytes > limits.memory_bytes:
            return (
                f'cannot decrease memory limits: attempting to set container "{run.name}" '
                f"memory limit ({limits.memory_bytes}) below current usage"
            )
        try:
            if isinstance(runtime, Limiting):
                await runtime.limit(run.id, limits)
        except RuntimeRefused as error:
            return error.message
        return ""


def resize_message(stage: str, pod: Object, resize: Resize) -> str:
    """Return the text of a resize event: the stage and, as JSON, what each container asks for."""
    summary: Object = {
        key: [{"name": each["name"], "resources": each.get("resources") or {}} for each in listed]
        for key in ("initContainers", "containers")
        if (listed := pod["spec"].get(key))
    }
    summary["generation"] = resize.generation
    if resize.error:
        summary["error"] = resize.error
    return f"Pod resize {stage}: {orjson.dumps(summary).decode()}"


def _is_shown(pod: Object, resize: Resize) -> bool:
    return any(
        each["type"] == RESIZING and each.get("observedGeneration") == resize.generation
        for each in (pod.get("status") or {}).get("conditions") or ()
    )
