"""Invalid text in every type of request body; the expected values are kube-apiserver 1.34's."""

import orjson
import pytest

from kube_actors.actor import Blob
from kube_actors.apiserver.custom.reviews import converted
from kube_actors.client import ApiRequest
from tests.controllers.plane import plane

pytestmark = pytest.mark.anyio
PATH = "/api/v1/namespaces/default/configmaps/x"
OBJECT = b'{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"x"},"data":{"a":"%b"}}'
TEXTS = {rb"a\ud83d": "a\ufffd", b"b\xff": "b\ufffd", b"\xf0\x9f\x98c": "\ufffd\ufffd\ufffdc"}


def field(number: int, value: bytes) -> bytes:
    return bytes((number << 3 | 2, len(value))) + value


async def send(client, method, media_type, body):
    """Return the stored value, or the status code of a rejection."""
    query, content_type = (("fieldManager", "m"),), f"application/{media_type}"
    response = await client.raw(ApiRequest(method, PATH, query, content_type, Blob(body)))
    return orjson.loads(response.body)["data"]["a"] if response.status < 400 else response.status


async def test_json_and_protobuf_get_replacements_and_yaml_is_rejected() -> None:
    async with plane() as p:
        await p.client.create(orjson.loads(OBJECT % b""))
        for method, media_type, template in (
            ("PUT", "json", OBJECT),
            ("PATCH", "merge-patch+json", OBJECT),
            ("PATCH", "strategic-merge-patch+json", OBJECT),
            ("PATCH", "json-patch+json", b'[{"op":"add","path":"/data/a","value":"%b"}]'),
        ):
            for text, stored in TEXTS.items():
                assert await send(p.client, method, media_type, template % text) == stored
        for text in TEXTS:
            assert await send(p.client, "PUT", "yaml", OBJECT % text) == 400
            assert await send(p.client, "PATCH", "apply-patch+yaml", OBJECT % text) == 400
        binary = b"metadata: {name: x}\ndata: {a: !!binary Yf8=}"
        assert await send(p.client, "PUT", "yaml", binary) == "a\ufffd"
        entry = field(1, b"a") + field(2, b"p" + b"\xe2\x82" * 40)
        message = field(1, field(1, b"x")) + field(2, entry)
        body = b"k8s\0" + field(1, field(1, b"v1") + field(2, b"ConfigMap")) + field(2, message)
        assert await send(p.client, "PUT", "vnd.kubernetes.protobuf", body) == "p" + "\ufffd" * 80


async def test_the_client_sends_strings_with_unpaired_surrogates() -> None:
    obj = orjson.loads(OBJECT % b"") | {"data": {"a": "a\udcff"}}
    async with plane() as p:
        assert (await p.client.create(obj))["data"] == {"a": "a\ufffd"}
        patched = await p.client.patch("configmaps", "x", {"data": {"a": "b\ud83d"}})
        assert patched["data"] == {"a": "b\ufffd"}
        await p.client.apply(obj)
        assert (await p.client.get("configmaps", "x"))["data"] == {"a": "a\ufffd"}


def test_a_conversion_webhook_may_answer_with_invalid_text() -> None:
    old = {"apiVersion": "a.io/v1", "kind": "A", "metadata": {"name": "x"}}
    new = old | {"apiVersion": "a.io/v2", "spec": "TEXT"}
    response = {"uid": "u", "result": {"status": "Success"}, "convertedObjects": [new]}
    review = {"apiVersion": "apiextensions.k8s.io/v1", "kind": "ConversionReview"}
    answer = orjson.dumps(review | {"response": response}).replace(b"TEXT", b"\xff\\ud83d")
    assert converted(answer, ["v1"], [old], "a.io/v2", "u")[0]["spec"] == "\ufffd\ufffd"
