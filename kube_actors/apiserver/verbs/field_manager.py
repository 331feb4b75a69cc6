"""Support for ``managedFields``: who makes a write, and conversion between API versions.

Conversion is needed because other field managers may have written the object at other versions.
"""

from collections.abc import Callable
from functools import lru_cache, partial

import orjson

from kube_actors.api import Kind, Object
from kube_actors.api.apply import Convert, Writer
from kube_actors.apiserver.call import Call
from kube_actors.apiserver.objects import to_served, to_stored

MANAGER_BYTES_MAX = 128


def writer(call: Call) -> Writer:
    """Return the request's field manager: ``?fieldManager=``, or else the User-Agent's program."""
    request = call.request
    manager = request.query.get("fieldManager") or program(request.user_agent)
    # Writes to a subresource get their own managedFields entry, even for the same manager.
    return Writer(
        manager=manager,
        subresource=call.target.subresource,
        time=call.server.clock.timestamp(),
    )


@lru_cache(maxsize=256)
def program(user_agent: str) -> str:
    """Return the printable characters of a User-Agent before its first slash, at most 128 bytes."""
    name = "".join(filter(str.isprintable, user_agent.partition("/")[0]))
    return name.encode()[:MANAGER_BYTES_MAX].decode("utf-8", "ignore")


class _Unknown(Exception):
    """Raised when a conversion needs a webhook call."""

    def __init__(self, obj: Object, api_version: str) -> None:
        super().__init__(api_version)
        self.obj, self.api_version = obj, api_version


async def run_with_conversion[T](
    call: Call, work: Callable[[Convert], T], stored: bytes = b""
) -> T:
    """Call the pure function ``work``, passing it a converter between the kind's API versions.

    The converter cannot wait. If it needs a conversion webhook, ``work`` is aborted, the webhook is
    called, and ``work`` is rerun. Its exceptions propagate; a webhook failure raises
    ``StatusError`` 500.
    """
    known: dict[bytes, Object] = {}

    def convert(obj: Object, api_version: str) -> tuple[Kind, Object] | None:
        kinds, storage = call.server.kinds, call.storage
        wanted = kinds.by_kind(api_version, storage.kind)
        if call.conversion is None:
            # A built-in kind's storage version need not be served.
            wanted = storage if api_version == storage.api_version else wanted
            is_stored = obj["apiVersion"] == storage.api_version
            given = storage if is_stored else kinds.by_kind(obj["apiVersion"], storage.kind)
            if given is None or wanted is None or kinds.storage(wanted) != storage:
                return None
            return wanted, to_served(wanted, storage, to_stored(given, storage, obj))
        if wanted is None:
            return None
        if not call.conversion.waits:
            return wanted, {**obj, "apiVersion": api_version}
        found = known.get(_key(obj, api_version))
        if found is None:
            raise _Unknown(obj, api_version)
        return wanted, found

    while True:
        try:
            return await call.aside(partial(work, convert), stored)
        except _Unknown as missing:
            assert call.conversion is not None
            found = await call.conversion.converted(missing.obj, missing.api_version)
            known[_key(missing.obj, missing.api_version)] = found


def _key(obj: Object, api_version: str) -> bytes:
    return orjson.dumps((api_version, obj))
