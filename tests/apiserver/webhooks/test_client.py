"""Posting to webhooks: what is kept, what is refused, and how each failure is told."""

import random
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from functools import partial
from typing import Any

import anyio
import orjson
import pytest
from anyio.abc import SocketAttribute, SocketStream
from anyio.streams.tls import TLSListener, TLSStream

from kube_actors.actor import Clock
from kube_actors.api.errors import Resource
from kube_actors.apiserver.auth import create_authority, issue_server, server_context
from kube_actors.apiserver.cache import WatchCache
from kube_actors.apiserver.objects import encode_value, object_key
from kube_actors.apiserver.webhooks import Hook, WebhookClient, WebhookFailed
from kube_actors.store.messages import Event, EventType, KeyValue, Watched
from tests.apiserver.webhooks.hooks import webhook

pytestmark = [pytest.mark.anyio, pytest.mark.real_time]


def cached(*objects: tuple[str, str, dict[str, Any]]) -> WatchCache:
    cache = WatchCache(Resource, ring_max=10, buffer_max=10)
    events = []
    for group, plural, obj in objects:
        obj = {"apiVersion": "v1", "kind": "Any", **obj}
        meta = obj["metadata"]
        key = object_key(group, plural, meta["namespace"], meta["name"])
        events.append(Event(EventType.PUT, KeyValue(key, encode_value(obj), 1, 1, 1, 0)))
    cache.apply(Watched(1, tuple(events)))
    return cache


@asynccontextmanager
async def client(cache: WatchCache | None = None, **options: Any) -> AsyncIterator[WebhookClient]:
    made = WebhookClient(cache or cached(), Clock(0.0), random.Random(1), **options)
    async with anyio.create_task_group() as tasks:
        tasks.start_soon(made.run)
        yield made
        tasks.cancel_scope.cancel()


async def echo(value: Any) -> Any:
    return {"heard": value}


async def failure(asked: WebhookClient, config: dict[str, Any], **options: Any) -> str:
    with pytest.raises(WebhookFailed) as caught:
        await asked.post(Hook.of(config), b"{}", **{"timeout_s": 5.0, **options})
    return str(caught.value)


async def test_calls_share_a_connection_and_a_closed_one_is_replaced_unnoticed() -> None:
    async with client() as c:
        async with webhook(echo) as first:
            hook = Hook.of(first.config("/a"))
            for number in range(3):
                found = await c.post(hook, b"%d" % number, timeout_s=5.0)
                assert orjson.loads(found) == {"heard": number}
            assert len(set(first.ports)) == 1
            async with anyio.create_task_group() as tasks:
                for _ in range(4):
                    tasks.start_soon(partial(c.post, hook, b"7", timeout_s=5.0))
            assert len(first.heard) == 7
        said = await failure(c, first.config("/a"), query="timeout=5s")
        where = f"127.0.0.1:{first.port}"
        refused = f"dial tcp {where}: connect: connection refused"
        assert said == f'Post "https://{where}/a?timeout=5s": {refused}'


async def test_only_a_certificate_of_the_bundle_for_this_very_name_is_believed() -> None:
    async with client() as c, webhook(echo) as site, webhook(echo) as other:
        place = f'Post "https://127.0.0.1:{site.port}/": tls: failed to verify certificate: x509: '
        stranger = {**site.config(), "caBundle": other.config()["caBundle"]}
        # Both authorities are made alike: the other one's key differs only by what it signed.
        assert (await failure(c, {"url": site.config()["url"]})) == (
            place + "certificate signed by unknown authority"
        )
        named = {**site.config(), "url": f"https://localhost:{site.port}/"}
        assert "x509: certificate is not valid for localhost" in await failure(c, named)
        assert "unable to load root certificates" in await failure(
            c, {**stranger, "caBundle": "YWJj"}
        )
        assert not site.heard


async def test_a_service_leads_to_a_ready_endpoint_under_its_own_name() -> None:
    async with webhook(echo, "hook.ops.svc") as site:
        meta = {"namespace": "ops", "name": "hook"}
        ports = [{"name": "web", "port": 443, "targetPort": 8443}]
        service = {"metadata": meta, "spec": {"type": "ClusterIP", "ports": ports}}
        labels = {"kubernetes.io/service-name": "hook"}
        dead = {"addresses": ["127.0.0.9"], "conditions": {"ready": False}}
        live = {"addresses": ["127.0.0.1"], "conditions": {"ready": True}}
        slice_ = {
            "metadata": {**meta, "name": "hook-1", "labels": labels},
            "ports": [{"name": "web", "port": site.port}],
            "endpoints": [dead, live],
        }
        objects = [("", "services", service), ("discovery.k8s.io", "endpointslices", slice_)]
        reference = {"namespace": "ops", "name": "hook", "path": "/x"}
        config = {"service": reference, "caBundle": site.config()["caBundle"]}
        async with client(cached(*objects)) as c:
            assert await c.post(Hook.of(config), b"1", timeout_s=5.0) == b'{"heard":1}'
            place = 'Post "https://hook.ops.svc:444/x": '
            wrong = {**config, "service": {**reference, "port": 444}}
            assert await failure(c, wrong) == place + 'no service port 444 found for service "hook"'
        place = 'Post "https://hook.ops.svc:443/x": '
        async with client(cached(objects[0])) as c:
            assert await failure(c, config) == place + 'no endpoints available for service "hook"'
        async with client() as c:
            assert await failure(c, config) == place + 'service "hook" not found'


async def test_a_hook_that_is_slow_fails_or_says_too_much_is_told_as_client_go_does() -> None:
    answers: dict[int, tuple[int, bytes]] = {
        1: (500, b"out of order"),
        2: (404, b""),
        3: (302, b""),
        4: (200, b"x" * 2000),
    }

    async def answering(value: int) -> Any:
        if value == 0:
            await anyio.sleep_forever()
        return answers[value]

    text = ((b"content-type", b"text/plain"),)
    async with client(bytes_max=1000) as c, webhook(answering, headers=text) as site:
        hook = Hook.of(site.config())

        async def said(value: int, timeout_s: float = 5.0) -> str:
            with pytest.raises(WebhookFailed) as caught:
                await c.post(hook, b"%d" % value, timeout_s=timeout_s)
            return str(caught.value)

        place = f'Post "https://127.0.0.1:{site.port}/": '
        assert await said(0, 0.05) == place + "context deadline exceeded"
        prevented = 'an error on the server ("out of order") has prevented the request from '
        assert await said(1) == prevented + "succeeding"
        assert await said(2) == "the server could not find the requested resource"
        assert "responded with the status code 302" in await said(3)
        assert await said(4) == place + "the response is larger than 1000 bytes"
        assert [value for value in site.heard if value] == [1, 2, 3, 4]


async def test_what_does_not_speak_http_over_tls_is_told_from_what_is_gone() -> None:
    listener = await anyio.create_tcp_listener(local_host="127.0.0.1")
    port = listener.extra(SocketAttribute.local_port)
    close_notify = bytes.fromhex("15030300020100")
    words: list[bytes] = [b"HTTP/1.1 400 Bad Request\r\n\r\n", b"", close_notify]

    async def handle(stream: SocketStream) -> None:
        async with stream:
            await stream.receive()
            word = words.pop(0)
            if word:
                await stream.send(word)

    async with anyio.create_task_group() as tasks, client() as c:
        tasks.start_soon(listener.serve, handle)
        config = {"url": f"https://127.0.0.1:{port}/"}
        place = f'Post "https://127.0.0.1:{port}/": '
        assert await failure(c, config) == (
            place + "http: server gave HTTP response to HTTPS client"
        )
        assert [await failure(c, config) for _ in range(2)] == [place + "EOF"] * 2
        tasks.cancel_scope.cancel()
    await listener.aclose()


async def test_a_call_on_a_kept_connection_that_closes_without_a_word_is_made_again() -> None:
    entropy, now_s = random.Random(1).randbytes, time.time()
    authority = create_authority("hooks", now_s=now_s, entropy=entropy)
    pair = issue_server(authority, "hook", ["127.0.0.1"], now_s=now_s, entropy=entropy)
    plain = await anyio.create_tcp_listener(local_host="127.0.0.1")
    port = plain.extra(SocketAttribute.local_port)
    listener = TLSListener(plain, server_context(pair, None), standard_compatible=False)
    asked: list[int] = []

    async def handle(stream: TLSStream) -> None:
        async with stream:
            await stream.receive()
            asked.append(1)
            await stream.send(b"HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\n{}")
            await stream.receive()
            asked.append(2)

    async with anyio.create_task_group() as tasks, client() as c:
        tasks.start_soon(listener.serve, handle)
        hook = Hook(f"https://127.0.0.1:{port}/", ca_bundle=authority.certificate_pem)
        for _ in range(2):
            assert await c.post(hook, b"{}", timeout_s=5.0) == b"{}"
        assert asked == [1, 2, 1]
        tasks.cancel_scope.cancel()
    await listener.aclose()


@pytest.mark.parametrize(("status", "again"), [(307, 1), (308, 1), (301, None), (303, None)])
async def test_a_redirect_is_followed_within_the_webhook(status: int, again: int | None) -> None:
    async def moved(value: Any) -> Any:
        return (status, b"") if site.paths[-1] == "/a" else {"heard": value}

    async with client() as c, webhook(moved, headers=((b"location", b"a/"),)) as site:
        found = await c.post(Hook.of(site.config("/a/")), b"1", timeout_s=5.0)
        assert (orjson.loads(found), site.paths) == ({"heard": again}, ["/a", "/a/"])


@pytest.mark.parametrize(
    ("location", "asked", "said"),
    [
        (b"/a", 10, "stopped after 10 redirects"),
        (b"https://127.0.0.1:1/a", 1, "a redirect to another server is not followed"),
        (b"//elsewhere/a", 1, "a redirect to another server is not followed"),
        (b"https://[/a", 1, "a redirect to another server is not followed"),
    ],
)
async def test_a_redirect_that_leads_nowhere_or_away_is_a_failure(
    location: bytes, asked: int, said: str
) -> None:
    async def moved(_: Any) -> Any:
        return 307, b""

    async with client() as c, webhook(moved, headers=((b"location", location),)) as site:
        assert said in await failure(c, site.config("/a"))
        assert len(site.paths) == asked


async def test_an_answer_may_be_yaml() -> None:
    async def say(text: str) -> Any:
        return 200, text.encode()

    headers = ((b"content-type", b"application/yaml; charset=utf-8"),)
    async with client() as c, webhook(say, headers=headers) as site:
        post = partial(c.post, Hook.of(site.config()), timeout_s=5.0)
        assert await post(b'"allowed: true"') == b'{"allowed":true}'
        for text, said in (("a: [", "error converting YAML"), ("a" * 20_000, "must be JSON")):
            with pytest.raises(WebhookFailed, match=said):
                await post(orjson.dumps(text))
