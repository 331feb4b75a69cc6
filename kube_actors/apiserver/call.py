"""The context of one resource request in the pipeline: user, target, kind and output format."""

from collections.abc import Awaitable, Callable, Mapping
from typing import Any, TypeVar

import attrs

from kube_actors._base.frozen import define
from kube_actors.api import Kind, Object, errors
from kube_actors.api.cel import InlineBudgetExceeded, run_within_budget
from kube_actors.apiserver.cache import Entry, Form, ResourceCache, as_of
from kube_actors.apiserver.custom.conversion import Conversion
from kube_actors.apiserver.metrics.requests import WaitTimer
from kube_actors.apiserver.objects import encode_value, to_served, to_stored
from kube_actors.apiserver.output.formats import Output, binary_form, form
from kube_actors.apiserver.output.negotiation import PROTOBUF
from kube_actors.apiserver.output.warnings import recorded
from kube_actors.apiserver.request import AnyAnswer, ApiServerResponse, Request, User
from kube_actors.apiserver.server import Server
from kube_actors.apiserver.target import Target
from kube_actors.apiserver.transaction import KindChanged, PlannedWrite, Stored, change, unchanged
from kube_actors.apiserver.worker_thread import is_heavy
from kube_actors.store.messages import Compare

T = TypeVar("T")

PIECE_COST_MAX = 400_000
"""The CEL cost allowed on the event loop: about 20 ms, or one authorizer check."""


def discard_annotation(key: str, value: str) -> None:
    """Discard an audit annotation; used when auditing is off."""


@define(kw_only=True, eq=False)
class Call:
    """Everything that a verb handler needs to serve one request for a resource.

    ``kind`` is the kind in the path, and ``storage`` the same kind at its storage version. For
    custom resources, ``conversion`` converts between versions, and ``crd_guards`` are transaction
    conditions that fail if the CRD has changed meanwhile.

    Some subresources have a kind of their own, such as Scale. For those, the function ``shown``
    converts an object into the form that admission sees, such as a Deployment into its Scale. While
    admission mutates a subresource's body, ``taken`` is the kind of that body.

    ``heavy`` marks a body that is expensive to process. ``annotate`` adds an audit annotation.
    ``waited`` accumulates the time spent waiting, for example for webhooks. ``options`` are the
    DeleteOptions.
    """

    server: Server
    request: Request
    target: Target
    kind: Kind
    storage: Kind
    user: User
    output: Output
    dry_run: bool
    warnings: list[str]
    waited: WaitTimer = attrs.field(factory=WaitTimer)
    heavy: bool = False
    conversion: Conversion | None = None
    crd_guards: tuple[Compare, ...] = ()
    annotate: Callable[[str, str], None] = discard_annotation
    shown: Callable[[Object], Object] | None = None
    taken: Kind | None = None
    options: Mapping[str, Any] | None = None
    namespace: str = attrs.field(init=False)
    """The namespace of the request; "" for a cluster-scoped kind."""

    def __attrs_post_init__(self) -> None:
        self.namespace = self.target.namespace if self.kind.namespaced else ""

    @property
    def name(self) -> str:
        """The object's name from the request's URL, or "" in a request for a collection."""
        return self.target.name

    def entry(self, name: str) -> Entry:
        """Return a cached object of the requested resource; raises ``StatusError`` 404."""
        entry = self.server.cached(self.kind).get(self.namespace, name)
        if entry is None:
            raise errors.not_found(self.kind, name)
        return entry

    def readable(self) -> tuple[ResourceCache, int]:
        """Return the watch cache of the requested resource, and the revision that it reflects.

        Call this once the cache has caught up. For an injected stale read, the result is a view of
        the past.
        """
        server, revision = self.server, self.request.as_of
        cache = server.cached(self.kind)
        return (as_of(cache, revision), revision) if revision else (cache, server.cache.revision)

    def form(self) -> Form:
        """Return the output format that the client requested: version, Table or metadata only.

        The format is always JSON; the pipeline converts the response afterwards if necessary.
        """
        return form(self.output, self.kind, self.storage, self.server.clock.now, self.conversion)

    def stream_form(self) -> Form:
        """Return the output format of a watch's objects, in the requested media type."""
        made = self.form()
        return binary_form(made) if self.output.media == PROTOBUF else made

    def confirm_kind(self) -> None:
        """Raise ``KindChanged`` if the cached CRD has changed since the request started."""
        if self.kind.custom and unchanged(*self.server.served.pin(self.kind)) != self.crd_guards[0]:
            raise KindChanged(self.server.cache.revision)

    async def caught_up(self, checked_at: int) -> bool:
        """Wait until the watch cache has all acknowledged writes; return whether it was behind.

        ``checked_at`` is the cache's revision when the caller last read it; the cache was behind if
        its revision is now higher. The cache may lack a recent write, for example one through
        another master, so this is called before a request is rejected on cached state.
        """
        await self.server.read_index.wait()
        return self.server.cache.revision > checked_at

    async def confirmed(self, decide: Callable[[], T]) -> T:
        """Run the check ``decide`` on cached state, and retry it if a stale cache made it fail.

        If the check raises ``StatusError`` and the cache turns out to have been behind, it runs
        once more. It must therefore have no side effects when it raises.
        """
        try:
            return decide()
        except errors.StatusError:
            if not await self.caught_up(self.server.cache.revision):
                raise
        return decide()

    async def prepare(self, *values: bytes) -> None:
        """Convert stored objects to the requested version, if that needs a webhook.

        Raises ``StatusError`` 500 if a custom resource's conversion webhook fails.
        """
        if self.conversion is not None:
            await self.conversion.prepare(values)

    def served(self, stored: Stored) -> Object:
        """Decode a stored object and convert it to the API version that the request asks for.

        Call ``prepare`` first, because the conversion may need a webhook.
        """
        if self.conversion is not None:
            return self.conversion.tree(stored.value, stored.revision)
        return to_served(self.kind, self.storage, stored.decode())

    def is_current(self, stored: bytes) -> bool:
        """Check whether a stored object is encoded in its kind's current storage version."""
        return stored.startswith(b'{"apiVersion":"%b",' % self.storage.api_version.encode())

    async def value(self, obj: Object, stored: bytes = b"") -> bytes:
        """Convert an object from the requested version to the bytes to store.

        This runs in the worker thread if the body or ``stored`` is large. Raises ``StatusError``
        500 if a custom resource's conversion webhook fails.
        """
        if self.conversion is not None:
            return await self.conversion.to_stored(obj)
        return await self.aside(
            lambda: encode_value(to_stored(self.kind, self.storage, obj, stored)), stored
        )

    async def change(self, decide: Callable[[Stored], Awaitable[PlannedWrite | None]]) -> Stored:
        """Run ``transaction.change`` on the target; only the last attempt's warnings stay."""
        earlier = list(self.warnings)

        def attempt(stored: Stored) -> Awaitable[PlannedWrite | None]:
            self.warnings[:] = earlier
            return decide(stored)

        where = (self.server, self.storage, self.namespace, self.name)
        try:
            return await change(*where, attempt, dry_run=self.dry_run)
        except errors.StatusError as error:
            if error.code == 404:  # Any attempt was on a cached object that is gone.
                self.warnings[:] = earlier
            raise

    def answer(self, stored: Stored, status: int = 200) -> ApiServerResponse:
        """Return a response with one stored object in the requested format."""
        return self.answer_body(self.form().encode(stored.value, stored.revision), status)

    def answer_body(self, body: bytes, status: int = 200) -> ApiServerResponse:
        """Return a response with a JSON body; the pipeline converts it to YAML if requested."""
        return ApiServerResponse(status, body, warnings=recorded(self.warnings))

    async def aside(self, work: Callable[[], T], stored: bytes = b"") -> T:
        """Call the pure function ``work``, in the worker thread if it would stall the event loop.

        ``work`` starts in the thread if the request body or the ``stored`` object is large.
        Otherwise it starts on the loop, and is restarted in the thread if its CEL expressions cost
        too much. So it must have no side effects before it evaluates them. Its exceptions
        propagate.
        """
        if self.heavy or (stored and is_heavy(stored)):
            return await self.server.side_thread.run(work)
        try:
            return run_within_budget(work, PIECE_COST_MAX)
        except InlineBudgetExceeded:
            return await self.server.side_thread.run(work)


Handler = Callable[[Call], Awaitable[AnyAnswer]]
