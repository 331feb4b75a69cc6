"""Wait for an object to meet a condition, using a watch instead of polling."""

import re
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import wraps
from typing import Any, TypeVar

import anyio

from kube_actors.actor import ActorEnded, ActorError
from kube_actors.api import Kind, Object, StatusError
from kube_actors.api.resource_classes import from_object, resource_name
from kube_actors.client.backoff import Backoff
from kube_actors.client.conditions import (
    Condition,
    parse_condition,
    pod_selector_of,
    pod_unready_reason,
    summary,
)
from kube_actors.client.pager import PAGE_SIZE
from kube_actors.client.targets import ObjectTarget, find_target, split_target
from kube_actors.client.verbs import Verbs
from kube_actors.client.warning_events import fetch_warnings
from kube_actors.client.watch import INITIAL_EVENTS_END
from kube_actors.serialization import Duration, checked, seconds_of

Written = str | Callable[[Object], object]
"""A condition as users write it."""
T = TypeVar("T")
Conditions = str | Callable[[T], object] | Sequence[str | Callable[[T], object]]
"""One or more conditions on the instances of a class."""

REASONS_S = 2.0
"""Extra time after a timeout to fetch each explanation for the error message."""

REASONS_MAX = 3
_NAME = re.compile("[a-z0-9*-]+")


class _Waiting:
    """The state of one ``wait_for`` call; it keeps the last object seen for the timeout message."""

    def __init__(self, client: Verbs, target: ObjectTarget, unmet: list[Condition]) -> None:
        self._client, self.target, self._unmet = client, target, unmet
        self.last: Object | None = None
        """Of several objects, the first that does not meet the condition."""
        self.trouble = ""
        self.has_looked = False

    async def run(self) -> Object | None:
        backoff = Backoff(self._client.actor.random, max_s=1.0)
        while True:
            try:
                if await self._watch_once():
                    return self.last
            except ActorEnded:
                raise
            except (StatusError, ActorError) as error:
                if isinstance(error, StatusError) and error.code in {400, 401, 403, 404}:
                    raise
                self.trouble = str(error)
            await anyio.sleep(backoff.next_s())

    async def check_once(self) -> bool:
        target = self.target
        if not target.is_one:
            found = await self._client.list_all(target.kind, target.scope)
            return self._observe(list(filter(target.matches, found["items"])))
        try:
            return self._observe([await self._client.get(target.kind, target.name, target.scope)])
        except StatusError as error:
            if error.code != 404:
                raise
            return self._observe([])

    def _observe(self, objects: Sequence[Object]) -> bool:
        """Strike off the conditions that all objects meet, in order; True if none is left."""
        # An object that was replaced between two watches has been deleted, unseen.
        is_replaced = objects and self.last and _uid(objects[0]) != _uid(self.last)
        if is_replaced and self.target.is_one and self._observe([]):
            return True
        self.trouble, self.last, self.has_looked = "", next(iter(objects), None), True
        candidates: Sequence[Object | None] = objects or (None,)
        while self._unmet:
            for obj in candidates:
                if not self._unmet[0].holds(obj):
                    self.last = obj
                    return False
            del self._unmet[0]
        return True

    async def _watch_once(self) -> bool:
        target = self.target
        name = "metadata.name=" + re.sub(r"[\\,=]", r"\\\g<0>", target.name)
        watch = self._client.watch(
            target.kind,
            target.scope,
            field_selector=name if target.is_one else "",
            label_selector=target.labels,
            initial_events=True,
        )
        there: dict[tuple[str, str], Object] = {}
        known = False
        async with watch as events:
            async for event in events:
                obj = event.decode()
                metadata = obj.get("metadata", {})
                key = metadata.get("namespace", ""), metadata.get("name", "")
                if event.type == "BOOKMARK":
                    if INITIAL_EVENTS_END not in (metadata.get("annotations") or {}):
                        continue
                    known = True
                elif event.type == "DELETED":
                    there.pop(key, None)
                elif target.matches(obj):
                    there[key] = obj
                if known and self._observe(list(there.values())):
                    return True
        return False


def _uid(obj: Object) -> str | None:
    uid: str | None = obj["metadata"].get("uid")
    return uid


async def _pods_troubles(client: Verbs, waiting: _Waiting, diagnosis: str) -> str:
    """Describe the problems of the object's pods that ``diagnosis`` does not mention yet."""
    obj = waiting.last
    pods = [obj] if obj is not None and waiting.target.kind.plural == "pods" else []
    selector = pod_selector_of(obj) if obj is not None else None
    if obj is not None and selector is not None:
        with suppress(StatusError, ActorError), anyio.move_on_after(REASONS_S):
            place = obj["metadata"].get("namespace")
            pods = (await client.list("pods", place, label_selector=selector))["items"]
    troubles: dict[str, str] = {}
    for pod in pods:
        trouble = pod_unready_reason(pod)
        if trouble and trouble not in diagnosis:
            troubles.setdefault(trouble, pod["metadata"]["name"])
    reasons = [f"; pod {name}: {trouble}" for trouble, name in troubles.items()]
    return "".join(reasons[:REASONS_MAX])


async def _diagnosis(client: Verbs, waiting: _Waiting, unmet: Condition) -> str:
    """Describe the state that was last seen, and what the caller may have meant instead."""
    obj, target = waiting.last, waiting.target
    if not waiting.has_looked:
        return f"the API did not answer; {waiting.trouble}".removesuffix("; ")
    diagnosis = summary(obj)
    if obj is not None and not target.is_one:
        diagnosis = f"{obj['metadata']['name']}: {diagnosis}"
    if waiting.trouble:
        return f"{diagnosis}; {waiting.trouble}"
    if obj is None:
        hint = ""
        with suppress(StatusError, ActorError), anyio.move_on_after(REASONS_S):
            hint = target.hint((await client.list(target.kind, limit=PAGE_SIZE))["items"])
    else:
        hint = unmet.hint(obj)
        if unmet.explain:
            diagnosis += f"; {unmet.explain(obj)}"
        diagnosis += await _pods_troubles(client, waiting, diagnosis)
    return diagnosis + await fetch_warnings(client, target, obj, diagnosis, REASONS_S) + hint


@checked
async def wait_for(
    client: Verbs,
    target: str,
    condition: Written | Condition | Sequence[Written | Condition],
    *,
    timeout_s: Duration | None = 30.0,
    namespace: str | None = None,
) -> Object | None:
    """Wait until a target meets a condition, and return the object; see ``Client.wait_for``."""
    if timeout_s := seconds_of(timeout_s):
        timeout_s = max(timeout_s, 0)
    given = (
        [condition]
        if isinstance(condition, str) or not isinstance(condition, Sequence)
        else condition
    )
    unmet = [parse_condition(each) for each in given or [""]]
    unmet.sort(key=lambda each: each.text != "create")
    waiting: _Waiting | None = None
    with suppress(TimeoutError), anyio.fail_after(timeout_s or None):
        is_absent = unmet[0].text == "delete"
        found = await find_target(client, target, namespace, client.namespace, is_absent=is_absent)
        waiting = _Waiting(client, found, unmet)
        if timeout_s != 0:
            return await waiting.run()
        if await waiting.check_once():
            return waiting.last
    diagnosis = await _diagnosis(client, waiting, unmet[0]) if waiting else "the API did not answer"
    raise TimeoutError(
        f"timed out after {timeout_s:g} s waiting for {unmet[0].text} on {target}: {diagnosis}"
    )


def read_wait(kind: Kind | str | type, name: Any, condition: Any) -> tuple[str, Any]:
    """Turn (kind, name, condition) or (target, condition) into a target and its conditions.

    If ``kind`` is a class, the functions among the conditions will be called with its instances.
    """
    text = kind.qualified if isinstance(kind, Kind) else resource_name(kind)
    if condition is None:
        name, condition = "", name
        is_name = isinstance(condition, str) and _NAME.fullmatch(condition)
        if is_name and not isinstance(kind, str) and condition not in ("create", "delete"):
            raise ValueError(f"say what to wait for after the name {condition!r}, such as 'Ready'")
    elif name != "" or not isinstance(kind, str):
        is_kind = "[" not in text and split_target(f"{text}/name")[0] == text
        if not (is_kind and name and isinstance(name, str)):
            raise TypeError(
                "write a kind, a name and a condition, as in ('pods', 'web', 'Ready'), or a target "
                "and a condition, as in ('pod/web', 'Ready', namespace='shop')"
            )
        text = f"{text}/{name}"
    if not isinstance(kind, type) or isinstance(condition, str):
        return text, condition
    if callable(condition):
        return text, _on_instances(kind, condition)
    return text, [_on_instances(kind, each) if callable(each) else each for each in condition]


def _on_instances(cls: type, function: Callable[[Any], object]) -> Written:
    @wraps(function)
    def holds(obj: Object) -> object:
        instance = from_object(cls, obj)
        try:
            return function(instance)
        except (AttributeError, TypeError) as error:
            if "'NoneType'" not in str(error):
                raise
            # Like a missing key of a dict: `backup.status.size` before there is a status,
            # or `status.ready_replicas >= 1` before there is a count.
            raise LookupError(str(error)) from None

    return holds
