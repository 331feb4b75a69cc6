"""Dashboard data: a summary row per object at any retained revision, and an object's history.

Reads use one member's local state, so they also work without a quorum.
"""

from contextlib import suppress
from typing import Any

import anyio
import orjson

from kube_actors._base.frozen import frozen
from kube_actors.api import Object
from kube_actors.apiserver.objects import decode_value, prefix_end, resource_prefix
from kube_actors.client import pod_unready_reason
from kube_actors.client.admin_api import REQUESTS
from kube_actors.store import Store
from kube_actors.store.messages import Compacted, KeyValue, Range, Watch

_SHOWN = (
    *(resource_prefix("apps", each) for each in ("daemonsets", "deployments", "statefulsets")),
    *(resource_prefix("", each) for each in ("events", "nodes", "pods")),
)
_AT_ONCE, _VERSIONS_MAX = 500, 30
_WAIT_S = 2.0


@frozen
class _RowsRequest:
    since: int = 0
    revision: int = 0
    after: str = ""


@frozen
class _HistoryRequest:
    key: str
    revision: int = 0


async def rows(store: Store, body: object) -> dict[str, Any]:
    """Return the dashboard's summary rows, one per workload, pod, node or event.

    ``body`` is the request body. If it has a ``since`` revision, only later changes are returned;
    otherwise a page of all rows at its ``revision`` (0: now). The response has ``rows`` by key
    (null if deleted), their ``revision``, and ``after``, the cursor of the next page. Raises
    ValueError for a compacted revision, and ActorError.
    """
    request = REQUESTS.read(_RowsRequest, body)
    now = (await store.range(Range(b"/", serializable=True))).revision
    try:
        if request.since > 0:
            return await _changes(store, request.since, now)
        return await _page(
            store, request.revision if 0 < request.revision < now else now, request.after
        )
    except Compacted as error:
        raise ValueError(f"nothing before revision {error.compact_revision} is kept") from None


async def _page(store: Store, revision: int, after: str) -> dict[str, Any]:
    found: list[KeyValue] = []
    for prefix in _SHOWN:
        begin, end = max(prefix, after.encode() + b"\0"), prefix_end(prefix)
        if begin < end and (room := _AT_ONCE - len(found)):
            found += (await store.range(Range(begin, end, revision, room, serializable=True))).kvs
    after = found[-1].key.decode() if len(found) == _AT_ONCE else ""
    return {
        "rows": {kv.key.decode(): _row(kv) for kv in found},
        "revision": revision,
        "after": after,
    }


async def _changes(store: Store, since: int, now: int) -> dict[str, Any]:
    last: dict[bytes, KeyValue] = {}
    if since < now:
        with anyio.move_on_after(_WAIT_S):
            # Of all keys: then every revision has an event, and the end is seen.
            async with store.watch(Watch(b"\0", b"\0", since + 1)) as batches:
                async for batch in batches:
                    for event in batch.events:
                        since, last[event.kv.key] = event.kv.mod_revision, event.kv
                    if since >= now or len(last) >= _AT_ONCE:
                        break
    changed = {key.decode(): _row(kv) for key, kv in last.items() if key.startswith(_SHOWN)}
    return {"rows": changed, "revision": since, "after": ""}


def _row(kv: KeyValue) -> dict[str, Any] | None:
    if not kv.value:
        return None
    obj = orjson.loads(kv.value)
    meta, spec, status = obj["metadata"], obj.get("spec") or {}, obj.get("status") or {}
    name = "/".join(filter(None, (meta.get("namespace"), meta["name"])))
    match obj["kind"]:
        case "Pod":
            why = pod_unready_reason(obj)
            state = "Terminating" if "deletionTimestamp" in meta else status.get("phase", "")
            summary = {
                "state": state,
                "well": not why,
                "why": why,
                "node": spec.get("nodeName", ""),
            }
        case "Node":
            ready: Object = next(
                (c for c in status.get("conditions", ()) if c["type"] == "Ready"), {}
            )
            well = ready.get("status") == "True"
            why = "" if well else ready.get("message", "")
            summary = {"state": "Ready" if well else "NotReady", "well": well, "why": why}
        case "Event":
            about = obj.get("involvedObject") or {}
            name = "/".join(filter(None, (about.get("namespace"), about.get("name"))))
            well = obj.get("type") != "Warning"
            summary = {"state": obj.get("reason", ""), "well": well, "why": obj.get("message", "")}
        case _:
            wanted = spec.get("replicas", status.get("desiredNumberScheduled", 0))
            there = status.get("readyReplicas", status.get("numberReady", 0))
            summary = {"state": f"{there}/{wanted} ready", "well": there == wanted, "why": ""}
    return {"kind": obj["kind"], "name": name, "revision": kv.mod_revision, **summary}


async def history(store: Store, body: object) -> dict[str, Any]:
    """Return the recent versions of one object shown in the dashboard, newest first.

    ``body`` is the request body, with the object's store key and the newest revision to include.
    Raises ValueError for kinds that the dashboard does not show, such as Secrets, and ActorError.
    """
    request = REQUESTS.read(_HistoryRequest, body)
    key, revision = request.key.encode(), request.revision
    if not key.startswith(_SHOWN) or not 0 <= revision < 1 << 63:
        raise ValueError(f"there is no row {request.key!r} at revision {revision}")
    versions = []
    with suppress(Compacted):
        for _ in range(_VERSIONS_MAX):
            found = (await store.range(Range(key, revision=revision, serializable=True))).kvs
            if not found:
                break
            versions.append(decode_value(found[0].value, found[0].mod_revision))
            versions[-1]["metadata"].pop("managedFields", None)
            revision = found[0].mod_revision - 1
    return {"versions": versions}
