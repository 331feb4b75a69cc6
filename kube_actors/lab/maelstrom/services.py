"""Maelstrom's built-in services, which nodes use as building blocks. Pure.

Semantics: https://github.com/jepsen-io/maelstrom/blob/main/doc/services.md
"""

import json
from bisect import bisect_right
from collections.abc import Callable, Mapping
from itertools import count
from random import Random
from typing import Any, Final

from kube_actors.lab.maelstrom.messages import (
    MALFORMED,
    NO_SUCH_KEY,
    NOT_SUPPORTED,
    PRECONDITION_FAILED,
    error_body,
)

Service = Callable[[str, Mapping[str, Any]], dict[str, Any]]
"""Takes the name of a node and the body of its request, and returns the body of the reply."""

_FIELDS: Final = {"read": ("key",), "write": ("key", "value"), "cas": ("key", "from", "to")}
_STALE_VERSIONS_MAX: Final = 32
_REPLICAS: Final = 2
_GOSSIP_PROBABILITY: Final = 0.5


def new_services(random: Random) -> dict[str, Service]:
    """Create Maelstrom's built-in services, such as ``lin-kv``, for one run, by their node IDs."""
    timestamps = count()

    def oracle(client: str, body: Mapping[str, Any]) -> dict[str, Any]:
        if body.get("type") != "ts":
            return error_body(NOT_SUPPORTED, f"lin-tso takes only ts, not {body.get('type')!r}")
        return {"type": "ts_ok", "ts": next(timestamps)}

    return {
        "lin-kv": _Store(),
        "seq-kv": _SequentialStore(random),
        "lww-kv": _EventualStore(random),
        "lin-tso": oracle,
    }


def _text(value: object) -> str:
    """Encode a key or a value, so that any JSON can be compared and hashed."""
    return json.dumps(value, sort_keys=True)


def _execute(value: str | None, body: Mapping[str, Any]) -> tuple[str | None, dict[str, Any]]:
    """Return a key's value after a request, and the reply. None stands for an absent key."""
    kind = body["type"]
    if kind == "write":
        return _text(body["value"]), {"type": "write_ok"}
    if value is None and not (kind == "cas" and body.get("create_if_not_exists")):
        return None, error_body(NO_SUCH_KEY, "the key does not exist")
    if value is not None and kind == "read":
        return value, {"type": "read_ok", "value": json.loads(value)}
    if value not in (None, _text(body["from"])):
        return value, error_body(PRECONDITION_FAILED, "the key has another value")
    return _text(body["to"]), {"type": "cas_ok"}


class _Store:
    """A linearizable key-value store."""

    def __init__(self) -> None:
        self._values: dict[str, str | None] = {}

    def __call__(self, client: str, body: Mapping[str, Any]) -> dict[str, Any]:
        if (fields := _FIELDS.get(str(body.get("type")))) is None:
            return error_body(
                NOT_SUPPORTED,
                f"a key-value service takes read, write and cas, not {body.get('type')!r}",
            )
        if "key" not in body:
            return error_body(MALFORMED, f"{body['type']} needs {', '.join(fields)}")
        # Some client libraries leave out a field whose value is null.
        return self._serve(client, _text(body["key"]), {**dict.fromkeys(fields), **body})

    def _serve(self, client: str, key: str, body: Mapping[str, Any]) -> dict[str, Any]:
        self._values[key], reply = _execute(self._values.get(key), body)
        return reply


class _SequentialStore(_Store):
    """A sequentially consistent store.

    A read-only request may see a stale version, but none older than the last version that the
    requesting node saw.
    """

    def __init__(self, random: Random) -> None:
        self._random = random
        self._latest = 0
        self._versions: dict[str, list[tuple[int, str | None]]] = {}
        self._seen: dict[str, int] = {}

    def _serve(self, client: str, key: str, body: Mapping[str, Any]) -> dict[str, Any]:
        """Execute a request on a random recent version, no older than the client last saw.

        If the request would change the value, execute it on the latest version instead.
        """
        oldest = max(self._seen.get(client, 0), self._latest - _STALE_VERSIONS_MAX)
        version = self._seen[client] = self._random.randint(oldest, self._latest)
        versions = self._versions.setdefault(key, [(0, None)])
        _, past = versions[bisect_right(versions, version, key=lambda pair: pair[0]) - 1]
        value, reply = _execute(past, body)
        if value != past:
            value, reply = _execute(versions[-1][1], body)
            self._latest += 1
            self._seen[client] = self._latest
            versions[:] = [*versions[-_STALE_VERSIONS_MAX:], (self._latest, value)]
        return reply


class _EventualStore(_Store):
    """Serves each request at a random replica. When replicas gossip, the last write wins."""

    def __init__(self, random: Random) -> None:
        self._random = random
        self._clock = 0
        self._replicas: dict[str, list[tuple[float, str | None]]] = {}

    def _serve(self, client: str, key: str, body: Mapping[str, Any]) -> dict[str, Any]:
        """Execute a request on a random replica; the key's replicas sometimes synchronize first."""
        replicas = self._replicas.setdefault(key, [(0, None)] * _REPLICAS)
        if self._random.random() < _GOSSIP_PROBABILITY:
            replicas[:] = [max(replicas, key=lambda pair: pair[0])] * _REPLICAS
        chosen = self._random.randrange(_REPLICAS)
        value, reply = _execute(replicas[chosen][1], body)
        if reply["type"] in ("write_ok", "cas_ok"):
            self._clock += 1
            replicas[chosen] = self._clock + chosen * 2.5, value  # The replicas' clocks differ.
        return reply
