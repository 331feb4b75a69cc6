"""What Go's clients get when they accept protobuf: by kind, by form, and in a watch."""

from typing import Any

import orjson
import pytest

from kube_actors.apiserver import create_app, protobuf
from kube_actors.apiserver.protobuf import openapi
from kube_actors.apiserver.protobuf.messages import message_class
from tests.apiserver.custom.kinds import CRONTABS, GROUP, crontab, definition, established, site
from tests.apiserver.endpoints.exchange import Exchange
from tests.apiserver.world import MAPS, config_map, decoded, fill, names, world

pytestmark = pytest.mark.anyio

BINARY = "application/vnd.kubernetes.protobuf"
META = "g=meta.k8s.io;v=v1"


def accepting(text: str) -> dict[str, Any]:
    return {"headers": [(b"accept", text.encode())]}


def frames(body: bytes) -> list[tuple[str, Any]]:
    """Return a protobuf watch's events, by hand: a type, and an object within two fields."""
    found = []
    while body:
        size = int.from_bytes(body[:4], "big")
        event, body = body[4 : 4 + size], body[4 + size :]
        length = event[1]
        at = event.index(b"k8s\0")
        found.append((event[2 : 2 + length].decode(), protobuf.decode(event[at:])))
    return found


async def test_objects_lists_and_refusals_come_as_they_are_asked_for() -> None:
    async with world() as w:
        await fill(w, 3)
        app = create_app(w.server)
        for path, accept, media, kind in (
            (f"{MAPS}/c0", BINARY, BINARY, "ConfigMap"),
            (MAPS, BINARY, BINARY, "ConfigMapList"),
            (f"{MAPS}?limit=2", f"{BINARY},application/json", BINARY, "ConfigMapList"),
            (f"{MAPS}/none", BINARY, BINARY, "Status"),
            (f"{MAPS}/c0", f"{BINARY};q=0.5,application/json", "application/json", "ConfigMap"),
            (f"{MAPS}/c0", "application/cbor,*/*;q=0.1", "application/json", "ConfigMap"),
            (f"{MAPS}/c0", "application/cbor", "application/json", "Status"),
            (MAPS, f"{BINARY};as=Table;{META},{BINARY}", BINARY, "ConfigMapList"),
            (MAPS, f"{BINARY};as=Table;{META},application/json;as=Table;{META}", "", "Table"),
            (MAPS, f"{BINARY};as=PartialObjectMetadataList;{META}", BINARY, ""),
            ("/apis", BINARY, BINARY, "APIGroupList"),
        ):
            done = await Exchange("GET", path, **accepting(accept)).run(app)
            given = dict(done.headers)[b"content-type"].decode()
            assert given == (media or "application/json"), (path, accept)
            assert decoded(done.body)["kind"] == (kind or "PartialObjectMetadataList")
        binary, plain = await w.ok("GET", MAPS, accept=BINARY), await w.ok("GET", MAPS)
        assert binary["metadata"].keys() == plain["metadata"].keys()
        # What is in a list need not say its kind.
        typed = [{"apiVersion": "v1", "kind": "ConfigMap", **item} for item in binary["items"]]
        assert typed == plain["items"]


async def test_what_is_sent_as_protobuf_is_answered_so() -> None:
    async with world() as w:
        body = {"apiVersion": "v1", "kind": "ConfigMap", **config_map("a", k="v")}
        options = {"content_type": BINARY, "accept": BINARY}
        made = await w.ok("POST", MAPS, protobuf.encode(body), **options)
        assert (made["data"], made == await w.ok("GET", f"{MAPS}/a")) == ({"k": "v"}, True)
        gone = {"apiVersion": "v1", "kind": "DeleteOptions", "dryRun": ["All"]}
        told = await w.ok("DELETE", f"{MAPS}/a", protobuf.encode(gone), **options)
        assert (told["kind"], told["status"]) == ("Status", "Success")
        assert names(await w.ok("GET", MAPS)) == ["a"]


async def test_a_watch_brings_frames() -> None:
    async with world() as w:
        await fill(w, 2)
        app = create_app(w.server)
        path = f"{MAPS}?watch=1&timeoutSeconds=1&allowWatchBookmarks=1"
        done = await Exchange("GET", path, **accepting(BINARY)).run(app)
        assert dict(done.headers)[b"content-type"].decode() == f"{BINARY};stream=watch"
        found = frames(done.body)
        assert [kind for kind, _ in found] == ["ADDED", "ADDED", "BOOKMARK"]
        assert found[0][1] == await w.ok("GET", f"{MAPS}/c0")
        refused = await Exchange("GET", path, **accepting("application/yaml")).run(app)
        assert (refused.status, b"protobuf;stream=watch" in refused.body) == (406, True)


async def test_custom_objects_have_no_protobuf_but_their_metadata_has() -> None:
    async with site() as w:
        await established(w, definition())
        await w.ok("POST", CRONTABS, crontab())
        assert (await w.ask("GET", CRONTABS, accept=BINARY)).status == 406
        either = await w.ok("GET", CRONTABS, accept=f"{BINARY},application/json")
        assert either["items"][0]["apiVersion"] == f"{GROUP}/v1"
        partial = f"{BINARY};as=PartialObjectMetadataList;{META}"
        assert names(await w.ok("GET", CRONTABS, accept=partial)) == ["a"]
        app = create_app(w.server)
        watching = accepting(f"{BINARY};as=PartialObjectMetadata;{META}")
        done = await Exchange("GET", f"{CRONTABS}?watch=1&timeoutSeconds=1", **watching).run(app)
        [(kind, shown)] = frames(done.body)
        assert (kind, shown["kind"]) == ("ADDED", "PartialObjectMetadata")
        assert orjson.dumps(shown["metadata"]).count(b"managedFields") == 1


@pytest.mark.system
@pytest.mark.parametrize("accept", [f"{BINARY}, */*", "application/yaml"])
async def test_every_page_is_there_in_every_syntax(accept: str) -> None:
    async with world() as w:
        app = create_app(w.server)
        for path in (await w.ok("GET", "/"))["paths"]:
            plain = await Exchange("GET", path).run(app)
            asked = await Exchange("GET", path, **accepting(accept)).run(app)
            assert asked.status == plain.status, path
        assert (await w.ok("GET", "/api", accept=BINARY))["versions"] == ["v1"]


@pytest.mark.system
async def test_openapi_in_protobuf_is_the_document_with_its_custom_kinds() -> None:
    async with site() as s:
        await established(s, definition())
        app = create_app(s.server)
        accept = "application/com.github.proto-openapi.spec.v2@v1.0+protobuf"
        binary = await Exchange("GET", "/openapi/v2", **accepting(accept)).run(app)
        plain = await Exchange("GET", "/openapi/v2").run(app)
    assert GROUP.encode() in binary.body
    read = message_class(openapi.DOCUMENT).FromString
    assert read(binary.body) == read(protobuf.encode_openapi(orjson.loads(plain.body)))
