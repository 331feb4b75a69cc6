"""Adapts a user's reconcile function to the shared reconcile loop."""

import inspect
import logging
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from functools import partial
from typing import Any, TypeVar

import anyio
import attrs
import orjson

from kube_actors._base.callbacks import USER_ERRORS, plain_result
from kube_actors.api import Kind, Object
from kube_actors.api.resource_classes import (
    from_invalid_object,
    from_object,
)
from kube_actors.client import (
    Client,
    EventRecorder,
    FailureLog,
    is_denial,
    with_missing_rule,
)
from kube_actors.controllers import loop
from kube_actors.controllers.custom.children import Children
from kube_actors.controllers.custom.context import OWNER_INDEX, Cached, Context, Result, cached
from kube_actors.controllers.custom.health import Watchdog
from kube_actors.controllers.custom.hot_loops import HOT_RECONCILES, Reconciled, caused, warning
from kube_actors.controllers.custom.writes import (
    set_finalizers,
    set_status,
)

logger = logging.getLogger(__name__)

T = TypeVar("T")
Reconcile = Callable[[T, Context], Result | Awaitable[Result | None] | None]
MapToKeys = Callable[[Any], Iterable[str]]
UpdatePredicate = Callable[[Object, Object], bool]

_SLOW_S = 0.25
"""A plain function that holds the event loop for this long is reported."""
_HOT_REQUEUE_S = 0.05
_UNKNOWN_FIELD = ("strict decoding error", "field not declared in schema")
_QUIET_FAILURES = ("Conflict", "ReconcileError")
"""A conflict only means a stale cache, and an exception is logged where it is caught."""


@attrs.frozen
class Settings:
    """The arguments of a ``CustomController`` that its reconcile loop needs."""

    name: str
    kind: str | type
    reconcile: Reconcile[Any]
    owns: Sequence[str | type]
    watches: Mapping[str | type, MapToKeys | None]
    finalize: Reconcile[Any] | None
    finalizer: str
    namespace: str | None
    workers: int
    predicate: UpdatePredicate | None
    blocking: bool


def _names(found: Any) -> list[str]:
    """Return the result of a ``watches`` function as a list of names. Raises TypeError."""
    is_many = isinstance(found, Iterable) and not isinstance(found, str | Mapping)
    names = list(found) if is_many else [found]
    for name in names:
        if not isinstance(name, str):
            raise TypeError(f"return 'name' or 'namespace/name', not a {type(name).__name__}")
    return names


class Adapter:
    """Builds the loop's ``Controller`` for a ``CustomController`` whose kinds are resolved.

    ``on_bug`` is told of mistakes that no retry mends: a failing ``watches`` function, or a field
    that the server does not know.
    """

    def __init__(
        self,
        custom: Settings,
        client: Client,
        kinds: Mapping[str | type, Kind],
        failures: FailureLog,
        recorder: EventRecorder,
        on_bug: Callable[[str], None] | None,
    ) -> None:
        self._on_bug = on_bug
        self._failures = failures
        self._recorder = recorder
        self._custom = custom
        self._client = client
        self._kind = kinds[custom.kind]
        self._owns = [kinds[each] for each in custom.owns]
        self._mapped = {kinds[each]: (each, to) for each, to in custom.watches.items() if to}
        self._watched = {kind.qualified: kind for kind in kinds.values()}
        self._children = Children(client, self._owns, custom.name, custom.namespace)
        self._threads = anyio.CapacityLimiter(custom.workers)
        self._reported_slow = False
        self._failing_watches: set[Kind] = set()

    def definition(self) -> loop.Controller[Any]:
        watches = tuple(
            loop.Watch(
                name,
                cached,
                partial(self._keys, kind),
                {OWNER_INDEX: loop.attribute_index("owner_uid")},
                namespace=self._custom.namespace if kind.namespaced else None,
            )
            for name, kind in self._watched.items()
        )
        name, workers = self._custom.name, self._custom.workers
        return loop.Controller(
            name, "", watches, self._gather, self._reconcile, workers, on_failure=self._log_failure
        )

    def _keys(
        self, kind: Kind, view: loop.View, old: Cached | None, new: Cached | None
    ) -> Iterable[str]:
        keys = list(self._children.changed(old, new))
        triggers = kind == self._kind and self._triggers(old, new)
        for record in filter(None, (old, new)):
            namespace = record.namespace if self._kind.namespaced else ""
            if triggers:
                keys.append(loop.key_of(namespace, record.name))
            if kind in self._owns and record.owner_kind == self._kind.kind:
                keys.append(loop.key_of(namespace, record.owner_name))
            if kind in self._mapped:
                found = self._map(view, kind, record)
                keys += (key if "/" in key else loop.key_of(namespace, key) for key in found)
        return dict.fromkeys(keys)

    def _triggers(self, old: Cached | None, new: Cached | None) -> bool:
        custom = self._custom
        if custom.predicate is None or old is None or new is None:
            return True
        objects = orjson.loads(old.json), orjson.loads(new.json)
        had, has = (custom.finalizer in obj["metadata"].get("finalizers", ()) for obj in objects)
        # The first reconcile follows the write of the finalizer, so no predicate may hide that.
        if (old.uid, old.deleting, had) != (new.uid, new.deleting, has):
            return True
        try:
            return bool(plain_result("predicate", custom.predicate(*objects)))
        except USER_ERRORS:
            logger.exception("controller %s: its predicate raised on %s", custom.name, new.name)
            return True

    def _log_failure(self, key: str, failure: loop.Failure) -> None:
        if self._on_bug and any(words in failure.message for words in _UNKNOWN_FIELD):
            self._on_bug(failure.message)
        if is_denial(failure.message):
            now_s = self._client.actor.clock.monotonic()
            self._failures.failed(f"reconcile {key}", failure.message, now_s)
        elif failure.reason not in _QUIET_FAILURES:
            write = " ".join(filter(None, (failure.verb, failure.kind, failure.name)))
            text = "controller %s could not %s for %s, and will retry: %s"
            logger.warning(text, self._custom.name, write, key, failure.message)

    def _map(self, view: loop.View, kind: Kind, record: Cached) -> list[str]:
        """Return the keys that a ``watches`` function names, or all keys if it fails."""
        task = f"use its watches function for {kind.plural}"
        given, function = self._mapped[kind]
        try:
            keys = _names(function(from_object(given, orjson.loads(record.json))) or ())
        except USER_ERRORS as error:
            if kind not in self._failing_watches:
                self._failing_watches.add(kind)
                message = f"on {record.name}: {type(error).__name__}: {error}"
                self._failures.report(task, message, self._client.actor.clock.monotonic(), error)
                if self._on_bug:
                    self._on_bug(f"the watches function for {kind.plural} fails {message}")
            everything = view.values(self._kind.qualified)
            return [loop.key_of(each.namespace, each.name) for each in everything]
        self._failing_watches.discard(kind)
        self._failures.clear(task)
        return keys

    def _gather(self, view: loop.View, key: str) -> tuple[loop.View, Cached] | None:
        record = view.get(self._kind.qualified, *loop.split_key(key))
        if record is None:
            self._failures.clear(f"reconcile {key}")
            return None
        return view, record

    async def _reconcile(
        self, state: tuple[loop.View, Cached], round_: loop.Round
    ) -> tuple[loop.Effect, ...]:
        (view, record), custom = state, self._custom
        key = loop.key_of(record.namespace, record.name)
        if round_.failure is None or not is_denial(round_.failure.message):
            self._failures.clear(f"reconcile {key}")
        obj = orjson.loads(record.json)
        finalizers = obj["metadata"].get("finalizers") or []
        function: Reconcile[Any] | None = custom.reconcile
        if record.deleting:
            function = custom.finalize if custom.finalizer in finalizers else None
        elif custom.finalize and custom.finalizer not in finalizers:
            return (set_finalizers(self._kind, record, [*finalizers, custom.finalizer]),)
        copy = orjson.loads(record.json)
        context = Context(
            copy, view, self._watched, round_, self._client, in_thread=custom.blocking
        )
        children = [child for _, child in self._children.of(view, record.uid)]
        began_s = anyio.current_time()
        try:
            result, awaited = await self._call(function, record, context)
            effects = await self._effects(view, record, obj, result)
        except USER_ERRORS as error:
            message = f"{type(error).__name__}: {error}"
            if round_.failure is None or round_.failure.message != message:
                logger.exception("controller %s failed on %s, and will retry", custom.name, key)
            context.event("ReconcileError", with_missing_rule(message), "Warning")
            return (*context.events, loop.Fail("ReconcileError", message))
        this = Reconciled(
            began_s,
            anyio.current_time(),
            record.resource_version,
            obj["metadata"].get("generation", 0),
            sum(child.resource_version for child in children),
            sum(child.spec_digest for child in children),
            bool(effects),
            awaited,
            result.requeue_after_s,
        )
        effects += self._follow_up(context, round_, this)
        return (*context.events, *effects)

    async def _call(
        self, function: Reconcile[Any] | None, record: Cached, context: Context
    ) -> tuple[Result, bool]:
        """Call a user's function; return its result, and whether it ran in a thread or awaited."""
        if function is None:
            return Result(), False
        custom = self._custom
        convert = from_invalid_object if record.deleting else from_object
        call: Callable[[], object] = partial(
            function, convert(custom.kind, context.object), context
        )
        awaited = custom.blocking and not inspect.iscoroutinefunction(function)
        if awaited:
            # A thread cannot be cancelled, and must not hold up a shutdown or a failover.
            with self._watchdog(context).watching():
                result = await anyio.to_thread.run_sync(
                    call, abandon_on_cancel=True, limiter=self._threads
                )
        else:
            began_s = anyio.current_time()
            result = call()
            if (held_s := anyio.current_time() - began_s) > _SLOW_S and not self._reported_slow:
                self._reported_slow = True
                text = "controller %s held the event loop for %.1f s: pass blocking=True"
                logger.warning(text, custom.name, held_s)
        if inspect.isawaitable(result):
            with self._watchdog(context).watching(result):
                result, awaited = await result, True
        result = result or Result()
        if not isinstance(result, Result):
            raise TypeError(
                f"a reconcile function must return a Result or None, not a {type(result).__name__}"
            )
        return result, awaited

    def _watchdog(self, context: Context) -> Watchdog:
        about = loop.reference_to(context.object).to_object()
        warn = partial(self._recorder.record, about, "Warning", "ReconcileHung")
        key = loop.key_of(context.namespace, context.name)
        return Watchdog(self._client.actor, self._failures, key, warn)

    def _follow_up(
        self, context: Context, round_: loop.Round, this: Reconciled
    ) -> Iterable[loop.Effect]:
        """Report a hot loop, and yield the effects that prepare the next reconcile."""
        last, streak = round_.memory or (None, 0)
        if last and caused(last, this):
            streak += 1
            if message := warning(streak, last, this):
                key = loop.key_of(context.namespace, context.name)
                logger.warning(
                    "controller %s is in a hot loop: %s was %s", self._custom.name, key, message
                )
                context.event("HotLoop", message, "Warning")
        elif round_.failure is None:  # Controllers that fight also retry after conflicts.
            streak = 0
        yield loop.Remember((this, streak))
        if this.requeue_after_s is not None:
            # Timers bypass the rate limit, and a delay of 0 would stop virtual time.
            least_s = _HOT_REQUEUE_S if streak >= HOT_RECONCILES else 0
            yield loop.RequeueAfter(this.requeue_after_s or least_s)

    async def _effects(
        self, view: loop.View, record: Cached, obj: Object, result: Result
    ) -> list[loop.Effect]:
        writes: list[loop.Effect] = []
        if result.children is not None:
            writes += await self._children.plan(view, obj, result.children)
        ours, finalizers = self._custom.finalizer, obj["metadata"].get("finalizers") or ()
        if record.deleting and ours in finalizers and result.requeue_after_s is None:
            others = [each for each in finalizers if each != ours]
            return [*writes, set_finalizers(self._kind, record, others)]
        return [*writes, *set_status(self._kind, obj, result.status)]
