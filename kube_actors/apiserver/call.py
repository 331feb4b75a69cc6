"""The context of one resource request in the pipeline: user, target, kind and output format."""

from collections.abc import Callable, Mapping
from typing import Any, TypeVar

import attrs

from kube_actors.api import Kind, Object, errors
from kube_actors.api.cel import Lengthy, in_one_piece
from kube_actors.apiserver.cache import Form, ResourceCache, as_of
from kube_actors.apiserver.custom import Conversion
from kube_actors.apiserver.metrics import WaitTimer
from kube_actors.apiserver.objects import encode_value, to_served, to_stored
from kube_actors.apiserver.output import PROTOBUF, Output, binary_form, form, recorded
from kube_actors.apiserver.request import ApiServerResponse, Request, User
from kube_actors.apiserver.server import Server
from kube_actors.apiserver.target import Target
from kube_actors.apiserver.transaction import KindChanged, Stored, unchanged
from kube_actors.apiserver.worker_thread import is_heavy
from kube_actors.store.messages import Compare

T = TypeVar("T")

PIECE_COST_MAX = 400_000
"""The CEL cost allowed on the event loop: about 20 ms, or one authorizer check."""


def unheard(key: str, value: str) -> None:
    """Forget an annotation: there is no audit log."""


@attrs.define(kw_only=True, eq=False)
class Call:
    """A resource request. ``kind`` is the kind in the path, ``storage`` its storage version.

    Custom resources go through ``conversion``, and ``pins`` guard writes against a concurrent
    change of their CRD. ``heavy`` marks a body that is expensive to process. ``annotate`` adds an
    audit annotation. For a subresource with its own kind, such as Scale, ``shown`` converts objects
    for admission, and ``taken`` is that kind if they can be mutated. ``waited`` accumulates the
    time spent waiting for others. ``options`` are the DeleteOptions.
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
    pins: tuple[Compare, ...] = ()
    annotate: Callable[[str, str], None] = unheard
    shown: Callable[[Object], Object] | None = None
    taken: Kind | None = None
    options: Mapping[str, Any] | None = None
    namespace: str = attrs.field(init=False)
    """The namespace of the request; "" for a kind that lives in none."""

    def __attrs_post_init__(self) -> None:
        self.namespace = self.target.namespace if self.kind.namespaced else ""

    @property
    def name(self) -> str:
        """The name in the path; "" for a collection."""
        return self.target.name

    def readable(self) -> tuple[ResourceCache, int]:
        """Return the cache to read from, once it is current, and its revision."""
        server, revision = self.server, self.request.as_of
        cache = server.cached(self.kind)
        return (as_of(cache, revision), revision) if revision else (cache, server.cache.revision)

    def form(self) -> Form:
        """Return the form in which this caller wants objects: version, table, metadata only.

        It is JSON: an answer is written anew as it leaves, if need be.
        """
        return form(self.output, self.kind, self.storage, self.server.clock.now, self.conversion)

    def stream_form(self) -> Form:
        """Return the form of a watch's objects, in the syntax that was asked for."""
        made = self.form()
        return binary_form(made) if self.output.media == PROTOBUF else made

    def confirm_kind(self) -> None:
        """Raise ``KindChanged`` if a read that has caught up with the store sees another kind."""
        if self.kind.custom and unchanged(*self.server.served.pin(self.kind)) != self.pins[0]:
            raise KindChanged(self.server.cache.revision)

    async def caught_up(self, judged_at: int) -> bool:
        """Wait until the cache has all acknowledged writes; return whether it passed ``judged_at``.

        The cache may lack a recent write, for example one through another master, so no request is
        rejected on cached state before this.
        """
        await self.server.read_index.wait()
        return self.server.cache.revision > judged_at

    async def confirmed(self, decide: Callable[[], T]) -> T:
        """Run ``decide`` on the cache; if it rejects, retry once the cache has ``caught_up``.

        ``decide`` must have no side effects when it raises ``StatusError``.
        """
        try:
            return decide()
        except errors.StatusError:
            if not await self.caught_up(self.server.cache.revision):
                raise
        return decide()

    async def prepare(self, *values: bytes) -> None:
        """Wait until stored objects can be shown at the version that was asked for.

        Raises ``StatusError`` 500 when a custom kind's webhook does not convert them.
        """
        if self.conversion is not None:
            await self.conversion.prepare(values)

    def served(self, stored: Stored) -> Object:
        """Return a fresh tree at the version that was asked for; see ``prepare``."""
        if self.conversion is not None:
            return self.conversion.tree(stored.value, stored.revision)
        return to_served(self.kind, self.storage, stored.decode())

    def is_current(self, stored: bytes) -> bool:
        """Whether stored bytes are at the version at which objects are stored now."""
        return stored.startswith(b'{"apiVersion":"%b",' % self.storage.api_version.encode())

    async def value(self, obj: Object, stored: bytes = b"") -> bytes:
        """Return the bytes to store for an object at the version that was asked for.

        It is worked on aside if it is ``heavy`` or what was ``stored`` is. Raises ``StatusError``
        500 when a custom kind's webhook does not convert it.
        """
        if self.conversion is not None:
            return await self.conversion.to_stored(obj)
        return await self.aside(
            lambda: encode_value(to_stored(self.kind, self.storage, obj)), stored
        )

    def answer(self, stored: Stored, status: int = 200) -> ApiServerResponse:
        """Answer with one stored object in the caller's form."""
        return self.answer_body(self.form().encode(stored.value, stored.revision), status)

    def answer_body(self, body: bytes, status: int = 200) -> ApiServerResponse:
        """Answer JSON bytes; the pipeline makes YAML of them if that was asked for."""
        return ApiServerResponse(status, body, warnings=recorded(self.warnings))

    async def aside(self, work: Callable[[], T], stored: bytes = b"") -> T:
        """Run pure ``work``, in the worker thread if the body or ``stored`` is large.

        If CEL expressions exceed the inline budget, ``work`` is rerun in the thread, so it must
        have no side effects before them. Its exceptions propagate.
        """
        if self.heavy or (stored and is_heavy(stored)):
            return await self.server.side_thread.run(work)
        try:
            return in_one_piece(work, PIECE_COST_MAX)
        except Lengthy:
            return await self.server.side_thread.run(work)
