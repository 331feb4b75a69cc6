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
    """Pod status writer; calls ``written`` with a pod's UID when a response may change its plan."""

    def __init__(self, client: Client, tasks: Tasks, written: Callable[[str], None]) -> None:
        self._client = client.with_timeouts(attempt_s=ATTEMPT_S)
        self._tasks = tasks
        self._written = written
        self._queue: dict[str, PodEntry] = {}
        self._running = False

    def submit(self, entry: PodEntry, status: bytes, version: int) -> None:
        """Have ``status``, decided on ``version`` of the pod, written; the newest wins."""
        entry.wanted, entry.wanted_on = status, version
        self._queue[entry.uid] = entry
        if not self._running:
            self._running = True
            self._tasks.start_soon(self._run)

    def withdraw(self, entry: PodEntry) -> None:
        """The API has this status already, or the pod is gone."""
        entry.wanted = None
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
                if entry.wanted is not None:
                    self._queue.setdefault(uid, entry)
                await anyio.sleep(min(RETRY_S * 2 ** min(failures - 1, 10), RETRY_S_MAX))
        self._running = False

    async def _write(self, entry: PodEntry) -> bool:
        """Return False to try again later."""
        wanted = entry.wanted
        if wanted is None:
            return True
        pod = entry.object()
        if int(pod["metadata"]["resourceVersion"]) != entry.wanted_on:
            # Somebody else wrote meanwhile: what they said must not be overwritten.
            entry.wanted = None
            self._written(entry.uid)
            return True
        # Not as a tree, which would be held for as long as the answer takes.
        pod["status"] = orjson.Fragment(wanted)
        try:
            written = await self._client.update_status(pod)
        except StatusError as error:
            return await self._refused(entry, wanted, error)
        self._acknowledged(entry, wanted, written)
        return True

    async def _refused(self, entry: PodEntry, wanted: bytes, error: StatusError) -> bool:
        """The pod is gone, or the view is behind: look, and decide again on what is there."""
        if error.code not in (_NOT_FOUND, _CONFLICT):
            return False
        # No get: a node may not ask for a pod that has gone meanwhile, nor for its namesake.
        selector = f"spec.nodeName={entry.object()['spec']['nodeName']},metadata.name={entry.name}"
        try:
            listed = await self._client.list("pods", entry.namespace, field_selector=selector)
        except StatusError:
            return False
        newest = next(iter(listed["items"]), None)
        if newest is None or newest["metadata"]["uid"] != entry.uid:
            # The view will tell. To decide before would bring the same status back at once.
            entry.wanted = None
            return True
        version = int(newest["metadata"]["resourceVersion"])
        if version == entry.wanted_on:
            # Whoever answered is behind: no reason to decide otherwise, only to wait.
            return False
        entry.reported = Reported(version, kept_json(newest))
        if entry.wanted is wanted:
            entry.wanted = None
        self._written(entry.uid)
        return True

    def _acknowledged(self, entry: PodEntry, wanted: bytes, written: Object) -> None:
        version = int(written["metadata"]["resourceVersion"])
        entry.reported = Reported(version, kept_json(written))
        entry.acknowledged, entry.acknowledged_on = hash(wanted), version
        if entry.wanted is wanted:
            entry.wanted = None
            if (
                _runs_on(written)
                and entry.resize is None
                and entry.record.resource_version <= version
            ):
                return
        self._written(entry.uid)


def _runs_on(pod: Object) -> bool:
    """Apart from a resize, only the end of a pod waits for a status to be written."""
    return pod["status"].get("phase") == "Running" and "deletionTimestamp" not in pod["metadata"]
