"""The HTTP door as an ASGI app: mounting, bodies, warnings, watches, logs from a kubelet."""

import re

import anyio
import orjson
import pytest

from kube_actors.actor import Actor, Blob, Child
from kube_actors.apiserver import create_app
from kube_actors.client import KubeletRefused, LogChunk, ReadLog
from tests.apiserver.endpoints.exchange import Exchange
from tests.apiserver.world import config_map, pod, world

MAPS = "/api/v1/namespaces/default/configmaps"
PODS = "/api/v1/namespaces/default/pods"


@pytest.mark.anyio
async def test_the_app_mounts_under_a_prefix() -> None:
    async with world() as w:
        app = create_app(w.server)
        done = await Exchange("GET", f"/k8s{MAPS}", root_path="/k8s").run(app)
        assert (done.status, orjson.loads(done.body)["kind"]) == (200, "ConfigMapList")


@pytest.mark.anyio
async def test_warnings_go_out_as_299_headers() -> None:
    async with world() as w:
        app = create_app(w.server)
        body = orjson.dumps({**config_map("a"), 'x"y': 1})
        done = await Exchange("POST", MAPS, body).run(app)
        assert done.status == 201
        warnings = [value for name, value in done.headers if name == b"warning"]
        assert warnings == [b'299 - "unknown field \\"x\\"y\\""'.replace(b'x\\"y', b'x\\"y')]


@pytest.mark.anyio
async def test_a_large_body_is_refused_before_it_is_read() -> None:
    async with world() as w:
        app = create_app(w.server)
        headers = [(b"content-length", b"4000000")]
        done = await Exchange("POST", MAPS, b"", headers=headers).run(app)
        assert done.status == 413


@pytest.mark.anyio
async def test_a_watch_streams_lines_until_the_client_leaves() -> None:
    async with world() as w, anyio.create_task_group() as tasks:
        app = create_app(w.server)
        exchange = Exchange("GET", f"{MAPS}?watch=1&resourceVersion=0")
        finished = anyio.Event()

        async def run() -> None:
            await exchange.run(app)
            finished.set()

        tasks.start_soon(run)
        await exchange.progress.wait()
        assert exchange.status == 200
        await w.ok("POST", MAPS, config_map("a"))
        while not exchange.body:
            await exchange.progress.wait()
        event = orjson.loads(exchange.body.splitlines()[0])
        assert (event["type"], event["object"]["metadata"]["name"]) == ("ADDED", "a")
        exchange.gone.set()
        with anyio.fail_after(5):
            await finished.wait()
        assert w.server.cache.resource("", "configmaps").watcher_count == 0


@pytest.mark.anyio
async def test_a_list_is_printed_as_a_table_or_as_metadata() -> None:
    async with world() as w:
        await w.ok("POST", MAPS, config_map("a", k="v"))
        table = await w.ok("GET", MAPS, accept="application/json;as=Table;v=v1;g=meta.k8s.io")
        assert table["kind"] == "Table"
        assert table["rows"][0]["cells"][:2] == ["a", 1]
        assert table["rows"][0]["object"]["kind"] == "PartialObjectMetadata"
        accept = "application/json;as=PartialObjectMetadataList;v=v1;g=meta.k8s.io"
        partial = await w.ok("GET", MAPS, accept=accept)
        assert "data" not in partial["items"][0]


async def run_kubelet(actor: Actor) -> None:
    while True:
        delivery = await actor.receive()
        request = delivery.message
        assert isinstance(request, ReadLog)
        if request.previous:
            delivery.fail(KubeletRefused("BadRequest", "previous terminated container not found"))
            continue
        writer = delivery.open()
        for text in (b"one\n", b"two\n"):
            await writer.send(LogChunk(Blob(text)))
        writer.close()


@pytest.mark.anyio
async def test_a_log_is_streamed_from_the_node_of_the_pod() -> None:
    async with world() as w:
        w.supervisor.start(Child("kubelet/n1", run_kubelet))
        app = create_app(w.server)
        await w.ok("POST", PODS, pod("p", "n1"))
        await w.ok("POST", PODS, pod("free"))
        await w.ok("POST", PODS, pod("lost", "n9"))
        done = await Exchange("GET", f"{PODS}/p/log").run(app)
        assert (done.status, done.body) == (200, b"one\ntwo\n")
        for path, status, text in (
            (f"{PODS}/p/log?previous=true", 400, "previous terminated container not found"),
            (f"{PODS}/free/log", 400, "does not have a host assigned"),
            (f"{PODS}/p/log?container=x", 400, "container x is not valid for pod p"),
            (f"{PODS}/lost/log", 500, "does not answer"),
            (f"{PODS}/none/log", 404, "not found"),
        ):
            refused = await Exchange("GET", path).run(app)
            assert refused.status == status, path
            assert text in orjson.loads(refused.body)["message"]


@pytest.mark.anyio
async def test_health_metrics_and_versions_are_pages() -> None:
    async with world() as w:
        app = create_app(w.server)
        for path, text in (
            ("/readyz?verbose", b"[+]watch-cache ok"),
            ("/readyz/etcd", b"ok"),
            ("/readyz?verbose&exclude=informer-sync", b"[+]ping ok\n[+]store-quorum ok"),
            ("/livez", b"ok"),
            ("/healthz/ping", b"ok"),
            ("/version/", b'"gitVersion":"v1.37.0"'),
            ("/metrics", b"apiserver_request_total{"),
            ("/api/", b'"APIVersions"'),
            ("/apis/apps", b'"APIGroup"'),
            ("/openapi/v3/apis/apps/v1", b'"openapi"'),
            ("/", b"/openapi/v3"),
        ):
            await Exchange("GET", MAPS).run(app)
            done = await Exchange("GET", path).run(app)
            assert done.status == 200, path
            assert text in done.body


@pytest.mark.anyio
@pytest.mark.parametrize(
    ("query", "agent", "indented"),
    [
        ("", b"x", False),
        ("pretty=true", b"x", True),
        ("", b"curl/8", True),
        ("pretty=0", b"curl/8", False),
    ],
)
async def test_json_ends_with_its_line_or_is_indented(
    query: str, agent: bytes, indented: bool
) -> None:
    async with world() as w:
        app, headers = create_app(w.server), [(b"user-agent", agent)]
        for path in (MAPS, f"{MAPS}/none", "/api"):
            done = await Exchange("GET", f"{path}?{query}", headers=headers).run(app)
            assert done.body.endswith(b"\n}" if indented else b"}\n")
            assert dict(done.headers)[b"content-length"] == b"%d" % len(done.body)


@pytest.mark.anyio
@pytest.mark.parametrize(("timeout", "status"), [("soon", 400), ("32s", 200)])
async def test_the_timeout_of_a_request_without_a_resource_is_checked(timeout, status) -> None:
    async with world() as w:
        done = await Exchange("GET", f"/version?timeout={timeout}").run(create_app(w.server))
    assert done.status == status


@pytest.mark.anyio
async def test_the_version_has_a_commit_in_the_form_that_the_conformance_suite_expects() -> None:
    async with world() as w:
        done = await Exchange("GET", "/version").run(create_app(w.server))
    assert re.fullmatch("[0-9a-f]{40}", orjson.loads(done.body)["gitCommit"])


@pytest.mark.anyio
@pytest.mark.parametrize("path", ["/openapi/v2", "/openapi/v3", "/openapi/v3/apis/apps/v1"])
async def test_an_openapi_document_that_the_client_has_is_not_sent_again(path: str) -> None:
    async with world() as w:
        app = create_app(w.server)
        first = await Exchange("GET", path).run(app)
        tag = dict(first.headers)[b"etag"]
        assert re.fullmatch(rb'"\w+"', tag)
        assert (b"vary", b"Accept") in first.headers
        for known in (tag, b'"other", W/' + tag, b"*"):
            again = await Exchange("GET", path, headers=[(b"if-none-match", known)]).run(app)
            assert (again.status, again.body, dict(again.headers)[b"etag"]) == (304, b"", tag)
        stale = await Exchange("GET", path, headers=[(b"if-none-match", b'"other"')]).run(app)
        assert (stale.status, stale.body) == (200, first.body)


@pytest.mark.anyio
async def test_the_openapi_document_in_another_encoding_has_another_entity_tag() -> None:
    async with world() as w:
        app = create_app(w.server)
        tag = dict((await Exchange("GET", "/openapi/v2").run(app)).headers)[b"etag"]
        binary = b"application/com.github.proto-openapi.spec.v2@v1.0+protobuf"
        headers = [(b"accept", binary), (b"if-none-match", tag)]
        other = await Exchange("GET", "/openapi/v2", headers=headers).run(app)
    assert other.status == 200
    assert dict(other.headers)[b"etag"] != tag
