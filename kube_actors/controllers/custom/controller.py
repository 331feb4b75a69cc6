"""``CustomController``: adapts a user's reconcile function to the shared reconcile loop."""

import inspect
import logging
from collections.abc import Awaitable, Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from functools import partial
from typing import Any, TypeVar, overload

import anyio
import attrs
import orjson

from kube_actors._base.callbacks import USER_ERRORS, check_function, plain_result
from kube_actors.actor import ActorError, Metrics
from kube_actors.api import Kind, Kinds, Object, StatusError, UnknownKind, names
from kube_actors.api.resource_classes import (
    crd_of,
    from_invalid_object,
    from_object,
    is_official,
    resource_name,
)
from kube_actors.client import (
    QUEUE_MEANINGS,
    Client,
    ElectionTimes,
    EventRecorder,
    FailureLog,
    LeaderElector,
    is_denial,
    with_missing_rule,
)
from kube_actors.controllers import loop
from kube_actors.controllers.config import EXPECTATIONS_TIMEOUT_S
from kube_actors.controllers.custom import role
from kube_actors.controllers.custom.children import Children
from kube_actors.controllers.custom.context import OWNER_INDEX, Cached, Context, Result, cached
from kube_actors.controllers.custom.health import ControllerHealth, Watchdog
from kube_actors.controllers.custom.hot_loops import HOT_RECONCILES, Reconciled, caused, warning
from kube_actors.controllers.custom.identity import grant, own_client
from kube_actors.controllers.custom.writes import (
    set_finalizers,
    set_status,
)
from kube_actors.serialization import checked

logger = logging.getLogger(__name__)

T = TypeVar("T")
Reconcile = Callable[[T, Context], Result | Awaitable[Result | None] | None]
MapToKeys = Callable[[Any], Iterable[str]]
UpdatePredicate = Callable[[Object, Object], bool]
PolicyRule = Mapping[str, Sequence[str]]

_DISCOVERY_DELAYS_S = (0.1, 0.2, 0.4, 0.8, 1.5, 2.0)
_SLOW_S = 0.25
"""A plain function that holds the event loop for this long is reported."""
_HOT_REQUEUE_S = 0.05
_QUIET_FAILURES = ("Conflict", "ReconcileError")
"""A conflict only means a stale cache, and an exception is logged where it is caught."""


@checked
@attrs.frozen(init=False)
class CustomController:
    """A controller of your own: a reconcile function, and the kinds that it watches and owns.

    Pass it to ``Cluster(controllers=[...])``, or call ``run`` with a client of any cluster. A kind
    is a name that kubectl accepts, or a ``custom_resource`` class.

    In an embedded cluster it has only the rights that ``manifests`` give it in production.

    Args:
        name: A DNS label. It names the controller's actor, field manager, Lease and Events.
        kind: The kind to reconcile.
        reconcile: A function or coroutine function of an object and a ``Context``. It is called
            when the object or one of its children changes, and returns a ``Result`` or None. If it
            raises, the traceback is logged, an Event is recorded and it is retried with backoff.
        owns: The kinds of its children.
        watches: Other kinds to cache. Each maps to None, or to a function that takes a changed
            object and returns the objects to reconcile, as "name" or "namespace/name".
        finalize: Called in place of ``reconcile`` for an object that is being deleted. A finalizer
            keeps the object until this returns without ``requeue_after_s``. It is called even if
            the object fails its class's validators.
        namespace: Watch only this namespace.
        workers: How many objects may be reconciled at once.
        predicate: Takes the old and the new object as dicts, and returns whether that update
            triggers a reconcile; see ``generation_changed``. It does not filter creations,
            deletions, or the changes of children and other watched objects.
        blocking: Run ``reconcile`` and ``finalize`` in worker threads, unless they are async.
        rules: More RBAC rules for its role, for the requests of ``context.client``. Each is written
            as in a Role: ``{"apiGroups": [""], "resources": ["secrets"], "verbs": ["get"]}``.

    Raises:
        ValueError: The name is not a DNS label, or a rule is incomplete.
        TypeError: A function has the wrong signature, or a kind is neither a string nor a custom
            resource.
    """

    name: str
    kind: str | type
    reconcile: Reconcile[Any]
    owns: Sequence[str | type] = attrs.field(default=(), kw_only=True)
    watches: Mapping[str | type, MapToKeys | None] = attrs.field(factory=dict, kw_only=True)
    finalize: Reconcile[Any] | None = attrs.field(default=None, kw_only=True)
    namespace: str | None = attrs.field(default=None, kw_only=True)
    workers: int = attrs.field(default=2, kw_only=True, validator=attrs.validators.ge(1))
    predicate: UpdatePredicate | None = attrs.field(default=None, kw_only=True)
    blocking: bool = attrs.field(default=False, kw_only=True)
    rules: Sequence[PolicyRule] = attrs.field(default=(), kw_only=True)
    _runs: list[FailureLog] = attrs.field(factory=list, init=False, eq=False, repr=False)
    """The failures of each of its replicas that run in this process."""

    # The overloads tie the functions' argument to the kind.
    @overload
    def __init__(
        self,
        name: str,
        kind: str,
        reconcile: Reconcile[Object],
        *,
        owns: Sequence[str | type] = (),
        watches: Mapping[Any, MapToKeys | None] = ...,
        finalize: Reconcile[Object] | None = None,
        namespace: str | None = None,
        workers: int = 2,
        predicate: UpdatePredicate | None = None,
        blocking: bool = False,
        rules: Sequence[PolicyRule] = (),
    ) -> None: ...
    @overload
    def __init__(
        self,
        name: str,
        kind: type[T],
        reconcile: Reconcile[T],
        *,
        owns: Sequence[str | type] = (),
        watches: Mapping[Any, MapToKeys | None] = ...,
        finalize: Reconcile[T] | None = None,
        namespace: str | None = None,
        workers: int = 2,
        predicate: UpdatePredicate | None = None,
        blocking: bool = False,
        rules: Sequence[PolicyRule] = (),
    ) -> None: ...
    def __init__(
        self,
        name: str,
        kind: str | type,
        reconcile: Reconcile[Any],
        *,
        owns: Sequence[str | type] = (),
        watches: Mapping[Any, MapToKeys | None] | None = None,
        finalize: Reconcile[Any] | None = None,
        namespace: str | None = None,
        workers: int = 2,
        predicate: UpdatePredicate | None = None,
        blocking: bool = False,
        rules: Sequence[PolicyRule] = (),
    ) -> None:
        self.__attrs_init__(
            name,
            kind,
            reconcile,
            owns=owns,
            watches={} if watches is None else watches,
            finalize=finalize,
            namespace=namespace,
            workers=workers,
            predicate=predicate,
            blocking=blocking,
            rules=role.checked_rules(rules),
        )

    def __attrs_post_init__(self) -> None:
        if not isinstance(self.name, str) or names.dns1123_label(self.name):
            raise ValueError(
                f"a controller's name must be a DNS label such as 'web', not {self.name!r}"
            )
        if isinstance(self.owns, str):
            raise TypeError(f"owns takes a list of kinds: write owns=[{self.owns!r}]")
        if not isinstance(self.watches, Mapping):
            raise TypeError("watches takes a dict of kinds, such as {'configmaps': None}")
        for kind in self._kinds:
            resource_name(kind)
        check_function("reconcile", self.reconcile, "obj", "context")
        if self.finalize is not None:
            check_function("finalize", self.finalize, "obj", "context")
        if self.predicate is not None:
            check_function("predicate", self.predicate, "old", "new", may_await=False)
        for kind, function in self.watches.items():
            if function is not None:
                check_function(f"watches[{kind!r}]", function, "obj", may_await=False)

    @property
    def finalizer(self) -> str:
        """The finalizer that the controller puts on its objects if it has ``finalize``."""
        return f"kube-actors.dev/{self.name}"

    @property
    def _kinds(self) -> list[str | type]:
        return list(dict.fromkeys((self.kind, *self.owns, *self.watches)))

    @checked
    def manifests(self, namespace: str = "default") -> list[Object]:
        """Return the CRDs, ServiceAccount, roles and bindings that the controller needs.

        The CRDs are those of its classes in the API group of ``kind``. A class of another group may
        describe only a part of another operator's resource, whose CRD must not be overwritten.

        Args:
            namespace: Where it is deployed. Its ServiceAccount and Lease there have its name.

        Raises:
            ValueError: Only a cluster could tell a kind's API group, or ``namespace`` is invalid.
        """
        if names.dns1123_label(namespace):
            raise ValueError(f"namespace must be a DNS label such as 'shop', not {namespace!r}")
        grants = [*self._grants(), *role.election_grants(namespace, self.name)]
        group = self._resource(self.kind).group
        own = [cls for cls in self._classes() if self._resource(cls).group == group]
        return [*map(crd_of, own), *role.account_manifests(self.name, namespace, grants)]

    def _classes(self) -> list[type]:
        return [kind for kind in self._kinds if isinstance(kind, type) and not is_official(kind)]

    def _resource(self, kind: str | type, served: Kinds | None = None) -> role.Resource:
        return role.resource_of(kind, self._classes(), served)

    def _grants(self, served: Kinds | None = None) -> Iterable[role.Grant]:
        return role.reconcile_grants(
            self._resource(self.kind, served),
            [self._resource(kind, served) for kind in self.owns],
            [self._resource(kind, served) for kind in self.watches],
            [dict(rule) for rule in self.rules],
            namespace=self.namespace,
            has_finalizer=self.finalize is not None,
        )

    def health(self) -> ControllerHealth:
        """Report what keeps the controller from working now, in this process.

        A problem is a request that its role denies, a list, watch or election that has failed for
        ten seconds, or a reconcile that has not returned after twenty. Each is also logged.
        """
        # Copies, because a health check may come from another thread.
        if not (runs := list(self._runs)):
            return ControllerHealth((f"controller {self.name} is not running",))
        return ControllerHealth(tuple(dict.fromkeys(each for run in runs for each in run.problems)))

    @checked
    async def run(self, client: Client, *, election: ElectionTimes | bool = True) -> None:
        """Run the controller until cancelled. It first waits until all its kinds are served.

        Args:
            client: A client of an embedded cluster, or of a real one from ``connect()``. In
                place of an embedded cluster's administrator, the controller acts under its role.
            election: Replicas elect a leader with a Lease of the controller's name in the client's
                namespace. Pass ``ElectionTimes`` to change the timings, or False for no election.
        """
        with self._running(client) as (own, failures):
            lead = partial(self._lead, own, failures, Metrics(QUEUE_MEANINGS))
            if election is False:
                return await lead()
            actor = own.actor
            times = election if isinstance(election, ElectionTimes) else None
            lease, identity = (own.namespace, self.name), f"{actor.address}_{actor.uid()}"
            return await LeaderElector(own, *lease, identity, actor.clock, times=times).run(lead)

    async def serve(self, client: Client, metrics: Metrics) -> None:
        """Run the reconcile loop without leader election, reporting its queue to ``metrics``."""
        with self._running(client) as (own, failures):
            await self._lead(own, failures, metrics)

    @contextmanager
    def _running(self, client: Client) -> Iterator[tuple[Client, FailureLog]]:
        failures = FailureLog(f"controller {self.name}")
        self._runs.append(failures)
        try:
            yield own_client(client, self.name, failures), failures
        finally:
            self._runs.remove(failures)

    async def _lead(self, client: Client, failures: FailureLog, metrics: Metrics) -> None:
        try:
            kinds = {each: await _served(client, each, failures) for each in self._kinds}
            grant(client, self._grants(client.kinds))
            recorder = EventRecorder(client, f"{self.name}-controller", client.actor.clock)
            definition = _Adapter(self, client, kinds, failures, recorder).definition()
            await loop.run_loop(
                definition, client, client, metrics, EXPECTATIONS_TIMEOUT_S, recorder=recorder
            )
        finally:
            failures.clear_all()  # A standby has none of the leader's tasks.


async def _served(client: Client, kind: str | type, failures: FailureLog) -> Kind:
    """Wait until the API serves a kind."""
    name = resource_name(kind)
    task = f"find the kind {name} (is its CRD applied?)"
    delays_s = iter(_DISCOVERY_DELAYS_S)
    while True:
        try:
            found = await client.kind(name)
        except (UnknownKind, StatusError, ActorError) as error:
            failures.failed(task, str(error), client.actor.clock.monotonic())
            await anyio.sleep(next(delays_s, _DISCOVERY_DELAYS_S[-1]))
        else:
            failures.clear(task)
            return found


class _Adapter:
    """Builds the loop's ``Controller`` for a ``CustomController`` whose kinds are resolved."""

    def __init__(
        self,
        custom: CustomController,
        client: Client,
        kinds: Mapping[str | type, Kind],
        failures: FailureLog,
        recorder: EventRecorder,
    ) -> None:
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
        self, kind: Kind, _view: loop.View, old: Cached | None, new: Cached | None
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
                found = self._map(kind, record)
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
        if is_denial(failure.message):
            now_s = self._client.actor.clock.monotonic()
            self._failures.failed(f"reconcile {key}", failure.message, now_s)
        elif failure.reason not in _QUIET_FAILURES:
            write = " ".join(filter(None, (failure.verb, failure.kind, failure.name)))
            text = "controller %s could not %s for %s, and will retry: %s"
            logger.warning(text, self._custom.name, write, key, failure.message)

    def _map(self, kind: Kind, record: Cached) -> list[str]:
        given, function = self._mapped[kind]
        try:
            found = function(from_object(given, orjson.loads(record.json))) or ()
            return [found] if isinstance(found, str) else [str(key) for key in found]
        except USER_ERRORS:
            text = "controller %s: its watches function for %s raised on %s"
            logger.exception(text, self._custom.name, kind.plural, record.name)
            return []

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
            raise TypeError(f"a reconcile function must return a Result or None, not {result!r}")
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
