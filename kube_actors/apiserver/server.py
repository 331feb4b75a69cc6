"""The apiserver's shared state and dependencies, which all pipeline steps use."""

from collections.abc import Awaitable, Callable
from random import Random
from typing import Any, Protocol
from weakref import WeakSet

import anyio
import attrs

from kube_actors._base.frozen import frozen
from kube_actors.actor import Clock, Metrics, StreamReader
from kube_actors.api import Kind, Kinds
from kube_actors.apiserver.admission import KeyedLock
from kube_actors.apiserver.admission.policies import Policies
from kube_actors.apiserver.admission.webhooks.registered import AdmissionWebhooks
from kube_actors.apiserver.aggregation.forwarding import Forwarder
from kube_actors.apiserver.aggregation.registered import ApiServices
from kube_actors.apiserver.apply_cache import NoOpApplyCache
from kube_actors.apiserver.audit import AuditWriter
from kube_actors.apiserver.auth import NodeAuthorizer, Tokens
from kube_actors.apiserver.cache import ReadIndex, ResourceCache, WatchCache
from kube_actors.apiserver.config import ApiServerConfig
from kube_actors.apiserver.custom.conversion import Conversion
from kube_actors.apiserver.custom.served import ServedKinds
from kube_actors.apiserver.metrics.requests import RequestCounts
from kube_actors.apiserver.request import BufferedChunks
from kube_actors.apiserver.webhooks import WebhookClient
from kube_actors.apiserver.worker_thread import WorkerThread
from kube_actors.store import Store

OpenStream = Callable[[str, Any], StreamReader]


class Ask(Protocol):
    """A function that sends a request to another actor and returns the reply.

    It raises ``ActorError`` if the call fails.
    """

    def __call__(self, to: str, message: Any, *, timeout_s: float) -> Awaitable[Any]: ...


@frozen(kw_only=True, eq=False)
class Server:
    """One apiserver's state. ``open_stream`` opens a stream to another actor, such as a kubelet.

    ``turns`` serializes writers that contend for one object or for one namespace's quotas.
    ``kept_lists`` tracks the buffers of protobuf lists that are being built or sent.
    """

    name: str
    config: ApiServerConfig
    store: Store
    cache: WatchCache
    served: ServedKinds
    read_index: ReadIndex
    clock: Clock
    random: Random
    uid: Callable[[], str]
    authorizer: NodeAuthorizer
    tokens: Tokens
    metrics: Metrics
    requests: RequestCounts
    api_services: ApiServices
    forwarder: Forwarder
    open_stream: OpenStream
    ask: Ask
    webhooks: WebhookClient
    side_thread: WorkerThread = attrs.field(factory=WorkerThread)
    policies: Policies = attrs.field(factory=Policies)
    admission_webhooks: AdmissionWebhooks = attrs.field(factory=AdmissionWebhooks)
    audit: AuditWriter | None = None
    turns: KeyedLock = attrs.field(factory=KeyedLock)
    intents: NoOpApplyCache = attrs.field(factory=NoOpApplyCache)
    kept_lists: WeakSet[BufferedChunks] = attrs.field(factory=WeakSet)

    @property
    def kinds(self) -> Kinds:
        """The registry of the kinds that are served now.

        It is replaced when a CRD changes, so read it once per request and keep that snapshot.
        """
        return self.served.kinds

    @property
    def discovered(self) -> Kinds:
        """The kinds for discovery: those served here and by extension API servers."""
        return self.api_services.discovered(self.kinds)

    def storage_kind(self, kind: Kind) -> Kind:
        """Return the ``Kind`` that describes the storage version of ``kind``."""
        return self.kinds.storage(kind)

    def conversion(self, kind: Kind, warnings: list[str] | None = None) -> Conversion:
        """Return a converter between a custom resource's stored and requested versions.

        It serves one request or watch.
        """
        since = self.served.clean_since(kind)
        warnings = [] if warnings is None else warnings
        return Conversion(kind, self.storage_kind(kind), since, self.webhooks, self.uid, warnings)

    def cached(self, kind: Kind) -> ResourceCache:
        """Return the watch cache of a kind; all its versions share one."""
        stored = self.storage_kind(kind)
        return self.cache.resource(stored.group, stored.plural)

    async def wait_for_cache(self, revision: int) -> None:
        """Wait, with a timeout, until the cache reaches the revision at which a transaction failed.

        A retry then sees the write that it conflicted with.
        """
        with anyio.move_on_after(self.config.read_timeout_s):
            await self.cache.wait_revision(revision)
