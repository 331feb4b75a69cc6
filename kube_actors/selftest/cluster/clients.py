"""Clients of a simulated cluster that write, read and watch, and record the responses.

Each uses one apiserver, so that the servers are compared. Rejected requests are not recorded.
"""

from random import Random
from typing import Any

import anyio
import orjson

from kube_actors._base.invariants import Violations
from kube_actors.actor import ActorError, Overloaded, Unreachable
from kube_actors.api import StatusError
from kube_actors.client import ApiRequest, Client
from kube_actors.selftest.cluster.checkers.watching import WatchChecker
from kube_actors.selftest.cluster.history import History, Object
from kube_actors.selftest.harness.network_log import LoggedNetwork

REGISTERS = 3
NAMESPACE = "default"
_DEFINITE_FAILURE_CODES = (409, 404, 422, 429, 503)


class Acknowledged:
    """Checks ``acknowledged-write-kept``: every acknowledged object is in the history."""

    def __init__(self, history: History, violations: Violations) -> None:
        self._history = history
        self._violations = violations
        self._waiting: list[tuple[int, str, str, str]] = []
        self.count = 0
        self.newest_revision = 0

    def note(self, client_name: str, resource: str, answer: Object) -> None:
        """Record the response to a write."""
        meta = answer.get("metadata") or {}
        revision = meta.get("resourceVersion")
        if revision and meta.get("uid"):
            key = f"/registry/{resource}/{meta.get('namespace') or '-'}/{meta['name']}"
            self._waiting.append((int(revision), key, meta["uid"], client_name))
            self.count += 1
            self.newest_revision = max(self.newest_revision, int(revision))

    def settle(self, *, final: bool = False) -> None:
        """Check the responses whose revisions are in the store's history; with ``final``, all."""
        still_waiting = []
        for entry in self._waiting:
            revision, key, uid, client_name = entry
            if revision > self._history.revision:
                if final:
                    self._report_lost_write(
                        client_name, key, revision, f"the store is at {self._history.revision}"
                    )
                still_waiting.append(entry)
                continue
            changes = self._history.changes.get(revision, ())
            stored = next((change for change in changes if change.key == key), None)
            if stored is None:
                changed_keys = ", ".join(change.key for change in changes) or "nothing"
                self._report_lost_write(
                    client_name, key, revision, f"that revision changed {changed_keys}"
                )
            elif stored.object is not None and stored.object["metadata"]["uid"] != uid:
                self._report_lost_write(client_name, key, revision, "it is another object there")
        self._waiting = still_waiting

    def _report_lost_write(self, client_name: str, key: str, revision: int, reason: str) -> None:
        text = f"{client_name} got {key} at revision {revision}: {reason}"
        self._violations.report("acknowledged-write-kept", text, object=client_name)


class Registers:
    """Clients that write, read and swap a few registers; ``events`` is their history."""

    def __init__(self, network: LoggedNetwork, acked: Acknowledged) -> None:
        self._acked = acked
        self.events = network.operations
        self._record_event = network.note_operation
        self._last_value = 0

    def begin(self, name: str) -> None:
        """Record the creation of a register with the value 0."""
        self._record_event(f"maker.{name}", "invoke", "write", 0, name)
        self._record_event(f"maker.{name}", "ok", "write", 0, name)

    async def use(self, client: Client, number: int, draw: Random) -> None:
        """Run one client of the registers until cancelled."""
        last_read: dict[str, Object] = {}
        request_number = 0
        while True:
            await anyio.sleep(draw.uniform(0.05, 0.6))
            request_number += 1
            name = f"register-{draw.randrange(REGISTERS)}"
            process = f"{client.actor.address}.{request_number}"
            choice = draw.random()
            if choice < 0.4:
                last_read[name] = await self._read(client, process, name) or last_read.get(name, {})
            elif choice < 0.7 or not last_read.get(name):
                await self._write(client, process, name, None)
            else:
                await self._write(client, process, name, last_read.pop(name))

    async def _read(self, client: Client, process: str, name: str) -> Object | None:
        """Read a register and record the operation; return its ConfigMap, or None on failure."""
        self._record_event(process, "invoke", "read", None, name)
        path = f"/api/v1/namespaces/{NAMESPACE}/configmaps/{name}"
        try:
            response = await client.raw(ApiRequest("GET", path))
        except ActorError:
            response = None
        # A read that is marked as possibly stale guarantees nothing: the cluster is read-only.
        if response is None or response.status != 200 or response.warnings:
            self._record_event(process, "fail", "read", None, name)
            return None
        configmap: Object = orjson.loads(response.body)
        self._record_event(process, "ok", "read", int(configmap["data"]["value"]), name)
        return configmap

    async def _write(self, client: Client, process: str, name: str, old: Object | None) -> None:
        """Write unconditionally, or compare-and-swap against ``old``."""
        self._last_value += 1
        new_value = self._last_value
        configmap = register(name, new_value)
        function: str = "write"
        value: Any = new_value
        if old is not None:
            configmap["metadata"]["resourceVersion"] = old["metadata"]["resourceVersion"]
            function = "cas"
            value = (int(old["data"]["value"]), new_value)
        self._record_event(process, "invoke", function, value, name)
        outcome = "ok"
        try:
            response = await client.update(configmap)
            self._acked.note(process, "core/configmaps", response)
        except StatusError as error:
            outcome = "fail" if error.code in _DEFINITE_FAILURE_CODES else "info"
        except Unreachable, Overloaded:
            outcome = "fail"
        except ActorError:
            outcome = "info"
        self._record_event(process, outcome, function, value, name)


def register(name: str, value: int) -> Object:
    """Return the ConfigMap of a register."""
    return core_object("ConfigMap", name, data={"value": str(value)})


def core_object(kind: str, name: str, namespace: str = NAMESPACE, **fields: Any) -> Object:
    """Return an object of the core API group."""
    metadata = {"name": name, "namespace": namespace}
    return {"apiVersion": "v1", "kind": kind, "metadata": metadata, **fields}


async def watch_forever(kind: str, checker: WatchChecker, client: Client, *_: object) -> None:
    """List and watch one resource until cancelled, going on where the last watch ended."""
    revision = ""
    while True:
        try:
            if not revision:
                listing = await client.list(kind)
                revision = listing["metadata"]["resourceVersion"]
                checker.listed(int(revision))
            async with client.watch(kind, resource_version=revision, bookmarks=True) as events:
                async for event in events:
                    revision = str(_record_watch_event(event.type, bytes(event.object), checker))
        except StatusError as error:
            if error.code == 410:
                revision = ""
            await anyio.sleep(0.2)
        except ActorError:
            await anyio.sleep(0.2)


def _record_watch_event(type: str, data: bytes, checker: WatchChecker) -> int:
    meta = orjson.loads(data)["metadata"]
    revision = int(meta["resourceVersion"])
    key = f"/registry/{checker.resource}/{meta.get('namespace') or '-'}/{meta.get('name')}"
    checker.on_event(revision, "" if type == "BOOKMARK" else key)
    return revision
