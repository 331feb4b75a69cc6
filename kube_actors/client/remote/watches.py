"""Watches over HTTP, with a LIST in place of initial events where the server has no WatchList.

As in client-go's reflector, the streaming list is tried first, and any failure of it but a 410 or
a 429 falls back to LIST and WATCH. The caller gets the same events either way.
"""

from contextlib import suppress

import httpx
import orjson

from kube_actors.actor import Blob, Delivery
from kube_actors.api import Object, errors
from kube_actors.client.messages import STORED, ApiRefused, ApiRequest, WatchBatch, WatchEvent
from kube_actors.client.pager import PAGE_SIZE, list_pages, with_item_types
from kube_actors.client.remote.transport import Transport, closing
from kube_actors.client.transport import status_of
from kube_actors.client.watch import INITIAL_EVENTS_END

_NO_FALLBACK = (401, 410, 429)
_START = ("sendInitialEvents", "resourceVersion", "resourceVersionMatch")
_SELECTORS = ("labelSelector", "fieldSelector")
_BATCH_EVENTS = 100


async def relay_watch(transport: Transport, delivery: Delivery) -> None:
    """Run a watch on the remote API server, and stream its events to the requesting actor.

    ``delivery`` is that actor's request. Raises the same errors as ``Transport.open``.
    """
    request: ApiRequest = delivery.message
    wants_objects = request.accept in (STORED, "application/json")
    if wants_objects and ("sendInitialEvents", "true") in request.query:
        try:
            await _relay(transport, request, delivery, raise_first_error=True)
            return
        except ApiRefused as refused:
            if refused.status in _NO_FALLBACK:
                raise
        version = await _send_listed(transport, request, delivery)
        kept = (each for each in request.query if each[0] not in _START)
        query = (*kept, ("resourceVersion", version))
        request = ApiRequest("GET", request.path, query, user_agent=request.user_agent)
    await _relay(transport, request, delivery, raise_first_error=False)


async def _relay(
    transport: Transport, request: ApiRequest, delivery: Delivery, *, raise_first_error: bool
) -> None:
    async with transport.open(request, delivery) as response:
        writer, rest = delivery.open(), b""
        # A watch whose connection breaks has ended, as any may.
        with suppress(httpx.RequestError):
            async with closing(response.aiter_bytes()) as pieces:
                async for piece in pieces:
                    *lines, rest = (rest + piece).split(b"\n")
                    if not (events := tuple(map(_decode, filter(bytes.strip, lines)))):
                        continue
                    # A server whose etcd is too old for WatchList says so after a 200.
                    if raise_first_error and events[0].type == "ERROR":
                        code = errors.from_status(orjson.loads(events[0].object)).code
                        raise ApiRefused(code, events[0].object)
                    raise_first_error = False
                    await writer.send(WatchBatch(events))


async def _send_listed(transport: Transport, request: ApiRequest, delivery: Delivery) -> str:
    """Send the current objects and the bookmark that ends them; return the list's version."""
    selectors = tuple(each for each in request.query if each[0] in _SELECTORS)

    async def page(limit: int, token: str) -> Object:
        paging = (each for each in (("limit", str(limit or "")), ("continue", token)) if each[1])
        try:
            query = (*selectors, *paging)
            listing = ApiRequest("GET", request.path, query, user_agent=request.user_agent)
            async with transport.open(listing, delivery) as response:
                return with_item_types(orjson.loads(await response.aread()))
        except ApiRefused as refused:
            raise status_of(refused) from None
        except AttributeError, TypeError, ValueError:
            raise errors.generic(500, "the response is not a list of objects") from None

    listed = await list_pages(page, PAGE_SIZE)
    version = str((listed.get("metadata") or {}).get("resourceVersion") or "")
    writer, items = delivery.open(), listed["items"]
    for start in range(0, len(items), _BATCH_EVENTS):
        batch = items[start : start + _BATCH_EVENTS]
        await writer.send(WatchBatch(tuple(_event("ADDED", each) for each in batch)))
    end = {
        "apiVersion": listed.get("apiVersion"),
        "kind": str(listed.get("kind")).removesuffix("List"),
        "metadata": {"resourceVersion": version, "annotations": {INITIAL_EVENTS_END: "true"}},
    }
    await writer.send(WatchBatch((_event("BOOKMARK", end),)))
    return version


def _decode(line: bytes) -> WatchEvent:
    try:
        event = orjson.loads(line)
        return _event(str(event["type"]), event["object"])
    except AttributeError, LookupError, TypeError, ValueError:
        return _event("ERROR", errors.generic(500, "unable to decode a watch event").status())


def _event(type_: str, obj: Object) -> WatchEvent:
    version = str((obj.get("metadata") or {}).get("resourceVersion"))
    is_number = version.isdecimal() and len(version) < 20
    return WatchEvent(type_, Blob(orjson.dumps(obj)), int(version) if is_number else 0)
