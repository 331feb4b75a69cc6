"""The apiserver actor, ``apiserver/N``, which serves API calls and watches to other actors.

Requests run as child tasks, at most ``in_flight_max`` at once; further ones get a 429. The identity
that an actor's message states needs no credential. The HTTP endpoint shares this actor's state, the
``Server`` object, which ``run_apiserver`` hands to its ``serving`` callback.
"""

import ssl
from collections.abc import Callable
from functools import partial

import anyio

from kube_actors.actor import Actor, Clock, Metrics
from kube_actors.api import Kind, errors
from kube_actors.apiserver.admission.webhooks.registered import AdmissionWebhooks
from kube_actors.apiserver.aggregation.forwarding import Forwarder
from kube_actors.apiserver.aggregation.registered import ApiServices
from kube_actors.apiserver.audit import AuditWriter
from kube_actors.apiserver.auth import (
    NodeAuthorizer,
    Signer,
    Tokens,
    front_proxy_client,
    load_chain,
    load_key,
)
from kube_actors.apiserver.bootstrap import (
    is_bootstrapped,
    relocate,
    run_api_services,
    run_bootstrap,
    run_bootstrap_after_relists,
    run_flow_control,
    run_trust,
)
from kube_actors.apiserver.cache import ReadIndex, WatchCache, run_feed
from kube_actors.apiserver.config import ApiServerConfig
from kube_actors.apiserver.custom.served import ServedKinds
from kube_actors.apiserver.endpoints.channel import ChannelServer
from kube_actors.apiserver.event_expiry import run_event_expiry
from kube_actors.apiserver.faults import FaultRuleSet
from kube_actors.apiserver.housekeeping import run_bookmarks, run_compaction
from kube_actors.apiserver.metrics.requests import MEANINGS, RequestCounts
from kube_actors.apiserver.metrics.store import MeasuredStore
from kube_actors.apiserver.oidc import id_tokens
from kube_actors.apiserver.server import Server
from kube_actors.apiserver.simulated_addresses import SimulatedAddresses
from kube_actors.apiserver.webhooks import WebhookClient
from kube_actors.net.outbound import guard_addresses
from kube_actors.store import Store, StoreClient


async def run_apiserver(
    actor: Actor,
    config: ApiServerConfig,
    *,
    store: Callable[[Actor], Store] | None = None,
    serving: Callable[[Server], None] | None = None,
    faults: FaultRuleSet | None = None,
) -> None:
    """Run the apiserver until cancelled.

    ``store`` is a function that creates the store client; the default client connects to the
    built-in Raft store. The callback ``serving`` gets the apiserver's shared state (``Server``)
    once, after the watch cache is filled. ``faults`` has the API fault rules for actors' requests.
    """
    server = build_server(actor, config, store(actor) if store else None)
    filled = anyio.Event()
    actor.spawn(
        run_feed, server.store, server.cache, filled, server.side_thread.load_for, name="feed"
    )
    actor.spawn(server.read_index.run, name="read-index")
    actor.spawn(run_bookmarks, server, name="bookmarks")
    actor.spawn(server.webhooks.run, name="webhooks")
    if server.audit is not None:
        actor.spawn(server.audit.run, name="audit")
    actor.spawn(run_compaction, server, name="compaction")
    await filled.wait()
    if config.event_ttl_s:
        actor.spawn(run_event_expiry, server, name="event-expiry")
    moved = config.relocates and await relocate(server)
    if config.bootstrap and is_bootstrapped(server) and not moved:
        # Reads need no quorum, so do not delay them for bootstrap writes that do.
        actor.spawn(run_bootstrap, server, name="bootstrap")
    elif config.bootstrap:
        await run_bootstrap(server)
    if config.bootstrap:
        actor.spawn(run_bootstrap_after_relists, server, name="bootstrap-again")
        actor.spawn(run_flow_control, server, name="flow-control")
        actor.spawn(run_trust, server, name="trust")
        actor.spawn(run_api_services, server, name="api-services")
    if serving is not None:
        serving(server)
    channel_server = ChannelServer(actor, server, faults or FaultRuleSet(anyio.current_time))
    actor.spawn(channel_server.run_sweep, name="sweep")
    with guard_addresses(SimulatedAddresses(server.cache).owner):
        while True:
            channel_server.dispatch(await actor.receive())


def _introduce(config: ApiServerConfig, clock: Clock, context: ssl.SSLContext) -> None:
    """Load the front-proxy client certificate into a TLS context."""
    pair = front_proxy_client(config, clock.certificate_time())
    if pair is not None:
        load_chain(context, pair)


def build_server(actor: Actor, config: ApiServerConfig, store: Store | None) -> Server:
    """Build an apiserver's shared state: store client, empty watch cache, authorizer and so on."""

    def kind_of(group: str, plural: str) -> errors.Named:
        kinds: list[Kind] = [
            kind for kind in config.kinds.all() if kind.group == group and kind.plural == plural
        ]
        return kinds[0] if kinds else errors.Resource(group, plural)

    metrics = Metrics(MEANINGS)
    chosen = MeasuredStore(store or StoreClient(actor, config.stores, learn=True), metrics)
    cache = WatchCache(
        kind_of,
        ring_max=config.watch_ring_max,
        buffer_max=config.watch_buffer_max,
        bytes_max=config.watch_bytes_max,
        now=actor.clock.monotonic,
    )
    signer = None
    if config.service_account_key_pem:
        signer = Signer(load_key(config.service_account_key_pem), config.issuer)
    audit = AuditWriter(config.audit, actor.clock, metrics.count) if config.audit else None
    return Server(
        name=actor.address,
        config=config,
        store=chosen,
        cache=cache,
        served=ServedKinds(config.kinds, cache),
        read_index=ReadIndex(chosen.current_revision, cache, cache_timeout_s=config.read_timeout_s),
        clock=actor.clock,
        random=actor.random,
        uid=actor.uid,
        authorizer=NodeAuthorizer(cache, has_node_rules=config.authorizes_nodes),
        tokens=Tokens(config, signer, cache, tuple(map(id_tokens, config.token_issuers))),
        admission_webhooks=AdmissionWebhooks.without(config.disabled_admission_plugins),
        metrics=metrics,
        requests=RequestCounts(metrics),
        api_services=ApiServices(cache),
        forwarder=Forwarder(cache, actor.random, partial(_introduce, config, actor.clock)),
        open_stream=actor.stream,
        ask=actor.call,
        webhooks=WebhookClient(
            cache,
            actor.clock,
            actor.random,
            coroutine_pods=(config.coroutine_pods, actor) if config.coroutine_pods else None,
        ),
        audit=audit,
    )
