"""``/version``, ``/health``, ``/livez``, ``/readyz`` and ``/metrics`` of one store member.

They need no token and never fall back to another member, whose answer would hide this one's state.
"""

from collections.abc import Awaitable, Callable, Mapping
from functools import partial
from typing import Any

import orjson

from kube_actors.actor import Actor, ActorError, Address, ReadMetrics
from kube_actors.etcd.failures import to_grpc
from kube_actors.etcd.gateway.transports import JSON, TEXT
from kube_actors.etcd.services.maintenance import VERSION
from kube_actors.store.messages import AlarmKind, GetStatus, MemberStatus, Range

TIMEOUT_S = 5.0

Query = Mapping[str, list[str]]
Response = tuple[int, bytes, bytes]
"""Status, body and content type."""
Check = Callable[[], Awaitable[str]]
"""A health check: returns the reason for failure, or "" if it passes. May raise ActorError."""


class Probes:
    """The HTTP probes of one member; ``routes`` maps each path to its handler."""

    def __init__(self, actor: Actor, member: Address) -> None:
        self._actor = actor
        self._member = member
        live: dict[str, Check] = {"serializable_read": partial(self._read, serializable=True)}
        ready: dict[str, Check] = {
            "data_corruption": self._corruption,
            **live,
            "linearizable_read": partial(self._read, serializable=False),
            "non_learner": self._learner,
        }
        self.routes: dict[str, Callable[[Query], Awaitable[Response]]] = {
            "/version": _version,
            "/health": self._health,
            "/metrics": self._metrics,
        }
        for path, checks in (("/livez", live), ("/readyz", ready)):
            self.routes[path] = partial(_run_checks, checks)
            for name, check in checks.items():
                self.routes[f"{path}/{name}"] = partial(_run_checks, {name: check})

    async def _health(self, query: Query) -> Response:
        serializable = query.get("serializable") == ["true"]
        try:
            status = await self._ask(GetStatus())
            reason = _unhealthy(status, query.get("exclude", []), serializable=serializable)
            reason = reason or await self._read(serializable=serializable)
        except ActorError as error:
            reason = f"RANGE ERROR:{_described(error)}"
        body = orjson.dumps({"health": "false" if reason else "true", "reason": reason})
        return (503, body + b"\n", TEXT) if reason else (200, body, TEXT)

    async def _metrics(self, query: Query) -> Response:
        try:
            metrics = await self._ask(ReadMetrics())
        except ActorError as error:
            return 503, f"{_described(error)}\n".encode(), TEXT
        return 200, bytes(metrics.text), b"text/plain; version=0.0.4; charset=utf-8"

    async def _read(self, *, serializable: bool) -> str:
        await self._ask(Range(b"health", keys_only=True, serializable=serializable))
        return ""

    async def _corruption(self) -> str:
        alarms = (await self._ask(GetStatus())).alarms
        corrupt = any(alarm.kind is AlarmKind.CORRUPT for alarm in alarms)
        return "alarm activated: CORRUPT" if corrupt else ""

    async def _learner(self) -> str:
        return "not supported for learner" if (await self._ask(GetStatus())).learner else ""

    async def _ask(self, request: Any) -> Any:
        return await self._actor.call(self._member, request, timeout_s=TIMEOUT_S)


async def _version(query: Query) -> Response:
    cluster = f"{VERSION.rpartition('.')[0]}.0"
    return 200, orjson.dumps({"etcdserver": VERSION, "etcdcluster": cluster}), JSON


def _unhealthy(status: MemberStatus, excluded: list[str], *, serializable: bool) -> str:
    for alarm in status.alarms:
        if alarm.kind.name not in excluded:
            return f"ALARM {alarm.kind.name}"
    return "RAFT NO LEADER" if status.read_only and not serializable else ""


async def _run_checks(checks: Mapping[str, Check], query: Query) -> Response:
    report, failed = "", False
    for name, check in checks.items():
        if name in query.get("exclude", []):
            continue
        try:
            reason = await check()
        except ActorError as error:
            reason = _described(error)
        report += f"[-]{name} failed: {reason}\n" if reason else f"[+]{name} ok\n"
        failed = failed or bool(reason)
    if failed:
        return 503, f"{report}\n".encode(), TEXT
    return 200, f"{report if 'verbose' in query else ''}ok\n".encode(), TEXT


def _described(error: ActorError) -> str:
    status = to_grpc(error)
    return status.text if status else str(error)
