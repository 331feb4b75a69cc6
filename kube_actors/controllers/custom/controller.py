"""``CustomController``: a user's controller, its manifests, and the ways to run it."""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from functools import partial
from typing import Any, TypeVar, overload

import anyio
import attrs

from kube_actors._base.callbacks import check_function
from kube_actors.actor import ActorError, Metrics
from kube_actors.api import Kind, Kinds, Object, StatusError, UnknownKind, names
from kube_actors.api.resource_classes import (
    crd_of,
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
)
from kube_actors.controllers import loop
from kube_actors.controllers.config import EXPECTATIONS_TIMEOUT_S
from kube_actors.controllers.custom import role
from kube_actors.controllers.custom.adapter import (
    Adapter,
    MapToKeys,
    Reconcile,
    Settings,
    UpdatePredicate,
)
from kube_actors.controllers.custom.health import ControllerHealth
from kube_actors.controllers.custom.identity import grant, own_client
from kube_actors.serialization import checked

T = TypeVar("T")
PolicyRule = Mapping[str, Sequence[str]]

_DISCOVERY_DELAYS_S = (0.1, 0.2, 0.4, 0.8, 1.5, 2.0)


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
            object and returns the objects to reconcile, as "name" or "namespace/name". If it
            raises or returns anything else, all objects are reconciled, and ``health`` reports it.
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
    def _lease(self) -> str:
        """Copies that watch different namespaces must all lead, so each has its own Lease."""
        return f"{self.name}.{self.namespace}" if self.namespace else self.name

    @property
    def _kinds(self) -> list[str | type]:
        return list(dict.fromkeys((self.kind, *self.owns, *self.watches)))

    @checked
    def manifests(self, namespace: str = "default") -> list[Object]:
        """Return the CRDs, ServiceAccount, roles and bindings that the controller needs.

        The CRDs are those of its classes in the API group of ``kind``. A class of another group may
        describe only a part of another operator's resource, whose CRD must not be overwritten.

        Args:
            namespace: Where it is deployed. Its ServiceAccount there has its name.

        Raises:
            ValueError: Only a cluster could tell a kind's API group, or ``namespace`` is invalid.
        """
        if names.dns1123_label(namespace):
            raise ValueError(f"namespace must be a DNS label such as 'shop', not {namespace!r}")
        grants = [*self._grants(), *role.election_grants(namespace, self._lease)]
        group = self._resource(self.kind).group
        own = [cls for cls in self._classes() if self._resource(cls).group == group]
        return [
            *map(crd_of, own),
            *role.account_manifests(self.name, namespace, self._lease, grants),
        ]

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
        ten seconds, a reconcile that has not returned after twenty, or a ``watches`` function whose
        last call failed. Each is also logged.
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
            election: Replicas elect a leader with a Lease in the client's namespace, named NAME or
                NAME.NAMESPACE. Pass ``ElectionTimes`` for other timings, or False for no election.
        """
        with self._running(client) as (own, failures):
            lead = partial(self._lead, own, failures, Metrics(QUEUE_MEANINGS))
            if election is False:
                return await lead()
            actor = own.actor
            times = election if isinstance(election, ElectionTimes) else None
            lease, identity = (own.namespace, self._lease), f"{actor.address}_{actor.uid()}"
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
            yield own_client(client, self.name, self._lease, failures), failures
        finally:
            self._runs.remove(failures)

    async def _lead(
        self,
        client: Client,
        failures: FailureLog,
        metrics: Metrics,
        on_bug: Callable[[str], None] | None = None,
    ) -> None:
        try:
            kinds = {each: await _served(client, each, failures) for each in self._kinds}
            grant(client, self._grants(client.kinds))
            recorder = EventRecorder(client, f"{self.name}-controller", client.actor.clock)
            settings = Settings(*(getattr(self, each.name) for each in attrs.fields(Settings)))
            definition = Adapter(settings, client, kinds, failures, recorder, on_bug).definition()
            await loop.run_loop(
                definition, client, client, metrics, EXPECTATIONS_TIMEOUT_S, recorder=recorder
            )
        finally:
            failures.clear_all()  # A standby has none of the leader's tasks.


async def run_under_test(controller: CustomController, client: Client) -> None:
    """Run a controller without election. Raises RuntimeError at a mistake that no retry mends."""
    bugs: list[str] = []
    with anyio.CancelScope() as scope, controller._running(client) as (own, failures):

        def stop(bug: str) -> None:
            bugs.append(bug)
            scope.cancel()

        await controller._lead(own, failures, Metrics(QUEUE_MEANINGS), stop)
    raise RuntimeError(bugs[0])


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
