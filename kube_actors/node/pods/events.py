"""The events a kubelet records, about its pods and about its node.

Normal events can be left out (``KubeletConfig.record_normal_events``): in a large simulated cluster
Pulled, Created and Started would be most of what is written. Warnings are always recorded.
"""

from collections.abc import Mapping

from kube_actors.actor import Tasks
from kube_actors.api import Object, container_statuses
from kube_actors.client import Client, EventRecorder
from kube_actors.node.pods.entry import PodEntry

_NO_PULL_EVENT_REASONS = {
    "ErrImageNeverPull": "ErrImageNeverPull",
    "InvalidImageName": "InspectFailed",
}
"""The event reason for each waiting reason that means an image pull is not attempted."""


class Events:
    """A kubelet's event recorder, started lazily with the first event."""

    def __init__(self, client: Client, node: str, tasks: Tasks, *, normal: bool) -> None:
        self._client = client
        self._node = node
        self._tasks = tasks
        self._normal = normal
        self._recorder: EventRecorder | None = None

    def record(
        self, entry: PodEntry, kind: str, reason: str, message: str, container: str = ""
    ) -> None:
        """Record an event about a pod or one of its containers; ``kind`` is Normal or Warning."""
        if kind == "Warning" or self._normal:
            self.record_for_object(entry.reference(container), kind, reason, message)

    def record_status_changes(self, entry: PodEntry, pod: Object, status: Object) -> None:
        """Record the Events that a pod's new ``status`` calls for, compared with its current one.

        These are for a container's new waiting reason, such as CrashLoopBackOff, and for an
        exceeded ``activeDeadlineSeconds``.
        """
        if status.get("reason") == "DeadlineExceeded" != (pod.get("status") or {}).get("reason"):
            self.record(entry, "Normal", "DeadlineExceeded", status["message"])
        old = container_statuses(pod)
        for name, reported in container_statuses({"status": status}).items():
            waiting, image = _waiting(reported), reported["image"]
            reason = waiting.get("reason")
            if reason == _waiting(old.get(name) or {}).get("reason"):
                continue
            if reason == "CrashLoopBackOff":
                who = f"{entry.name}_{entry.namespace}({entry.uid})"
                self.record(
                    entry,
                    "Warning",
                    "BackOff",
                    f"Back-off restarting failed container {name} in pod {who}",
                    name,
                )
            elif reason == "ImagePullBackOff":
                self.record(entry, "Normal", "BackOff", f'Back-off pulling image "{image}"', name)
            elif reason == "ErrImagePull":
                text = f'Failed to pull image "{image}": {waiting.get("message", "")}'
                self.record(entry, "Warning", "Failed", text, name)
            elif reason in _NO_PULL_EVENT_REASONS:
                self.record(
                    entry,
                    "Warning",
                    _NO_PULL_EVENT_REASONS[reason],
                    waiting.get("message", ""),
                    name,
                )
            if reason in ("ImagePullBackOff", "ErrImagePull", *_NO_PULL_EVENT_REASONS):
                self.record(entry, "Warning", "Failed", f"Error: {reason}", name)

    def record_for_object(
        self, involved_object: Mapping[str, str], kind: str, reason: str, message: str
    ) -> None:
        """Record an event about any object (an ``involvedObject``); ``kind``: Normal or Warning."""
        if kind != "Warning" and not self._normal:
            return
        if self._recorder is None:
            clock = self._client.actor.clock
            self._recorder = EventRecorder(self._client, "kubelet", clock, host=self._node)
            self._tasks.start_soon(self._recorder.run)
        self._recorder.record(involved_object, kind, reason, message)


def _waiting(reported: Object) -> Object:
    return (reported.get("state") or {}).get("waiting") or {}
