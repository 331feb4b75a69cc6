"""Status manager: writes each pod's latest status to the API server, one at a time.

Pending updates of a pod are coalesced. The task runs only while there is work; failures are retried
with backoff, after other pods. The response is kept until the informer catches up.
"""

from collections.abc import Callable

import anyio
import orjson

from kube_actors.actor import ActorError, Tasks
from kube_actors.api import Object, StatusError
from kube_actors.api.manifest import kept_json
from kube_actors.client import Client
from kube_actors.node.pods.entry import PodEntry, Reported

ATTEMPT_S = 10.0
RETRY_S = 0.1
RETRY_S_MAX = 5.0
_NOT_FOUND, _CONFLICT = 404, 409


class StatusWriter:
    """Writes pod statuses to the API server in the background.

    The callback ``written`` gets a pod's UID when the outcome of a write means that the pod has to
    be synced again.
    """

    def __init__(self, client: Client, tasks: Tasks, written: Callable[[str], None]) -> None:
        self._client = client.with_timeouts(attempt_s=ATTEMPT_S)
        self._tasks = tasks
        self._written = written
        self._queue: dict[str, PodEntry] = {}
        self._running = False

    def submit(self, entry: PodEntry, status: bytes, version: int) -> None:
        """Queue ``status``, computed from resourceVersion ``version``, replacing a pending one."""
        entry.pending_status, entry.pending_status_version = status, version
        self._queue[entry.uid] = entry
        if not self._running:
            self._running = True
            self._tasks.start_soon(self._run)

    def withdraw(self, entry: PodEntry) -> None:
        """Cancel the pod's pending status write, because it is redundant or the pod is gone."""
        entry.pending_status = None
        self._queue.pop(entry.uid, None)

    async def _run(self) -> None:
        failures = 0
        while self._queue:
            uid, entry = next(iter(self._queue.items()))
            del self._queue[uid]
            try:
                done = await self._write(entry)
            except ActorError:
                done = False
            failures = 0 if done else failures + 1
            if not done:
                if entry.pending_status is not None:
                    self._queue.setdefault(uid, entry)
                await anyio.sleep(min(RETRY_S * 2 ** min(failures - 1, 10), RETRY_S_MAX))
        self._running = False

    async def _write(self, entry: PodEntry) -> bool:
        """Write the pod's pending status; return False if the write must be retried later."""
        pending_status = entry.pending_status
        if pending_status is None:
            return True
        pod = entry.object()
        if int(pod["metadata"]["resourceVersion"]) != entry.pending_status_version:
            # The pod has changed since: recompute the status rather than overwrite that change.
            entry.pending_status = None
            self._written(entry.uid)
            return True
        # Keep it encoded: a decoded status would occupy memory until the response arrives.
        pod["status"] = orjson.Fragment(pending_status)
        try:
            written = await self._client.update_status(pod)
        except StatusError as error:
            return await self._handle_write_error(entry, pending_status, error)
        self._acknowledged(entry, pending_status, written)
        return True

    async def _handle_write_error(
        self, entry: PodEntry, pending_status: bytes, error: StatusError
    ) -> bool:
        """After a 404 or 409, reread the pod and resync it; return False to retry the write."""
        if error.code not in (_NOT_FOUND, _CONFLICT):
            return False
        # List instead of get: a node may not get a deleted pod, or a new one of the same name.
        selector = f"spec.nodeName={entry.object()['spec']['nodeName']},metadata.name={entry.name}"
        try:
            listed = await self._client.list("pods", entry.namespace, field_selector=selector)
        except StatusError:
            return False
        newest = next(iter(listed["items"]), None)
        if newest is None or newest["metadata"]["uid"] != entry.uid:
            # Wait for the informer's delete event: a resync now would resubmit the same status.
            entry.pending_status = None
            return True
        version = int(newest["metadata"]["resourceVersion"])
        if version == entry.pending_status_version:
            # The responding API server is stale: retry the same status later.
            return False
        entry.reported = Reported(version, kept_json(newest))
        if entry.pending_status is pending_status:
            entry.pending_status = None
        self._written(entry.uid)
        return True

    def _acknowledged(self, entry: PodEntry, pending_status: bytes, written: Object) -> None:
        version = int(written["metadata"]["resourceVersion"])
        entry.reported = Reported(version, kept_json(written))
        entry.acknowledged, entry.acknowledged_version = hash(pending_status), version
        if entry.pending_status is pending_status:
            entry.pending_status = None
            if (
                _keeps_running(written)
                and entry.resize is None
                and entry.restart_by is None
                and entry.record.resource_version <= version
            ):
                return
        self._written(entry.uid)


def _keeps_running(pod: Object) -> bool:
    """Check whether the pod is running and not terminating, so no resync waits for its status."""
    return pod["status"].get("phase") == "Running" and "deletionTimestamp" not in pod["metadata"]
